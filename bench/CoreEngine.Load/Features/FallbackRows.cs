using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Workload;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>How long after their deadline fallback reads answer on a replica that is cut off.</summary>
/// <remarks>The cluster is in memory: a cut-off replica uses neither its disk nor the network to answer.</remarks>
internal static class FallbackRows
{
    private const int DeadlineMs = 50;

    private static readonly TimeSpan Deadline = TimeSpan.FromMilliseconds(DeadlineMs);
    private static readonly Read Level = Read.Linearizable.Within(Deadline).OrStale(TimeSpan.FromHours(1));

    internal static async Task RunAsync(FeatureRun run)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        IReadOnlyDictionary<uint, Group> groups =
            await cluster.OpenGroupAsync("fallback", static () => new LedgerMachine());
        (string Role, int Callers, double Seconds, string Name)[] rows =
        [
            ("Follower", (int)run.Size, 1, "warm-up"),
            ("Leader", (int)run.Size, run.Seconds, "leader"),
            ("Follower", (int)run.Size, run.Seconds, "follower"),
            ("Follower", 1, run.Seconds, "follower"),
        ];
        foreach ((string role, int callers, double seconds, string name) in rows)
        {
            await Task.WhenAll(groups.Values.Select(UntilFreshAsync));
            (uint replica, Group group) = groups.First(pair => pair.Value.Status.Role == role);
            cluster.Partition(replica);
            TimeSpan paused = GC.GetTotalPauseDuration();
            List<long>[] times = await Task.WhenAll(
                Enumerable.Range(0, callers).Select(caller => CallAsync(group, caller, seconds)));
            paused = GC.GetTotalPauseDuration() - paused;
            cluster.Heal();
            var late = new Latencies();
            Array.ForEach(times, own => own.ForEach(ns => late.Record(ns)));
            run.Print(FormattableString.Invariant(
                $"{name}, {callers} callers: {late.Count} reads; ms beyond the {DeadlineMs} ms deadline: ")
                + FormattableString.Invariant(
                    $"p50 {late.PercentileUs(0.5) / 1000:F2}, p99 {late.PercentileUs(0.99) / 1000:F2}, ")
                + FormattableString.Invariant($"max {times.Max(static own => own.Max()) / 1e6:F2}; ")
                + FormattableString.Invariant($"garbage collections paused for {paused.TotalMilliseconds:F2} ms"));
        }
    }

    private static async Task UntilFreshAsync(Group group)
    {
        long started = Stopwatch.GetTimestamp();
        while (await group.ReadAsync(Read.Linearizable) is { IsGranted: false } read)
        {
            if (Stopwatch.GetElapsedTime(started) > TimeSpan.FromSeconds(30))
            {
                throw new IOException($"the group did not recover: {read.Refusal}");
            }
        }
    }

    /// <returns>The lateness of each read in nanoseconds; 0 if it answered before its deadline.</returns>
    private static async Task<List<long>> CallAsync(Group group, int caller, double seconds)
    {
        // Callers that start together would share one batch and one deadline.
        await Task.Delay(caller % DeadlineMs);
        List<long> late = [];
        long began = Stopwatch.GetTimestamp();
        do
        {
            long started = Stopwatch.GetTimestamp();
            QueryResult<ulong> result =
                await group.QueryAsync(static (LedgerMachine machine, int _) => machine.StateDigest, 0, Level);
            late.Add(long.Max(0, (long)(Stopwatch.GetElapsedTime(started) - Deadline).TotalNanoseconds));
            if (!result.Point.IsDegraded)
            {
                throw new IOException($"a read on a cut-off replica did not fall back: {result.Point}");
            }
        }
        while (Stopwatch.GetElapsedTime(began).TotalSeconds < seconds);

        return late;
    }
}
