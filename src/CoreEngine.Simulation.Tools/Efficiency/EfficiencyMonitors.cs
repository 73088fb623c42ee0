using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>Compares what a run measured with what its links and disks allow.</summary>
internal sealed class EfficiencyMonitors(RealCluster cluster, Callers callers)
{
    /// <summary>The first finding of each monitor, by the monitor's name.</summary>
    internal SortedDictionary<string, string> Findings { get; } = new(StringComparer.Ordinal);

    /// <summary>Each measured time, as a multiple of the hardware's bound and of the limit.</summary>
    internal List<TimeRatio> Ratios { get; } = [];

    /// <summary>The terms of all groups, added up. HotStuff's first block adds its history, which is no election.
    /// </summary>
    internal long Terms => cluster.Raft is null
        ? (long)(cluster.Term & ushort.MaxValue)
        : cluster.Running.Max(id => cluster.Raft[id].Loop!.Groups.ToArray()
            .Sum(static group => group.Options.IsLocal ? 0 : (long)group.View.Read().Status.Term));

    internal bool IsStallReported => cluster.Running.Any(id =>
        Diagnostics.StallExplainer.Explain(cluster.GroupOf(id).Runtime.Context, cluster.Now).Failing
            != ProgressCondition.None);

    /// <summary>Without a fault there is no election, and every call succeeds.</summary>
    /// <param name="isOverloaded">The load is more than a queue holds or the links carry in time.</param>
    internal void StableLeader(long termsBefore, Physics physics, bool isOverloaded)
    {
        // A leader whose disk cannot keep up with a quorum's is right to hand over. Equal disks vary by a tenth.
        double[] rates = [.. cluster.Ids.Select(physics.DiskRate).Order()];
        int handovers = cluster.Log.Count(line =>
            (line.Text.Contains("seconds behind", StringComparison.Ordinal)
                || line.Text.Contains("much longer to fsync", StringComparison.Ordinal))
            && physics.DiskRate(line.Replica) < Allowances.SlowDiskShare * rates[rates.Length / 2]);
        Check("stable leader", Terms - termsBefore, handovers, "elections without a fault");
        List<Call> failed = callers.All.FindAll(call => !call.IsDone && !(isOverloaded
            && call.Refusal is RefusalCode.QueueFull or RefusalCode.UncommittedFull or RefusalCode.LinkFull));
        Check("stable leader", failed.Count, 0, $"failed calls without a fault; {failed.FirstOrDefault()}");
    }

    /// <summary>A member is sent little more than it lacked.</summary>
    /// <param name="lostBytes">The bytes that broken connections may have lost.</param>
    internal void NoWaste(uint member, long sentBytes, double lackedBytes, double lostBytes = 0) => Check(
        "no waste",
        sentBytes,
        (Allowances.WasteFactor * lackedBytes) + lostBytes + Allowances.WasteBytes,
        $"bytes sent to replica {member}, which lacked {lackedBytes:F0}");

    /// <summary>Many callers get most of what the bottleneck allows, once the windows have opened.</summary>
    internal void UseOfLink(Load load, Physics physics, long startNs, long endNs)
    {
        List<Call> done = callers.Done;
        int warmUp = done.Count > 4 * load.Callers ? 2 * load.Callers : 0;
        long fromNs = warmUp == 0 ? startNs : done[warmUp - 1].EndNs;

        // Calls end in batches, so up to one call of each caller is nearly complete.
        double calls = done.Count - warmUp + (load.Callers / 2.0);
        CheckTime(
            "use of the link",
            (endNs - fromNs) / 1e9,
            calls / physics.Hardware.CallsPerSecond,
            (calls / (Allowances.LinkShare * physics.CallsPerSecond)) + (warmUp == 0 ? physics.LoneSeconds : 0),
            $"for {done.Count - warmUp} calls");
    }

