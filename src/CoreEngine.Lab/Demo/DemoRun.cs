using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Workload;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo;

/// <summary>The phases of the demonstration, in their order.</summary>
internal sealed class DemoRun(DemoOptions options, DemoDirectory directory, DemoScreen screen) : IDisposable
{
    private const double WarmUpPart = 0.12;
    private const double SteadyPart = 0.38;
    private const double WithoutOnePart = 0.14;
    private const double AllBackPart = 0.12;
    private const double AfterAllPart = 0.24;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly DemoResults _results = new();
    private ServerCluster? _cluster;
    private DemoClients? _clients;

    private ServerCluster Cluster => _cluster!;

    private DemoClients Clients => _clients!;

    /// <summary>The number of replicas, at the start of the list, that clients must not trust.</summary>
    private int Faulty => options.Byzantine ? 1 : 0;

    private IPEndPoint[] Honest => [.. Cluster.Endpoints.Skip(Faulty)];

    /// <summary>Runs all phases.</summary>
    /// <exception cref="ClusterException">A step timed out, or a process exited unexpectedly.</exception>
    internal async Task<DemoResults> RunAsync(CancellationToken stop)
    {
        _cluster = options.HasRegions
            ? DemoRegions.Format(directory.Path, options.Tls)
            : DemoCluster.Format(directory.Path, options.Tls, hotStuff: options.Byzantine);
        Console.WriteLine("This demo runs a replicated key-value store on this computer, and breaks it on purpose.");
        Console.WriteLine("Each replica is a process, and a write counts once a quorum has it on disk.");
        Console.WriteLine();
        screen.Detail(
            $"formatted {Cluster.Replicas.Count} data directories in {directory.Path} ({directory.FileSystem})");
        if (options.Tls)
        {
            screen.Note("links: TLS 1.3, with a temporary certificate for each replica");
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Task display = screen.RunAsync(Cluster.Endpoints, () => _clients?.Read(), end.Token);
        try
        {
            await (options.Byzantine ? RunByzantineAsync(stop)
                : options.HasRegions ? RunRegionsAsync(stop)
                : RunCrashesAsync(stop));
        }
        finally
        {
            await end.CancelAsync();
            await display;
        }

        return _results;
    }

    public void Dispose()
    {
        _clients?.Dispose();
        _cluster?.Dispose();
    }

    private async Task RunCrashesAsync(CancellationToken stop)
    {
        await StartAsync(stop);
        await LoadAsync(SteadyPart, stop);
        await KillLeaderAsync(WithoutOnePart, stop);
        await KillAllAsync(stop);
        await FinishAsync(stop);
    }

    private async Task RunRegionsAsync(CancellationToken stop)
    {
        await StartAsync(stop);
        screen.Note($"replicas 1 to 3 stand for {DemoRegions.Names}, with delayed links; the first should lead");
        await Cluster.WaitAsync(
            static views => ServerCluster.LeaderOf(views)?.Replica == 1,
            "the preferred region did not take the leadership",
            2 * Patience,
            stop);
        await LoadAsync(SteadyPart, stop);
        await KillLeaderAsync(WithoutOnePart + AfterAllPart, stop);
        await FinishAsync(stop);
    }

    private async Task RunByzantineAsync(CancellationToken stop)
    {
        Cluster.Replicas[0].Flags = ["--equivocate"];
        await Cluster.StartAsync();
        screen.Note($"four HotStuff replicas run as four processes; replica {DemoCluster.Equivocator} leads first and "
            + "signs conflicting proposals and votes");
        foreach (IPEndPoint endpoint in Honest)
        {
            _ = await LeaderProbe.WaitForWriteAsync([endpoint], Patience, stop);
        }

        _clients = DemoClients.Start(directory, Honest);
        screen.Note("clients read and write at the three honest replicas; some clients keep their answers");
        await LoadAsync(1 - WarmUpPart, stop);
        await FinishAsync(stop);
        _results.Evidence.AddRange(await DemoEvidence.CollectAsync(directory, Honest, stop));
    }

    private async Task StartAsync(CancellationToken stop)
    {
        await Cluster.StartAsync();
        ServerProcess leader = await Cluster.FindLeaderAsync(Patience, stop);
        screen.Note($"three replicas run as three processes; replica {leader.Replica} leads");
        _clients = DemoClients.Start(directory, Cluster.Endpoints);
        screen.Note("clients read and write at all three; some clients keep their answers for a check");
    }

    /// <summary>Warm-up, then the phase whose throughput is reported.</summary>
    private async Task LoadAsync(double steadyPart, CancellationToken stop)
    {
        // On a busy machine, the clients' processes can take longer to start than this phase lasts.
        await Cluster.WaitAsync(_ => IsAnyClientServed(), "no client was served", Patience, stop);
        await Task.Delay(options.Part(WarmUpPart), stop);
        Clients.RequireAlive();
        ClientTotals before = Clients.Read();
        long start = Stopwatch.GetTimestamp();
        await WorkAsync("regions", steadyPart, stop);
        _results.Steady = Clients.Read().Since(before);
        _results.SteadyTime = Stopwatch.GetElapsedTime(start);
    }

    private bool IsAnyClientServed()
    {
        Clients.RequireAlive();
        return Clients.Read().Counts.Ok > 0;
    }

    /// <summary>Lets the clients work. With regions, it measures the latency in each meanwhile.</summary>
    private async Task WorkAsync(string label, double part, CancellationToken stop)
    {
        if (!options.HasRegions)
        {
            await Task.Delay(options.Part(part), stop);
            return;
        }

        uint leader = (await Cluster.FindLeaderAsync(Patience, stop)).Replica;
        string[] lines = await DemoRegions.MeasureAsync(Cluster.Replicas, leader, options.Part(part), stop);
        Array.ForEach(lines, screen.Note);
        _results.Regions.AddRange(lines.Select((line, index) => (index == 0 ? label : string.Empty, line)));
    }

    private async Task KillLeaderAsync(double withoutOnePart, CancellationToken stop)
    {
        ServerProcess leader = await Cluster.FindLeaderAsync(Patience, stop);
        long killed = FailoverWindow.Now();
        await leader.KillAsync();
        string loss = options.HasRegions ? $": region {DemoRegions.NameOf(leader.Replica)} is lost" : string.Empty;
        screen.Note($"killing the leader, replica {leader.Replica}, without warning (SIGKILL){loss}");
        await MeasureAsync("the leader was killed", killed,
            [.. Others(leader).Select(static other => other.Client)], stop);
        ServerProcess next = await Cluster.FindLeaderAsync(Patience, stop);
        screen.Note($"replica {next.Replica} leads now");
        await WorkAsync("one lost", withoutOnePart, stop);
        await RestartAsync(leader, stop);
        await Task.Delay(options.Part(AllBackPart), stop);
        Clients.RequireAlive();
    }

    private IEnumerable<ServerProcess> Others(ServerProcess one) => Cluster.Replicas.Where(replica => replica != one);

    private async Task RestartAsync(ServerProcess replica, CancellationToken stop)
    {
        ReplicaView?[] views = await Cluster.WaitAsync(
            static views => views.Any(static view => view is { IsLeader: true }), "no leader", Patience, stop);
        ulong goal = views.Max(static view => view?.Committed ?? 0);
        long start = Stopwatch.GetTimestamp();
        await replica.StartAsync();
        ulong first = 0;
        await Cluster.WaitAsync(
            now =>
            {
                ReplicaView? mine = now[replica.Replica - 1];
                first = first == 0 ? mine?.Applied ?? 0 : first;
                return mine is not null && mine.Applied >= goal && mine.Durable >= goal;
            },
            $"replica {replica.Replica} did not catch up to {goal}",
            Patience,
            stop);
        _results.CatchUp = Stopwatch.GetElapsedTime(start);
        _results.CatchUpEntries = goal;
        screen.Note(
            $"replica {replica.Replica} was restarted, and caught up "
                + $"{_results.CatchUp.TotalSeconds:0.00} s after its start");
    }

    private async Task KillAllAsync(CancellationToken stop)
    {
        ulong held = (await Cluster.WaitAsync(static _ => true, string.Empty, Patience, stop))
            .Max(static view => view?.Committed ?? 0);
        long killed = FailoverWindow.Now();
        await Cluster.KillAsync();
        screen.Note("killing all three replicas at once, and starting them again from their disks");
        await Cluster.StartAsync();
        screen.Detail($"each replica has replayed {held:N0} entries");
        await MeasureAsync("all three were killed and restarted", killed, Cluster.Endpoints, stop);
        await Task.Delay(options.Part(AfterAllPart), stop);
    }

    private async Task MeasureAsync(
        string name, long killed, IReadOnlyList<IPEndPoint> endpoints, CancellationToken stop)
    {
        long written = await LeaderProbe.WaitForWriteAsync(endpoints, Patience, stop);
        var window = new FailoverWindow(name, killed, written);
        _results.Windows.Add(window);
        screen.Note($"writes are acknowledged again {window.Length.TotalSeconds:0.00} s after the kill");
    }

    /// <summary>Stops the clients, reads everything back, compares the replicas, checks the history.</summary>
    private async Task FinishAsync(CancellationToken stop)
    {
        await Clients.StopAsync();
        List<string> files = [.. Clients.Histories];
        List<string> keys =
            [.. HistoryFiles.Load(files).Select(static e => e.Key).Distinct().Order(StringComparer.Ordinal)];
        string last = directory.File("history-final.jsonl");
        _results.FinalReads =
            await FinalReads.RecordAsync(last, keys, Honest, DemoClients.FreeProcessId, stop);
        files.Add(last);
        ReplicaView?[] views = await Cluster.WaitAsync(
            views => views.Skip(Faulty).All(
                view => view is not null && view.Applied == views[^1]?.Applied && view.Committed == view.Applied
                && view.Durable == view.Appended && view.Appended == view.Committed),
            "the replicas did not converge on one index",
            Patience,
            stop);
        _results.Final = [.. views.Skip(Faulty).Select(static view => view!)];
        screen.Note($"clients stopped; the {keys.Count} checked keys were read back at every replica");
        IReadOnlyList<HistoryEvent> events = HistoryFiles.Load(files);
        _results.HistoryPath = options.History ?? directory.File("history.jsonl");
        HistoryFiles.Save(_results.HistoryPath, events);
        _results.Judgement = await Task.Run(() => HistoryJudgement.Of(events, _results.Windows), stop);
    }
}
