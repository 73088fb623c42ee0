using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Features;

/// <summary>Many groups: under load against one group, on two shards against one, and at rest.</summary>
internal static class GroupRows
{
    private const int Outstanding = 1024;
    private const int Depth = 16;
    private const int Repetitions = 5;

    /// <summary>Groups at rest that are written to.</summary>
    private const int WokenMax = 500;

    internal static async Task RunAsync(FeatureRun run)
    {
        int many = (int)run.Size;
        await using LoadCluster single = await run.StartAsync("one", new() { Groups = 1 });
        await using LoadCluster middle = await run.StartAsync("many", new() { Groups = many });
        await using LoadCluster large = await run.StartAsync("most", new() { Groups = 10 * many });
        var runner = new Runner<Measurement>(Repetitions) { IsOrderFixed = true };
        (string Name, LoadCluster Cluster)[] variants = [("one", single), ("many", middle), ("most", large)];
        foreach ((string name, LoadCluster cluster) in variants)
        {
            await LeadAsync(cluster);
            runner.Add(name, async () => run.Rows.Add(await MeasureAsync(cluster, run.Seconds)));
        }

        runner.Add("deep", async () => run.Rows.Add(await MeasureAsync(middle, run.Seconds, Depth * many)));
        await runner.RunAsync(run.Stop);
        run.Print($"rate, {many:N0} groups x {Depth} in flight / 1: {runner.Ratio("deep", "one", it => it.Rate)}");
        foreach (var (smaller, larger) in variants.Zip(variants[1..]))
        {
            string groups = $"{larger.Cluster.Shape.Groups:N0} groups";
            Series ratio = runner.Ratio(larger.Name, smaller.Name, static row => row.Rate);
            run.Print($"rate, {groups} / {smaller.Cluster.Shape.Groups:N0}: {ratio}");
            run.Print($"bytes allocated per write, {groups}: {runner.Of(larger.Name, row => row.WorstBytesPerOp)}");
        }

        long elections = runner.Names.SelectMany(name => runner[name]).Sum(static row => row.Elections);
        run.Print($"elections under load, in all runs: {elections:N0}");
    }

    /// <summary>The same groups and load on one shard and on two. Contention would raise the CPU per write.</summary>
    internal static async Task RunShardsAsync(FeatureRun run)
    {
        var shape = new ReplicaShape { Groups = (int)run.Size };
        await using LoadCluster one = await run.StartAsync("one", shape);
        await using LoadCluster two = await run.StartAsync("two", shape with { Shards = 2 });
        var runner = new Runner<Measurement>(Repetitions);
        foreach ((string name, LoadCluster cluster) in new[] { ("one", one), ("two", two) })
        {
            await LeadAsync(cluster);
            runner.Add(name, async () => run.Rows.Add(await MeasureAsync(cluster, run.Seconds)));
        }

        await runner.RunAsync(run.Stop);
        run.Print($"CPU per write, two shards / one: {runner.Ratio("two", "one", static row => row.CpuUsPerOp)}");
        run.Print($"rate, two shards / one: {runner.Ratio("two", "one", static row => row.Rate)}");
    }

    /// <summary>Spreads 16-byte writes over all groups, and leaves the cluster quiescent for the next one.</summary>
    internal static async Task<Measurement> MeasureAsync(LoadCluster cluster, double seconds, int calls = Outstanding)
    {
        string shards = cluster.Shape.Shards > 1 ? $"-{cluster.Shape.Shards}-shards" : "";
        var key = new RowKey($"cluster-{cluster.Shape.Groups}-groups{shards}", 16, calls);
        Measurement measured = await cluster.MeasureAsync(key, warmSeconds: 2, seconds);
        await LeadAsync(cluster);
        return measured;
    }

    /// <summary>Waits until one replica leads all groups and they are quiescent.</summary>
    /// <remarks>One process proposes. If leaders were spread, most proposals would be forwarded.</remarks>
    internal static async Task LeadAsync(LoadCluster cluster)
    {
        const int AttemptsMax = 5;
        for (int attempt = 0; ; attempt++)
        {
            ReplicaIdle[] seen = await SettleAsync(null, cluster);
            int most = seen.Max(static replica => replica.Led);
            if (most == cluster.Shape.Groups)
            {
                return;
            }

            ReplicaProcess leader = attempt < AttemptsMax
                ? cluster.Members[Array.FindIndex(seen, replica => replica.Led == most)]
                : throw new IOException($"one replica leads only {most} groups after {attempt} rounds of transfers");
            await leader.AskAsync(ReplicaVerb.Lead);
        }
    }