    /// <summary>A member catches up at most of what the bottleneck allows, after some steps to find its log position.
    /// </summary>
    /// <param name="breaks">How often its links were down for a second.</param>
    internal void CatchUp(uint member, double lackedBytes, Physics physics, long tookNs, int breaks)
    {
        double connect = Allowances.ConnectSeconds + (Allowances.ConnectSteps * physics.StepSeconds);
        double perBreak = 1 + connect + physics.CatchUpSeconds(member, Allowances.ResentBytes, Allowances.LinkShare);
        CheckTime(
            "catch-up",
            tookNs / 1e9,
            physics.StepSeconds + physics.Hardware.CatchUpSeconds(member, lackedBytes, share: 1) + breaks,
            connect + physics.CatchUpSeconds(member, lackedBytes, Allowances.LinkShare) + (breaks * perBreak),
            $"until replica {member} had the {lackedBytes:F0} bytes that it lacked");
    }

    /// <summary>A lone caller's median call takes the round trips, fsyncs and transfers that it needs.</summary>
    internal void Latency(Physics physics)
    {
        long[] times = [.. callers.Done.Select(static call => call.EndNs - call.StartNs).Order()];
        CheckTime(
            "latency",
            times.Length == 0 ? double.PositiveInfinity : times[times.Length / 2] / 1e9,
            physics.Hardware.RepeatedSeconds,
            (Allowances.LatencyFactor * physics.RepeatedSeconds) + Allowances.LatencySeconds,
            "for the median call");
    }

    /// <summary>Every call ends within its timeout, counted from the call.</summary>
    internal void Deadline()
    {
        if (callers.All.MaxBy(Age) is { } longest)
        {
            double limitMs = (Callers.TimeoutNs / 1e6) + (1000 * Allowances.TimerSeconds);
            Check("deadline", Age(longest) / 1e6, limitMs, $"ms; {longest}");
        }
    }

    /// <summary>A call at a healthy replica succeeds promptly, once the time for recovery has passed.</summary>
    internal void Recovery(Call call, long faultNs, double allowedSeconds) => Check(
        "recovery",
        call.IsDone ? Age(call) / 1e6 : double.PositiveInfinity,
        1000 * allowedSeconds,
        $"ms for a write {(call.StartNs - faultNs) / Millisecond} ms after the fault; {call}");

    /// <summary>A group that has work and does not commit says so, in its status and in the log.</summary>
    /// <param name="isReported">A status has named a cause since then. It stops once a successor is elected.</param>
    internal void HonestStatus(long sinceNs, bool isReported)
    {
        bool isLogged = cluster.Log.Exists(line => line.TimeNs >= sinceNs
            && line.Event is LogEvent.CommitStalled or LogEvent.DiskStalled or LogEvent.QuorumBlocked);
        string silent = isReported ? "log" : "status";
        Require(
            "honest status",
            isReported && isLogged,
            $"nothing has committed for {(cluster.Now - sinceNs) / Millisecond} ms, and no {silent} says why");
    }

    /// <summary>A leader that stepped down because of its disk has logged that.</summary>
    internal void HonestStepDown(uint leader, long sinceNs) => Require(
        "honest status",
        cluster.Leader == leader || cluster.Log.Exists(line => line.TimeNs >= sinceNs && line.Replica == leader
            && line.Event == LogEvent.RoleChanged && line.Text.Contains("disk", StringComparison.Ordinal)),
        $"replica {leader} no longer leads, and its log does not name its disk");

    internal void Check(string monitor, double measured, double allowed, string what) => Require(
        monitor, measured <= allowed, FormattableString.Invariant($"{measured:0.#} (limit {allowed:0.#}) {what}"));

    internal void Require(string monitor, bool holds, string text)
    {
        cluster.Trace.Writer?.Invoke($"{(holds ? "passed" : "FAILED")} {monitor}: {text}");
        _ = holds || Findings.TryAdd(monitor, text);
    }

    private void CheckTime(string monitor, double seconds, double hardware, double limit, string what)
    {
        var ratio = new TimeRatio(monitor, seconds / hardware, seconds / limit);
        Ratios.Add(ratio);
        Check(monitor, 1000 * seconds, 1000 * limit, $"ms {what}: {ratio}");
    }

    private long Age(Call call) => (call.EndNs == 0 ? cluster.Now : call.EndNs) - call.StartNs;
}
