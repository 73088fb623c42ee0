using System;
using System.Collections.Generic;
using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Commands;
using CoreEngine.Load.Peers;

namespace CoreEngine.Load.Regions;

/// <summary>Real processes on long and thin links and slow disks, beside etcd and bare TCP.</summary>
/// <remarks>
/// The measurements run in a child that is the first process of new PID and mount namespaces. However it ends, the
/// kernel then removes every process, mount and network namespace that it made.
/// </remarks>
internal static class RegionsCommand
{
    /// <summary>Fewer packets keep the forwarder from being the limit of the unlimited link.</summary>
    private const int LargeMtu = 32_000;

    /// <summary>These lanes run at the same time, and the sections of one lane in turn.</summary>
    private static readonly Section[][] Together =
    [
        [new("idle", static site => new EtcdRows(site).IdleAsync())],
        [new("failover", static site => new EtcdRows(site).FailoverAsync())],
        [
            new("large-writes", static site => new EtcdRows(site).LargeWritesAsync()),
            new("slow-disks", static site => new EtcdRows(site).SlowDisksAsync()),
            new("hung-disk", static site => new EtcdRows(site).HungDiskAsync()),
            new("restart", static site => new EtcdRows(site).RestartAsync()),
            new("reads", static site => new EtcdRows(site).ReadsAsync()),
        ],
    ];

    private static readonly Section[] Alone =
    [
        new("follower", static site => new EtcdRows(site).FollowerAsync()),
        new("grid", static site => new QuorumRows(site).GridAsync()),
        new("in-sync", static site => new QuorumRows(site).InSyncAsync()),
        new("hedged", HedgeRows.RunAsync),
        new("hotstuff", DelayRows.RunAsync),
        Rates("5mbit", new(new Link(30, Mbit: 5)), megabytes: 4, callers: 16, valueKib: 32),
        Rates("50mbit", new(new Link(30, Mbit: 50)), megabytes: 40, callers: 64, valueKib: 64),
        Rates("unlimited", new(new Link(150), LargeMtu), megabytes: 150, callers: 48, valueKib: 256),
    ];

    private static readonly Argument<string[]> Sections = new("sections") { Description = "default: all" };
    private static readonly Option<bool> Quick = Options.Of<bool>("--quick", "a short smoke test");
    private static readonly Option<string> Etcd = Options.Of("--etcd", "the etcd program", "etcd");
    private static readonly Option<string> Inside = new("--inside") { Hidden = true };

    internal static Command Create()
    {
        Sections.AcceptOnlyFromAmong([.. Together.SelectMany(static lane => lane).Concat(Alone).Select(NameOf)]);
        var command = new Command("regions", "long and thin links and slow disks, beside etcd; needs root")
        {
            Sections, Quick, Etcd, Options.Resp, Inside,
        };
        command.SetAction(static async (parsed, stop) =>
        {
            try
            {
                return parsed.GetValue(Inside) is { } home
                    ? await MeasureAsync(parsed, home, stop)
                    : await LaunchAsync(parsed, stop);
            }
            catch (Exception error) when (error is IOException or Win32Exception)
            {
                BenchRun.Progress($"aborted: {error.Message}");
                return 1;
            }
        });
        return command;

        static string NameOf(Section section) => section.Name;
    }

    private static Section Rates(string name, LabOptions options, int megabytes, int callers, int valueKib) =>
        new(name, site => new RateRows(site, options, megabytes, callers, valueKib * 1024).RunAsync());

    private static async Task<int> LaunchAsync(ParseResult parsed, CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
        {
            throw new IOException("bench regions needs root on Linux, for network namespaces and mounts");
        }

        var load = MachineLoad.Read();
        DirectoryInfo home = Directory.CreateTempSubdirectory("coreengine-regions-");
        try
        {
            string[] own = ProcessGroup.OwnCommand(
                [.. parsed.Tokens.Select(static token => token.Value), Inside.Name, home.FullName]);

            // The runtime names its diagnostic sockets in /tmp by process ID, and leaves them when it is killed.
            using var child = ChildProcess.Spawn(
                ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--", .. own],
                new() { OnOutput = Console.WriteLine, Environment = { ["DOTNET_EnableDiagnostics"] = "0" } });
            await using CancellationTokenRegistration ending = stop.Register(child.CloseInput);
            int exitCode = await child.WaitAsync();
            if (!stop.IsCancellationRequested)
            {
                Console.WriteLine(MachineLoad.Read().OthersSince(load));
            }

            return exitCode;
        }
        finally
        {
            home.Delete();
        }
    }

    private static async Task<int> MeasureAsync(ParseResult parsed, string home, CancellationToken stop)
    {
        if (Environment.ProcessId != 1)
        {
            throw new IOException($"{Inside.Name} is for the benchmark's own child process");
        }

        ParentWatch.Start(Interrupt);
        await using CancellationTokenRegistration ending = stop.Register(Interrupt);

        // Setting up a lab blocks a thread, which must not delay the timers of the running measurements.
        _ = ThreadPool.SetMinThreads(64, 64);
        string tool = Options.RespTool(parsed.GetValue(Options.Resp))
            ?? throw new IOException("the command-line tool is not built; run ./build.sh, or name it with --resp");
        Helper.Run("mount", "-t", "tmpfs", "regions", home);
        using var site = new Site(home, tool, parsed.GetRequiredValue(Etcd), parsed.GetValue(Quick));
        PrintSetup(site);

        var clock = Stopwatch.StartNew();
        string[] chosen = parsed.GetValue(Sections) ?? [];
        List<Result>[] lanes = await Task.WhenAll(Together.Select(RunAsync));
        Result[] results = [.. lanes.SelectMany(static lane => lane), .. await RunAsync(Alone)];
        int met = results.Count(static result => result.IsMet);
        Console.WriteLine($"\n{string.Join('\n', Result.Table(results))}\n");
        Console.WriteLine($"{met} of {results.Length} targets met, in {clock.Elapsed.TotalSeconds:F0} s");
        return met == results.Length ? 0 : 1;

        async Task<List<Result>> RunAsync(Section[] lane)
        {
            var rows = new List<Result>();
            foreach (Section section in lane.Where(one => chosen.Length == 0 || chosen.Contains(one.Name)))
            {
                rows.AddRange(await section.RunAsync(site));
                BenchRun.Progress($"{clock.Elapsed.TotalSeconds,4:F0} s: {section.Name} done");
            }

            return rows;
        }

        static void Interrupt() => Environment.Exit(130);
    }

    private static void PrintSetup(Site site) => Console.WriteLine($"""
        machine:    {Machine.Describe()}
        commit:     {BuildInfo.Commit()}
        CoreEngine: {site.Tool}, mutual TLS, default options
        etcd:       {EtcdCluster.Version(site.Etcd)}, no TLS, default options except --pre-vote
        links:      times are round trips; CUBIC; queues of {Lab.QueueMs} ms; MTU 1500, but {LargeMtu} for "unlimited"
        disks:      in memory; behind FUSE where they are slow or hang
        targets:    "no worse than etcd" means at most 1.1 times its figure
        length:     {(site.IsQuick ? "--quick, too short for the verdicts to count" : "full")}
        """);

    private sealed record Section(string Name, Func<Site, Task<Result[]>> RunAsync);
}
