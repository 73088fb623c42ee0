using System;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Typed;

namespace CoreEngine.Diagnostics;

/// <summary>How long each condition may fail before it is reported, in nanoseconds.</summary>
/// <param name="ContactNs">For a silent quorum, waiting proposals or writes, and a blocked shard.</param>
/// <param name="LeaderNs">For a missing leader. It allows time for an election.</param>
/// <param name="ApplyNs">For a state machine that applies nothing.</param>
internal readonly record struct StallTimeouts(long ContactNs, long LeaderNs, long ApplyNs)
{
    private const long ApplyNsMin = 1_000_000_000;

    /// <summary>How long a write usually takes. A slow disk is not a stalled one.</summary>
    internal long UsualWriteNs { get; init; }

    internal static StallTimeouts Of(EngineOptions options)
    {
        long shortest = options.ElectionMin.Ticks * 100;
        long longest = options.ElectionMax.Ticks * 100;
        return new StallTimeouts(shortest, longest, long.Max(ApplyNsMin, longest));
    }
}

/// <summary>
/// Finds what prevents progress: the leader, quorum, disk, state machine or capacity. It reads the shard's last sample
/// from any thread, so it works even if application code blocks the shard.
/// </summary>
/// <remarks>
/// It reports the first cause in a chain: a stalled disk costs the leadership, an unreachable quorum fails elections,
/// and without commits the proposal queue fills.
/// </remarks>
internal static class StallExplainer
{
    /// <summary>Reports on a group at a time of its monotonic clock.</summary>
    internal static ProgressReport Explain(GroupContext group, long nowNs)
    {
        EngineFault? fault = group.Fault;
        (FrontierValues at, CoreStatus status, ProgressSample sample) = group.View.ReadAll();
        if (fault is not null)
        {
            return Report(ProgressCondition.Stopped, nowNs - sample.TurnNs, $"the group has stopped: {fault.Reason}");
        }

        ShardContext shard = group.Shard;
        StallTimeouts timeouts = StallTimeouts.Of(group.EngineOptions) with { UsualWriteNs = shard.Log.Latency.At(0) };
        GroupContext? inline = shard.Calls.Inline;
        long blockedSince = inline?.InlineSince ?? shard.Completions.InlineSince;
        (ProgressCondition failing, long since) = Find(status, sample, blockedSince, timeouts, nowNs);
        if (IsOver(blockedSince, timeouts.ContactNs, nowNs))
        {
            string text = inline is null ? BlockedShard.ContinuationText : BlockedShard.Describe(inline);
            return Report(failing, nowNs - since, text);
        }

        // An open or a restore waits although no entry does.
        if ((group.Problems.GetValueOrDefault(LogEvent.ReplicaPaused) ?? (group.Machine as IReleasedMachine)?.Wait)
            is { } wait)
        {
            return Report(ProgressCondition.Apply, failing == ProgressCondition.Apply ? nowNs - since : 0, wait);
        }

        long stalledNs = failing == ProgressCondition.None ? 0 : nowNs - since;
        string cause = Text(failing, at, status, sample);
        return ExplainMembers(group, sample.Core, failing, since, nowNs)
            ?? ExplainWaits(group, status, sample, failing, blockedSince != 0 ? blockedSince : nowNs)
            ?? Report(failing, stalledNs, failing == ProgressCondition.Apply ? group.WithRunning(cause) : cause);
    }

    /// <summary>Returns the failing condition and when it began.</summary>
    internal static (ProgressCondition Failing, long SinceNs) Find(
        in CoreStatus status, in ProgressSample sample, long inlineSinceNs, in StallTimeouts timeouts, long nowNs)
    {
        CoreProgress core = sample.Core;
        if (IsOver(inlineSinceNs, timeouts.ContactNs, nowNs))
        {
            return (ProgressCondition.Apply, inlineSinceNs);
        }

        // A shard in application code receives nothing, so evaluate the other conditions as of when it entered.
        nowNs = inlineSinceNs != 0 ? inlineSinceNs : nowNs;
        if (IsOver(core.DiskWaitsSinceNs, long.Max(timeouts.ContactNs, 3 * timeouts.UsualWriteNs), nowNs))
        {
            return (ProgressCondition.Medium, core.DiskWaitsSinceNs);
        }

        if (status.Role == Role.Leader && !core.IsQuiescent && nowNs - core.QuorumContactNs >= timeouts.ContactNs)
        {
            return (ProgressCondition.Quorum, core.QuorumContactNs);
        }

        if (IsOver(sample.LeaderlessSinceNs, timeouts.LeaderNs, nowNs))
        {
            // Every live member replies to a candidate, so silence means that they are unreachable.
            bool isReached = nowNs - core.QuorumContactNs < 2 * timeouts.LeaderNs;
            return (isReached ? ProgressCondition.Authority : ProgressCondition.Quorum, sample.LeaderlessSinceNs);
        }

        if (IsOver(sample.ApplyWaitsSinceNs, timeouts.ApplyNs, nowNs))
        {
            return (ProgressCondition.Apply, sample.ApplyWaitsSinceNs);
        }

        bool isHeld = IsOver(sample.QueueHeldSinceNs, timeouts.ContactNs, nowNs);
        return isHeld || sample.IsLogFull || core.FullReplica != 0
            ? (ProgressCondition.Room, isHeld ? sample.QueueHeldSinceNs : sample.TurnNs)
            : (ProgressCondition.None, 0);
    }

