using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Locking;
using CoreEngine.Cli.Server;
using CoreEngine.Cli.Tests.Server;
using Xunit;

namespace CoreEngine.Cli.Tests.Locking;

/// <summary><c>coreengine lock</c> as a real process. The programs read standard input, so they end with the test.
/// </summary>
public sealed class LockToolTests
{
    private const string PrintToken = "echo $COREENGINE_FENCING_TOKEN";

    [Fact]
    public async Task It_passes_on_the_token_the_arguments_signals_and_the_exit_code()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        using var holder = new LockProcess(
            $"a --connect {replica.Endpoint} --lease 600",
            "sh", "-c", $"trap 'exit 7' USR1; echo \"$@\"; {PrintToken}; read x", "sh", "@file", "--help", "--");
        Assert.Equal("@file --help --", await holder.ReadLineAsync());
        string token = await holder.ReadLineAsync();
        Assert.Equal(":0", wire.Call("CE.LOCK", "VERIFY", "a", token));

        holder.Signal(10);

        await holder.ExpectAsync(7);
        Assert.StartsWith("-STALETOKEN", wire.Call("CE.LOCK", "VERIFY", "a", token), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Each_failure_has_its_exit_code_and_leaves_the_queue()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        string at = $"--connect {replica.Endpoint} --lease 600";
        using var holder = new LockProcess($"a {at}", "sh", "-c", $"{PrintToken}; cat");
        _ = await holder.ReadLineAsync();
        (string Options, string Program, int Code)[] cases =
        [
            ($"a {at} --timeout 0", "true", LockTool.TimedOut), ($"a {at} --timeout 0.2", "true", LockTool.TimedOut),
            ($"a {at} --count 2", "true", ExitCode.BadInput), ($"a {at} --timeout NaN", "true", ExitCode.BadInput),
            ($"a {at} --misspelt", "true", ExitCode.BadInput), ("a --connect nowhere", "true", ExitCode.BadInput),
            ($"b {at}", "no-such-program", LockTool.NotFound), ($"b {at}", "/", LockTool.CannotRun),
        ];
        foreach ((string options, string program, int code) in cases)
        {
            using var failing = new LockProcess(options, program);
            await failing.ExpectAsync(code);
            Assert.NotEmpty(failing.Errors);
        }

        using var waiter = new LockProcess($"a {at}", "true");
        await UntilAsync(() => Requests(replica) == 2);
        waiter.Signal(Posix.Terminate);
        await waiter.ExpectAsync(128 + Posix.Terminate);
        Assert.Equal(1, Requests(replica));

        await replica.StopEngineAsync();
        using var refused = new LockProcess($"b {at}", "true");
        await refused.ExpectAsync(LockTool.Unavailable);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Descendants_that_detach_and_ignore_SIGTERM_end_with_the_lock(bool isLost)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using var holder = new LockProcess(
            $"a --connect {replica.Endpoint}",
            "sh", "-c", "trap '' TERM; (setsid sh -c 'echo $$; exec sleep 300' &); read x; exit 3");
        string daemon = await holder.ReadLineAsync();
        Assert.True(LockProcess.IsRunning(daemon));

        if (isLost)
        {
            await replica.StopEngineAsync();
        }
        else
        {
            holder.CloseInput();
        }

        await holder.ExpectAsync(isLost ? LockTool.Lost : 3);
        Assert.False(LockProcess.IsRunning(daemon));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Compose_LK02_A_killed_holder_takes_its_program_with_it_and_the_lock_passes_on()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        string options = $"a --connect {replica.Endpoint}";
        using var holder = new LockProcess(options, "sh", "-c", $"{PrintToken}; sleep 300 & echo $!; wait");
        long token = await holder.ReadNumberAsync();
        string child = await holder.ReadLineAsync();
        using var next = new LockProcess(options, "sh", "-c", PrintToken);
        await UntilAsync(() => Requests(replica) == 2);

        holder.Signal(Posix.Kill);

        Assert.True(await next.ReadNumberAsync() > token);
        Assert.False(LockProcess.IsRunning(child));
        await next.ExpectAsync(0);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Compose_LK03_A_holder_survives_its_replica_and_stops_first_when_it_has_none_left()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        using ServerCluster cluster = DemoCluster.Format(scratch.Path);
        await cluster.StartAsync();
        ServerProcess leader = await cluster.FindLeaderAsync(LockProcess.Limit, default);
        ServerProcess[] others = [.. cluster.Replicas.Where(replica => replica != leader)];
        using var holder = new LockProcess(
            $"a --connect {leader.Client},{others[0].Client}", "sh", "-c", $"{PrintToken}; read x");
        _ = await holder.ReadLineAsync();

        // The waiter's timeout is longer than the lease, so the holder must have renewed elsewhere.
        await leader.KillAsync();
        using var waiter = new LockProcess($"a --connect {leader.Client},{others[1].Client} --timeout 12", "true");
        await waiter.ExpectAsync(LockTool.TimedOut);
        Assert.False(holder.HasExited, holder.Errors);

        // The other two replicas keep a quorum, but this holder does not know their addresses.
        await leader.StartAsync();
        using var cutOff = new LockProcess(
            $"b --connect {others[0].Client}", "sh", "-c", "trap '' TERM; echo $$; read x");
        string program = await cutOff.ReadLineAsync();
        using var next = new LockProcess($"b --connect {others[1].Client}", "test", "!", "-e", $"/proc/{program}");
        await others[0].KillAsync();
        await cutOff.ExpectAsync(LockTool.Lost);
        await next.ExpectAsync(0);
    }

