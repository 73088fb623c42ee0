using System.Diagnostics;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Adds an empty learner to an idle cluster: first the whole log is there, then only a snapshot.</summary>
internal static class CatchUpRows
{
    private const double MiB = 1024.0 * 1024;

    /// <summary>So much that the disk and the link decide, not the throttle.</summary>
    private const long SendBytesPerSecond = 8L * 1024 * 1024 * 1024;

    internal static async Task RunAsync(FeatureRun run)
    {
        await RunAsync(run, byLog: true);
        await RunAsync(run, byLog: false);
    }

    private static async Task RunAsync(FeatureRun run, bool byLog)
    {
        var shape = new ReplicaShape
        {
            SnapshotsOnDemand = true,
            SendBytesPerSecond = SendBytesPerSecond,
            StateBytes = byLog ? 0 : run.Size,
        };
        await using LoadCluster cluster = await run.StartAsync(byLog ? "log" : "snapshot", shape);
        long filled = await cluster.FillAsync(byLog ? run.Size : 1);
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();
        long bytes = byLog ? filled : await SnapshotAsync(leader);
        ReplicaProcess joiner = await cluster.JoinAsync();
        var add = new ReplicaCommand(ReplicaVerb.Add) { Learner = joiner.Replica, Port = joiner.Settings.Ports[^1] };
        long started = Stopwatch.GetTimestamp();
        await leader.AskAsync(add);
        string? difference = await cluster.CompareAsync();
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        run.Print($"catch-up by {(byLog ? "log (1 KiB commands, their bytes)" : "snapshot (bytes of its file)")}, "
            + $"{status.Durability}: {bytes / MiB:N0} MiB in {seconds:N2} s, {bytes / MiB / seconds:N1} MiB/s, "
            + $"durable and applied; {difference ?? "states equal"}");
        if (difference is not null)
        {
            throw new IOException(difference);
        }
    }

    private static async Task<long> SnapshotAsync(ReplicaProcess leader)
    {
        ReplicaSnapshot taken = (await leader.AskAsync(ReplicaVerb.Snapshot)).Snapshot!;
        return taken.Refusal is null ? taken.Bytes : throw new IOException($"no snapshot: {taken.Refusal}");
    }
}