    internal static async Task RunIdleAsync(FeatureRun run)
    {
        int groups = (int)run.Size;
        long started = Stopwatch.GetTimestamp();
        await using LoadCluster cluster = await run.StartAsync("idle", new() { Groups = groups });
        double openedAfter = Stopwatch.GetElapsedTime(started).TotalSeconds;
        ReplicaIdle[] settled = await SettleAsync(run, cluster);
        double settledAfter = Stopwatch.GetElapsedTime(started).TotalSeconds;
        ReplicaIdle[] idle = await IdleAsync(cluster, run.Seconds, true);
        run.Print($"{groups:N0} groups on three replicas: all open after {openedAfter:N1} s (processes started), "
            + $"all quiescent after {settledAfter:N1} s; leaderless {settled.Sum(static r => r.Leaderless)}");
        for (int i = 0; i < idle.Length; i++)
        {
            ReplicaOpening opening = cluster.Members[i].Opening;
            run.Print($"replica {i + 1}: opened in {opening.GroupsMs:N0} ms; leads {idle[i].Led:N0}; "
                + $"CPU {idle[i].CpuPercent:N2} % of a core; frames {idle[i].FramesPerSecond:N1}/s, "
                + $"beats {idle[i].BeatsPerSecond:N1}/s; "
                + $"bytes per group {(idle[i].LiveBytes - opening.BeforeBytes) / groups:N0} managed, "
                + $"{(idle[i].ResidentBytes - opening.BeforeResidentBytes) / groups:N0} resident");
        }

        _ = await SettleAsync(run, cluster);
        for (int i = 0; i < idle.Length; i++)
        {
            var command = new ReplicaCommand(ReplicaVerb.Wake, Outstanding: WokenMax);
            ReplicaWake woken = (await cluster.Members[i].AskAsync(command)).Wake!;
            run.Print($"replica {i + 1}: first write of {woken.Groups:N0} quiescent groups, one after the other: "
                + $"p50 {woken.P50Us:N0} us, p99 {woken.P99Us:N0} us, longest {woken.MaxUs:N0} us");
        }
    }

    /// <summary>A group with a thousand large writes under way beside one with few small ones.</summary>
    internal static async Task RunHogAsync(FeatureRun run)
    {
        await using LoadCluster cluster = await run.StartAsync("hog", new() { Groups = 2 }, Outstanding * run.Size);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync();
        await leader.AskAsync(ReplicaVerb.Lead);
        var command = new ReplicaCommand(ReplicaVerb.Hog, (int)run.Size, Outstanding, WarmSeconds: 1, run.Seconds);
        ReplicaHog seen = (await leader.AskAsync(command)).Hog!;
        run.Print($"small writes alone: p50 {seen.AloneP50Us:N0} us, p99 {seen.AloneP99Us:N0} us");
        run.Print(
            $"beside {Outstanding:N0} writes of {run.Size:N0} B in flight in another group ({seen.HogRate:N0}/s): "
            + $"p50 {seen.BesideP50Us:N0} us, p99 {seen.BesideP99Us:N0} us, {seen.BesideRate:N0}/s; "
            + $"ratio of the p99 {seen.BesideP99Us / seen.AloneP99Us:N1}");
        if (seen.Violation is { } violation)
        {
            throw new IOException(violation);
        }

        await PrintMediumAsync(run);
    }

    /// <summary>The same without an engine: what a small durable write feels of large ones in other files.</summary>
    private static async Task PrintMediumAsync(FeatureRun run)
    {
        const int Writers = 3;
        using var small = new RawDisk(run.PathOf("raw-small"));
        using var large = new RawDisk(run.PathOf("raw-large"));
        Measurement alone = small.Measure(1, run.Seconds, run.Stop);
        Task<Measurement> others = Task.Run(
            () => large.MeasureQueue((int)run.Size, Writers, run.Seconds, run.Stop), run.Stop);
        Measurement beside = small.Measure(1, run.Seconds, run.Stop);
        Measurement written = await others;
        run.Print($"the disk alone: a durable write of 4 KiB p99 {alone.P99Us:N0} us; beside {Writers} writers of "
            + $"{run.Size:N0} B ({written.Rate:N0}/s) {beside.P99Us:N0} us; ratio {beside.P99Us / alone.P99Us:N1}");
    }

    /// <summary>Waits until every group has a leader and nobody sends for a group.</summary>
    private static async Task<ReplicaIdle[]> SettleAsync(FeatureRun? run, LoadCluster cluster)
    {
        const double LookSeconds = 1;
        const int LooksMax = 600;
        for (int look = 0; look < LooksMax; look++)
        {
            ReplicaIdle[] seen = await IdleAsync(cluster, LookSeconds, false);
            if (seen.All(static replica => replica.Leaderless == 0 && replica.FramesPerSecond == 0))
            {
                return seen;
            }

            if (look % 5 == 4)
            {
                run?.Print($"  {look + 1} samples: leaderless {seen.Sum(static r => r.Leaderless):N0}, "
                    + $"frames {seen.Sum(static r => r.FramesPerSecond):N0}/s, "
                    + $"CPU {seen.Sum(static r => r.CpuPercent):N0} %");
            }
        }

        throw new IOException($"the groups did not quiesce within {LooksMax * LookSeconds} s");
    }

    private static async Task<ReplicaIdle[]> IdleAsync(LoadCluster cluster, double seconds, bool collects)
    {
        ReplicaReply[] replies =
            await cluster.AskAllAsync(new(ReplicaVerb.Idle, Seconds: seconds) { Collects = collects });
        return [.. replies.Select(static reply => reply.Idle!)];
    }
}