    /// <summary>Names the members that keep the group from committing or from forming, if they are known.</summary>
    private static ProgressReport? ExplainMembers(
        GroupContext group, in CoreProgress core, ProgressCondition failing, long sinceNs, long nowNs)
    {
        bool isOutside =
            group.Options.Protocol.HasKeyedMembers && group.Configuration.Find(group.Shard.Replica) is null;
        string? blocked = group.Problems.GetValueOrDefault(LogEvent.AwaitingSnapshot)
            ?? (isOutside && failing != ProgressCondition.None
                ? "this replica is not a member, as far as it knows; add it, or check its connections" : null)
            ?? group.Problems.GetValueOrDefault(LogEvent.QuorumBlocked);
        if (blocked is not null && failing is not (ProgressCondition.Medium or ProgressCondition.Apply))
        {
            sinceNs = failing == ProgressCondition.Quorum ? sinceNs : core.QuorumContactNs;
            return Report(ProgressCondition.Quorum, sinceNs == 0 ? 0 : nowNs - sinceNs, blocked);
        }

        ulong missing = core.MissingInitialMembers;
        string? conflict = group.Configuration.Epoch == 0 ? group.BootstrapConflict : null;
        bool isBootstrapping = missing != 0 || conflict is not null;
        if (isBootstrapping && failing is ProgressCondition.Quorum or ProgressCondition.Authority)
        {
            string?[] causes = [conflict, missing != 0 ? BootstrapWait.Describe(group, missing) : null];
            return Report(failing, nowNs - sinceNs, string.Join("; ", causes.OfType<string>()));
        }

        return null;
    }

    /// <summary>Names the causes that take seconds to show, unless one that comes earlier in the chain fails.</summary>
    private static ProgressReport? ExplainWaits(
        GroupContext group, in CoreStatus status, in ProgressSample sample, ProgressCondition failing, long nowNs)
    {
        if (failing is not (ProgressCondition.None or ProgressCondition.Room) || sample.IsLogFull
            || sample.Core.FullReplica != 0)
        {
            return null;
        }

        (long logNs, long timeoutNs) = (group.Shard.LogWait.SinceNs, group.Shard.CommitStallNs);
        if (IsOver(logNs, timeoutNs / 2, nowNs))
        {
            return Report(ProgressCondition.Medium, nowNs - logNs, "this replica's disk is stalled; check the disk");
        }

        if (IsOver(sample.Core.DiskLagsSinceNs, timeoutNs, nowNs))
        {
            const string Text = "this replica's disk is seconds behind the others; check whether it is throttled";
            return Report(ProgressCondition.Medium, nowNs - sample.Core.DiskLagsSinceNs, Text);
        }

        long sinceNs = sample.CommitWaitsSinceNs;
        return IsOver(sinceNs, CommitWait.TimeoutNs(group), nowNs)
            ? Report(ProgressCondition.Quorum, nowNs - sinceNs, CommitWait.Describe(group, status, sample.Core))
            : null;
    }

    private static ProgressReport Report(ProgressCondition failing, long forNs, string statement) =>
        new(failing, TimeSpan.FromTicks(long.Max(0, forNs) / 100), statement);

    private static bool IsOver(long sinceNs, long timeoutNs, long nowNs) =>
        sinceNs != 0 && nowNs - sinceNs >= timeoutNs;

    private static string Text(
        ProgressCondition failing, in FrontierValues at, in CoreStatus status, in ProgressSample sample)
    {
        return failing switch
        {
            ProgressCondition.Authority =>
                $"no replica leads (term {status.Term}) though a quorum is reachable; check timeouts and disks",
            ProgressCondition.Quorum =>
                "no quorum of voters is reachable; start replicas or repair the network",
            ProgressCondition.Medium or ProgressCondition.Room when sample.IsLogFull =>
                "the disk is too full for another log segment; free space on it",
            ProgressCondition.Room when sample.Core.FullReplica != 0 =>
                $"no quorum has disk space: the disk of replica {sample.Core.FullReplica} is full; free space on it",
            ProgressCondition.Medium =>
                $"this replica's disk is stalled ({at.Durable} of {at.Appended} entries durable); check the disk",
            ProgressCondition.Apply =>
                $"the state machine is stalled ({at.Applied} of {at.Committed} committed entries applied); "
                + "check whether Apply is blocked",
            ProgressCondition.Room =>
                $"the group is at capacity ({at.Appended - at.Committed} entries uncommitted); check for slow peers",
            _ => string.Empty,
        };
    }
}
