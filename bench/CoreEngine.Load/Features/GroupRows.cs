using System;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Features;

/// <summary>Many groups in one shard: under load against one group, and at rest.</summary>
internal static class GroupRows
{
    private const int Outstanding = 1024;
    private const int Repetitions = 5;

    /// <summary>Groups at rest that are written to.</summary>
    private const int WokenMax = 500;

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        int many = (int)run.Size;
        await using LoadCluster single = await StartAsync(Home("one"), new() { Groups = 1 }, cancellationToken);
        await using LoadCluster middle = await StartAsync(Home("many"), new() { Groups = many }, cancellationToken);
        await using LoadCluster large = await StartAsync(Home("most"), new() { Groups = 10 * many }, cancellationToken);
        var figures = new Figures();
        long elections = 0;
        for (uint repetition = 1; repetition <= Repetitions; repetition++)
        {
            double before = 0;
            string smaller = "";
            foreach (LoadCluster cluster in new[] { single, middle, large })
            {
                Measurement measured = await MeasureAsync(cluster, repetition, run.Seconds, cancellationToken);
                run.Add(measured);
                string name = $"{cluster.Members[0].Settings.Shape.Groups:N0}";
                if (cluster != single)
                {
                    figures.Add($"rate, {name} groups / {smaller}", measured.Rate / before);
                    figures.Add(
                        $"bytes allocated per write, {name} groups",
                        double.Max(measured.BytesPerOp, measured.FollowerBytesPerOp));
                }

                (before, smaller) = (measured.Rate, name);
                elections += measured.Elections;
            }
        }

        figures.Print(run.Print);
        run.Print($"elections under load, in all runs: {elections:N0}");

