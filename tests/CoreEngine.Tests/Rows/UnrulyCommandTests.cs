// Goal: a command that exhausts the stack or the heap, or that builds a huge row, is named and harms no other call.
// Method: virtual time, and child processes for what ends a process or measures its heap.
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class UnrulyCommandTests
{
    private const int Budget = 96 << 20;
    private const int RowChars = 2 << 20;

    [SimulatedFact]
    public async Task Several_calls_that_cost_the_executor_each_fail_once()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Hoard(), replicas: 1);
        IGroup<Hoard> hoard = cluster[1].As<Hoard>();
        CommandResult<int>[] results = await Task.WhenAll(Enumerable.Range(0, 6).Select(
            at => hoard.FillAsync($"{at}", at % 2 == 0 ? int.MaxValue : 1).AsTask()));

        Assert.Equal(
            Enumerable.Range(0, 6).Select(static at => at % 2 == 0 ? CommandStatus.Rejected : CommandStatus.Applied),
            results.Select(static it => it.Status));
        Assert.Equal(3, results[^1].Reply);
    }

    [SimulatedFact]
    public async Task A_table_fails_a_call_whose_stack_is_nearly_full()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Hoard(), replicas: 1);
        IGroup<Hoard> hoard = cluster[1].As<Hoard>();

        Assert.Equal(CommandStatus.Rejected, (await hoard.DescendAsync()).Status);
        Assert.Equal(1, (await hoard.FillAsync("ann", 1)).Reply);
    }

    [SimulatedFact]
    public async Task A_table_ends_a_loop_once_its_transaction_is_abandoned()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Hoard(), replicas: 1);
        IGroup<Hoard> hoard = cluster[1].As<Hoard>();
        _ = (await hoard.FillAsync("ann", 1)).EnsureSuccess();

        _ = await Assert.ThrowsAsync<OperationCanceledException>(async () => await hoard.QueryAsync(static it =>
        {
            int before = it.Count();
            RowTransaction.Current!.Abandon();
            return before + it.Count();
        }));
    }

    [SimulatedFact]
    public async Task Health_names_a_costly_row_until_it_shrinks()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Hoard());
        IGroup<Hoard> hoard = cluster[1].As<Hoard>();
        _ = await hoard.FillAsync("ann", 200_000);
        await AssertProblemAsync(null);
        _ = await hoard.FillAsync("ann", 300_000);
        await AssertProblemAsync("the row \"ann\" of the table");
        Assert.True((await cluster[2].SnapshotAsync()).IsTaken);
        _ = await cluster.RestartAsync(2, new Hoard());
        await AssertProblemAsync("the row \"ann\" of the table");
        _ = await hoard.FillAsync("ann", 1);
        await AssertProblemAsync(null);
        _ = await hoard.NoteAsync(300_000);
        await AssertProblemAsync("the fields that are no tables");
        _ = await hoard.NoteAsync(1);
        await AssertProblemAsync(null);

        async Task AssertProblemAsync(string? start)
        {
            await Ambient.Delay(TimeSpan.FromSeconds(2));
            Assert.All(cluster.Replicas, replica => Assert.Equal(
                start, cluster[replica].Problems.SingleOrDefault()?[..(start?.Length ?? ^0)]));
        }
    }

    [SimulatedFact]
    public async Task An_initial_value_that_no_replica_could_announce_is_refused_at_open()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(
            async () => await engines[1].OpenGroupAsync("verbose", new Verbose(), GroupOptions.Raft()));
        Assert.Contains("initial value", error.Message);
    }

    [SimulatedFact]
    public async Task A_feed_knows_after_a_restart_which_commands_have_failed()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        var retained = new GroupOptions { Snapshots = new() { RetainFor = TimeSpan.FromHours(1) } };
        Group group = await engines[1].OpenGroupAsync("bank", new Bank(), retained);
        _ = await group.As<Bank>().TransferAsync("house", "ann", 1000);
        _ = await group.As<Bank>().TransferAsync("house", "ann", 1);
        Assert.True((await group.SnapshotAsync()).IsTaken);
        group = await (await engines.RestartAsync(1)).OpenGroupAsync("bank", new Bank(), retained);

        List<FeedItem> items = await group.ReadFeedAsync(default, follow: false, includeRejected: true).ToListAsync();
        Assert.Equal([CommandStatus.Rejected, CommandStatus.Applied], items.Select(static it => it.Status));
        Assert.Equal(1, await group.ReadFeedAsync(follow: false).CountAsync());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_call_that_has_ended_the_process_twice_fails_without_running()
    {
        using var root = new ScratchDirectory();
        HostProcess.Format(root.Sub("data"));
        Assert.Contains("Stack overflow", (await RunChildAsync(root, nameof(RecurseAsync))).Errors);
        ChildResult second = await RunChildAsync(root, nameof(RecurseAsync));
        Assert.Contains("Stack overflow", second.Errors);
        Assert.Contains("the last process ended in Recurse", second.Output);

        string third = (await RunChildAsync(root, nameof(RecurseAsync))).RequireSuccess();
        Assert.Contains("Rejected: It has ended the leader's process twice", third);
        Assert.Contains("Applied 3", third);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Small_commands_that_add_much_stop_at_the_memory_budget()
    {
        using var root = new ScratchDirectory();
        HostProcess.Format(root.Sub("data"));
        string output = (await RunChildAsync(root, nameof(OverfillAsync))).RequireSuccess();
        Assert.InRange(int.Parse(output.Trim().Split('\n')[^1], null), 1, Budget / RowChars);
    }

    /// <summary>Runs in the child process.</summary>
    internal static async Task<string> RunAsync(string part, string directory)
    {
        await using Engine engine = await Engine.OpenAsync(
            HostProcess.Options(directory) with { Log = Console.WriteLine, MemoryBudgetBytes = Budget });
        IGroup<Hoard> hoard = (await engine.OpenGroupAsync("hoard", new Hoard(), GroupOptions.Raft())).As<Hoard>();
        return await (part == nameof(RecurseAsync) ? RecurseAsync(hoard) : OverfillAsync(hoard));
    }

    /// <summary>The shell keeps a crash from leaving a core file.</summary>
    private static Task<ChildResult> RunChildAsync(ScratchDirectory root, string part) => ChildProcess.RunAsync(
        [
            .. File.Exists("/bin/sh") ? ["/bin/sh", "-c", "ulimit -c 0; exec \"$@\"", "sh"] : Array.Empty<string>(),
            .. Program.Command, nameof(UnrulyCommandTests), part, root.Sub("data"),
        ],
        timeout: TimeSpan.FromMinutes(5));

    private static async Task<string> RecurseAsync(IGroup<Hoard> hoard)
    {
        CommandResult<int> endless = await hoard.RecurseAsync(-1);
        CommandResult<int> finite = await hoard.RecurseAsync(3);
        return $"{endless.Status}: {endless.Error}\n{finite.Status} {finite.Reply}";
    }

    /// <returns>How many commands were applied. All pass their proposer before the first has run.</returns>
    private static async Task<string> OverfillAsync(IGroup<Hoard> hoard)
    {
        _ = (await hoard.FillAsync("first", 1)).EnsureSuccess();
        CommandResult<int>[] results =
            await Task.WhenAll(Enumerable.Range(0, 80).Select(at => hoard.FillAsync($"{at}", RowChars).AsTask()));
        Assert.Contains(results, static it => it.Receipt.Refusal.Code == RefusalCode.MemoryFull);
        return $"{results.Count(static it => it.Status != CommandStatus.Refused)}";
    }
}

[Replicated]
internal sealed partial class Verbose
{
    private string _text = new('x', 2_000_000);

    [Command]
    public int Shorten() => (_text = _text[1..]).Length;
}

[Replicated]
internal sealed partial class Hoard
{
    private readonly Table<string, string> _rows = [];
    private string _note = "";

    [Command]
    public int Fill(string key, int length)
    {
        _rows[key] = new('x', length);
        return _rows.Count;
    }

    [Query]
    public int Count() => _rows.Count;

    [Command]
    public int Note(int length) => (_note = new('x', length)).Length;

    /// <summary>It stops short of an overflow, so that a missing check fails the test and not its process.</summary>
    [Command]
    public int Descend() => RuntimeHelpers.TryEnsureSufficientExecutionStack() ? 1 + Descend() : Fill("deep", 1);

    [Command]
    public int Recurse(int depth) => depth == 0 ? _note.Length : 1 + Recurse(depth - 1);
}
