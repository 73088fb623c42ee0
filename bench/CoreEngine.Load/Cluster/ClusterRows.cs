using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Cluster;

/// <summary>Closed and open loops on a running cluster, which must be idle before each.</summary>
internal static class ClusterRows
{
    /// <summary>Runs a closed loop in one replica's process, and measures its costs in all of them.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="key">The row's name, payload and number in flight.</param>
    /// <param name="warmSeconds">The least time under load before the measured time.</param>
    /// <param name="seconds">The measured time.</param>
    /// <param name="form">How callers wait.</param>
    /// <param name="isAtFollower">The callers are in a follower's process, which forwards their proposals.</param>
    internal static async Task<Measurement> MeasureAsync(
        this LoadCluster cluster,
        RowKey key,
        double warmSeconds,
        double seconds,
        CallForm form = CallForm.Awaited,
        bool isAtFollower = false)
    {
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync();
        ReplicaProcess loaded = isAtFollower ? cluster.Besides(leader) : leader;
        ReplicaProcess[] others = [.. cluster.Members.Where(member => member != loaded)];
        var load = new ReplicaCommand(ReplicaVerb.Run, key.Payload, key.Outstanding, warmSeconds, seconds);
        await loaded.AskAsync(load with { Form = form });
        foreach (ReplicaProcess other in others)
        {
            await other.AskAsync(ReplicaVerb.Mark);
        }

        var machineBefore = MachineCosts.Read(cluster.Device);
        Task<ReplicaReply> over = loaded.ReceiveAsync();
        await ((Task)over).WaitAsync(TimeSpan.FromSeconds(seconds))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        MachineRates machine = MachineCosts.Read(cluster.Device).Since(machineBefore);
        var costs = new List<Usage>();
        foreach (ReplicaProcess other in others)
        {
            costs.Add((await other.AskAsync(ReplicaVerb.Sample)).Costs!.Value);
        }

        Measurement row = (await over).Run!.ToMeasurement(key, status.Durability);
        string? difference = await cluster.CompareAsync();
        (_, ProcessStatus after) = await cluster.LeaderAsync();

        // The others' window is a few milliseconds off: convert to cost per second first, then per operation.
        return row with
        {
            FollowerBytesPerOp = costs.Select(one => one.AllocatedBytes / one.Seconds / row.Rate).Append(0).Max(),
            Collections = row.Collections + costs.Sum(static one => one.Collections),
            CpuUsPerOp = row.CpuUsPerOp + costs.Sum(one => one.CpuUs / one.Seconds / row.Rate),
            WritesPerSecond = row.WritesPerSecond + costs.Sum(static one => one.Writes / one.Seconds),
            Violation = row.Violation ?? difference,
            Machine = machine,
            HasLogGrown = after.SegmentsZeroed > status.SegmentsZeroed,
        };
    }

    internal static RowKey KeyOf(int payload, int outstanding, CallForm form = CallForm.Awaited) => new(
        form == CallForm.Awaited ? "cluster" : $"cluster-{form.ToString().ToLowerInvariant()}", payload, outstanding);

    /// <summary>Offers 16-byte proposals at a rate per second.</summary>
    internal static async Task<OpenRun> OfferAsync(this ReplicaProcess leader, double rate, double seconds) =>
        (await leader.RunAsync(new(ReplicaVerb.Open, 16, 0, double.Min(0.5, seconds), seconds) { Rate = rate })).Open!;

    /// <summary>Proposes until the first group's log has grown by so many bytes of commands.</summary>
    /// <returns>By how many it has.</returns>
    internal static async Task<long> FillAsync(this LoadCluster cluster, long bytes)
    {
        var command = new ReplicaCommand(ReplicaVerb.Run, Payload: 1024, Outstanding: 256, Seconds: 1);
        (ReplicaProcess leader, _) = await cluster.LeaderAsync();
        long done = 0;
        while (done < bytes)
        {
            done += (await leader.RunAsync(command)).Run!.Committed * command.Payload;
        }

        return done;
    }
}