    [Fact]
    public async Task Bytes_that_are_not_UTF8_reach_a_script_without_an_interpreter_line()
    {
        string output = await ShellAsync("""
            echo 'printf "%s|" "$1" "$2" "$SECRET" | od -An -tx1' >job; chmod +x job
            SECRET=$(printf '\351\377') "$@" -- ./job "$(printf 'a\351')" ''
            """);
        Assert.Equal("61 e9 7c 7c e9 ff 7c", output);
    }

    [Fact]
    public async Task The_program_gets_the_limit_and_the_variables_that_the_launcher_saved()
    {
        string output = await ShellAsync("""
            COREENGINE_CALLER="777 $(printf 'a.b=\351\0COREENGINE_FENCING_TOKEN=old\0' | base64)" \
                "$@" -- cat /proc/self/environ /proc/self/limits >out
            tr '\351\0' 'e ' <out | awk 'NR == 1 { print $1, $2 ~ /TOKEN=[0-9]+$/, $3 } /open files/ { print $4 }'
            """);
        Assert.Equal("a.b=e 1 Limit\n777", output);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_signalled_holder_does_not_wait_for_a_server_that_has_stopped_answering()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using var proxy = new TcpProxy(replica.Endpoint);
        using var holder = new LockProcess($"a --connect {proxy.Endpoint} --lease 3600", "sh", "-c", "echo up; read x");
        Assert.Equal("up", await holder.ReadLineAsync());

        proxy.Block();
        holder.Signal(Posix.Terminate);

        await holder.ExpectAsync(128 + Posix.Terminate);
    }

    [RootFact]
    [Trait("Category", "Long")]
    public async Task A_descendant_that_may_not_be_killed_is_named_and_not_awaited()
    {
        string output = await ShellAsync("""
            mkfifo -m 666 ready
            setpriv --bounding-set -kill --inh-caps -kill "$@" -- sh -c '
                setpriv --reuid 65534 sh -c "echo \$\$; exec sleep 600" >ready 2>&1 & head -n 1 ready >pid' 2>errors
            echo $?; grep -c "processes $(cat pid) cannot be killed" errors; kill "$(cat pid)"
            """);
        Assert.Equal($"{LockTool.Lost}\n1", output);
    }

    /// <summary>Runs a script in an empty directory. Its arguments are the tool's command line up to '--'.</summary>
    private static async Task<string> ShellAsync(string script)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        _ = Directory.CreateDirectory(scratch.Path);
        ChildResult result = await ChildProcess.RunAsync(
            ["sh", "-c", script, "sh", .. ToolProcess.Command(["lock", "a", "--connect", $"{replica.Endpoint}"])],
            new() { Directory = scratch.Path },
            LockProcess.Limit);
        return result.RequireSuccess().Trim();
    }

    private static int Requests(ServedReplica replica) =>
        ((KeyValueMachine)replica.State.Group.Runtime.Machine).Locks.Requests;
}
