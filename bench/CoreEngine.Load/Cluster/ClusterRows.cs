using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Cluster;

/// <summary>
/// Measures a row on a cluster that runs: the workload in the leader's process, the costs in all three.
/// </summary>
internal static class ClusterRows
{
    internal static string LayerOf(CallForm form) => form switch
    {
        CallForm.Inline => "cluster-inline",
        CallForm.Session => "cluster-session",
        CallForm.Ticket => "cluster-ticket",
        _ => "cluster",
    };

    /// <param name="cluster">Idle.</param>
    /// <param name="form">How callers wait.</param>
    /// <param name="command">Payload, outstanding, run and times.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <param name="isAtFollower">The callers are in a follower's process, which hands on what they propose.</param>
    internal static async Task<Measurement> MeasureAsync(
        LoadCluster cluster,
        CallForm form,
        ReplicaCommand command,
        CancellationToken cancellationToken,
        bool isAtFollower = false)
    {
        (ReplicaProcess leader, ProcessStatus status) = await cluster.LeaderAsync(cancellationToken);
        ReplicaProcess loaded = isAtFollower ? cluster.Members.First(member => member != leader) : leader;
        ReplicaProcess[] others = [.. cluster.Members.Where(member => member != loaded)];
        await loaded.AskAsync(command with { Verb = ReplicaVerb.Run, Form = form }, cancellationToken);
        foreach (ReplicaProcess other in others)
        {
            await other.AskAsync(new ReplicaCommand { Verb = ReplicaVerb.Mark }, cancellationToken);
        }

        string? device = cluster.Device;
        var machineBefore = MachineCosts.Read(device);
        Task<ReplicaReply> over = loaded.ReceiveAsync(cancellationToken);
        await Task.WhenAny(over, Task.Delay((int)(command.Seconds * 1000), cancellationToken));
        MachineRates machine = MachineCosts.Read(device).Since(machineBefore);
        var costs = new List<ReplicaCosts>();
        foreach (ReplicaProcess other in others)
        {
            var sample = new ReplicaCommand { Verb = ReplicaVerb.Sample };
            costs.Add((await other.AskAsync(sample, cancellationToken)).Costs!);
        }

        ReplicaRun run = (await over).Run!;
        string? difference = await cluster.CompareAsync(cancellationToken);
        (_, ProcessStatus after) = await cluster.LeaderAsync(cancellationToken);
        return ToMeasurement(form, command, status, run, costs, difference) with
        {
            Machine = machine,
            HasLogGrown = after.SegmentsZeroed > status.SegmentsZeroed,
        };
    }

    private static Measurement ToMeasurement(
        CallForm form,
        ReplicaCommand command,
        ProcessStatus status,
        ReplicaRun run,
        List<ReplicaCosts> followers,
        string? difference)
    {
        // The followers' stretch is a few milliseconds off the leader's: bring all to cost per second, then per
        // operation.
        double cpuPerSecond = run.Costs.CpuUs / run.Costs.Seconds;
        double writesPerSecond = run.Costs.Writes / run.Costs.Seconds;
        double followerBytes = 0;
        foreach (ReplicaCosts costs in followers)
        {
            cpuPerSecond += costs.CpuUs / costs.Seconds;
            writesPerSecond += costs.Writes / costs.Seconds;
            followerBytes = double.Max(followerBytes, costs.AllocatedBytes / costs.Seconds / run.Rate);
        }

        return new Measurement
        {
            Key = new RowKey(LayerOf(form), command.Payload, command.Outstanding),
            Rate = run.Rate,
            BlockRate = run.BlockRate,
            P50Us = run.P50Us,
            P99Us = run.P99Us,
            MeanUs = run.MeanUs,
            BytesPerOp = run.Costs.AllocatedBytes / (run.Rate * run.Costs.Seconds),
            FollowerBytesPerOp = followerBytes,
            Collections = run.Costs.Collections + followers.Sum(static costs => costs.Collections),
            CpuUsPerOp = cpuPerSecond / run.Rate,
            WritesPerSecond = writesPerSecond,
            Durability = status.Durability,
            Elections = run.Elections,
            Refused = run.Refused,
            Unknown = run.Unknown,
            Remark = run.RefusalText is null ? "" : $"refusals: {run.RefusalText}",
            Violation = run.Violation ?? difference,
        };
    }
}