        string Home(string name) => Path.Combine(run.Directory, name);
    }

    /// <summary>Starts a cluster and waits until its groups have leaders and are quiescent.</summary>
    internal static async Task<LoadCluster> StartAsync(
        string home, ReplicaShape shape, CancellationToken cancellationToken)
    {
        LoadCluster? cluster = LoadCluster.Start(home, 0, shape);
        try
        {
            await cluster.ReadyAsync(cancellationToken);
            await LeadAsync(cluster, cancellationToken);
            (LoadCluster ready, cluster) = (cluster, null);
            return ready;
        }
        finally
        {
            await (cluster?.DisposeAsync() ?? default);
        }
    }

    /// <summary>Spreads 16-byte writes over all groups, and leaves the cluster quiescent for the next one.</summary>
    /// <param name="repetition">Differs for each call on the same cluster.</param>
    internal static async Task<Measurement> MeasureAsync(
        LoadCluster cluster, uint repetition, double seconds, CancellationToken cancellationToken)
    {
        var command = new ReplicaCommand
        {
            Payload = 16,
            Outstanding = Outstanding,
            Run = repetition,
            WarmSeconds = 2,
            Seconds = seconds,
        };
        Measurement measured = await ClusterRows.MeasureAsync(cluster, CallForm.Awaited, command, cancellationToken);
        await LeadAsync(cluster, cancellationToken);
        string name = $"cluster-{cluster.Members[0].Settings.Shape.Groups}-groups";
        return measured with { Key = measured.Key with { Layer = name } };
    }

    /// <summary>One process proposes. If leaders were spread, most proposals would be forwarded.</summary>
    private static async Task LeadAsync(LoadCluster cluster, CancellationToken cancellationToken)
    {
        const int AttemptsMax = 5;
        for (int attempt = 0; ; attempt++)
        {
            ReplicaIdle[] seen = await SettleAsync(null, cluster, cancellationToken);
            int most = seen.Max(static replica => replica.Led);
            if (most == cluster.Members[0].Settings.Shape.Groups)
            {
                return;
            }

            ReplicaProcess leader = attempt < AttemptsMax
                ? cluster.Members[Array.FindIndex(seen, replica => replica.Led == most)]
                : throw new IOException($"one replica leads only {most} groups after {attempt} rounds of transfers");
            await leader.AskAsync(new ReplicaCommand { Verb = ReplicaVerb.Lead }, cancellationToken);
        }
    }

    internal static async Task RunIdleAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        int groups = (int)run.Size;
        string home = Path.Combine(run.Directory, "idle");
        long started = Stopwatch.GetTimestamp();
        await using LoadCluster cluster = LoadCluster.Start(home, 0, new ReplicaShape { Groups = groups });
        ReplicaReply[] ready = await Task.WhenAll(
            cluster.Members.Select(member => member.ReceiveAsync(cancellationToken)));
        double openedAfter = Stopwatch.GetElapsedTime(started).TotalSeconds;
        ReplicaIdle[] settled = await SettleAsync(run, cluster, cancellationToken);
        double settledAfter = Stopwatch.GetElapsedTime(started).TotalSeconds;
        ReplicaIdle[] idle = await IdleAsync(cluster, run.Seconds, true, cancellationToken);
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"{groups:N0} groups on three replicas: all open after {openedAfter:N1} s (processes started), "
            + $"all quiescent after {settledAfter:N1} s; leaderless {settled.Sum(static r => r.Leaderless)}"));
        for (int i = 0; i < idle.Length; i++)
        {
            ReplicaOpening opening = ready[i].Opening!;
            run.Print(string.Create(
                CultureInfo.InvariantCulture,
                $"replica {i + 1}: opened in {opening.GroupsMs:N0} ms; leads {idle[i].Led:N0}; "
                + $"CPU {idle[i].CpuPercent:N2} % of a core; frames {idle[i].FramesPerSecond:N1}/s, "
                + $"beats {idle[i].BeatsPerSecond:N1}/s; "
                + $"bytes per group {(idle[i].LiveBytes - opening.BeforeBytes) / groups:N0} managed, "
                + $"{(idle[i].ResidentBytes - opening.BeforeResidentBytes) / groups:N0} resident"));
        }

        _ = await SettleAsync(run, cluster, cancellationToken);
        for (int i = 0; i < idle.Length; i++)
        {
            var command = new ReplicaCommand { Verb = ReplicaVerb.Wake, Outstanding = WokenMax };
            ReplicaWake woken = (await cluster.Members[i].AskAsync(command, cancellationToken)).Wake!;
            run.Print(string.Create(
                CultureInfo.InvariantCulture,
                $"replica {i + 1}: first write of {woken.Groups:N0} quiescent groups, one after the other: "
                + $"p50 {woken.P50Us:N0} us, p99 {woken.P99Us:N0} us, longest {woken.MaxUs:N0} us"));
        }
    }

    /// <summary>A group with a thousand large writes under way beside one with few small ones.</summary>
    internal static async Task RunHogAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        string home = Path.Combine(run.Directory, "hog");
        await using LoadCluster cluster = LoadCluster.Start(
            home, Outstanding * run.Size, new ReplicaShape { Groups = 2 });
        await cluster.ReadyAsync(cancellationToken);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync(cancellationToken);
        await leader.AskAsync(new ReplicaCommand { Verb = ReplicaVerb.Lead }, cancellationToken);
        var command = new ReplicaCommand
        {
            Verb = ReplicaVerb.Hog,
            Payload = (int)run.Size,
            Outstanding = Outstanding,
            Run = 1,
            WarmSeconds = 1,
            Seconds = run.Seconds,
        };
        ReplicaHog seen = (await leader.AskAsync(command, cancellationToken)).Hog!;
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"small writes alone: p50 {seen.AloneP50Us:N0} us, p99 {seen.AloneP99Us:N0} us"));
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"beside {Outstanding:N0} writes of {run.Size:N0} B in flight in another group ({seen.HogRate:N0}/s): "
            + $"p50 {seen.BesideP50Us:N0} us, p99 {seen.BesideP99Us:N0} us, {seen.BesideRate:N0}/s; "
            + $"ratio of the p99 {seen.BesideP99Us / seen.AloneP99Us:N1}"));
        if (seen.Violation is { } violation)
        {
            throw new IOException(violation);
        }

        await PrintMediumAsync(run, cancellationToken);
    }

    /// <summary>The same without an engine: what a small durable write feels of large ones in other files.</summary>
    private static async Task PrintMediumAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        const int Writers = 3;
        using var small = new RawDisk(Path.Combine(run.Directory, "raw-small"));
        using var large = new RawDisk(Path.Combine(run.Directory, "raw-large"));
        Measurement alone = small.Measure(1, run.Seconds, cancellationToken);
        Task<Measurement> others = Task.Run(
            () => large.MeasureQueue((int)run.Size, Writers, run.Seconds, cancellationToken), cancellationToken);
        Measurement beside = small.Measure(1, run.Seconds, cancellationToken);
        Measurement written = await others;
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"the disk alone: a durable write of 4 KiB p99 {alone.P99Us:N0} us; beside {Writers} writers of "
            + $"{run.Size:N0} B ({written.Rate:N0}/s) {beside.P99Us:N0} us; ratio {beside.P99Us / alone.P99Us:N1}"));
    }

    /// <summary>Waits until every group has a leader and nobody sends for a group.</summary>
    private static async Task<ReplicaIdle[]> SettleAsync(
        FeatureRun? run, LoadCluster cluster, CancellationToken cancellationToken)
    {
        const double LookSeconds = 1;
        const int LooksMax = 600;
        for (int look = 0; look < LooksMax; look++)
        {
            ReplicaIdle[] seen = await IdleAsync(cluster, LookSeconds, false, cancellationToken);
            if (seen.All(static replica => replica.Leaderless == 0 && replica.FramesPerSecond == 0))
            {
                return seen;
            }

            if (look % 5 == 4)
            {
                run?.Print(string.Create(
                    CultureInfo.InvariantCulture,
                    $"  {look + 1} samples: leaderless {seen.Sum(static r => r.Leaderless):N0}, "
                    + $"frames {seen.Sum(static r => r.FramesPerSecond):N0}/s, "
                    + $"CPU {seen.Sum(static r => r.CpuPercent):N0} %"));
            }
        }

        throw new IOException($"the groups did not quiesce within {LooksMax * LookSeconds} s");
    }

    private static async Task<ReplicaIdle[]> IdleAsync(
        LoadCluster cluster, double seconds, bool collects, CancellationToken cancellationToken)
    {
        var command = new ReplicaCommand { Verb = ReplicaVerb.Idle, Seconds = seconds, Collects = collects };
        ReplicaReply[] replies = await Task.WhenAll(
            cluster.Members.Select(member => member.AskAsync(command, cancellationToken)));
        return [.. replies.Select(static reply => reply.Idle!)];
    }
}
