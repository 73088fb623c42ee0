using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>Finds the members that cannot help to commit, and reports them as the group's problems.</summary>
/// <remarks>It decides nothing. A member reports only on itself, so a liar can discredit only itself.</remarks>
internal sealed class MemberHealth(GroupContext group, GroupLinks links, EvidenceStore evidence, Func<bool> signsBadly)
{
    private readonly ShardContext _shard = group.Shard;
    private readonly long _skewNs = ShardContext.Nanoseconds(group.Options.Byzantine!.MaxClockSkew);
    private KeyRing? _ring;
    private MemberState[] _members = [];
    private int _working;
    private bool _hadQuorum;

    private enum Condition
    {
        Working,
        Unreachable,
        NotVoting,
        WrongClock,
        BadSignatures,
    }

    /// <summary>Any thread. See <see cref="HotStuffStatus.RemainingFaults"/>.</summary>
    internal int RemainingFaults { get; private set; } = -1;

    /// <summary>When a quorum of members last voted and had matching clocks.</summary>
    internal long QuorumNs { get; private set; }

    /// <summary>A quorum was gained or lost since the last check. Admission follows that at once, and the status
    /// must agree with it.</summary>
    internal bool IsOutdated => _hadQuorum != links.HasQuorum;

    /// <summary>Runs once per heartbeat and when <see cref="IsOutdated"/>. Allocates only after a change.</summary>
    internal void Check(KeyRing ring)
    {
        _hadQuorum = links.HasQuorum;
        bool hasChanged = ring != _ring;
        (_ring, _members) = (ring, hasChanged ? new MemberState[ring.Count] : _members);
        (int working, int reliable) = (0, 0);
        for (int i = 0; i < ring.Count; i++)
        {
            hasChanged |= Observe(ref _members[i], ConditionOf(ring, ring[i].Replica));
            if (_members[i].Reported == Condition.Working)
            {
                working++;
                reliable += evidence.Accuses(ring[i].Key) || IsFull(ring[i].Replica) ? 0 : 1;
            }
        }

        _working = working;
        RemainingFaults = int.Max(reliable - ring.Quorum, -1);
        QuorumNs = working >= ring.Quorum ? _shard.Now : QuorumNs;
        if (hasChanged)
        {
            Report(ring);
            CheckSegments(ring);
        }
    }

    /// <summary>A delayed message looks like a slow clock, and a new member needs a moment to reach its epoch. Both
    /// conditions therefore count only once they have lasted for an election timeout.</summary>
    /// <returns>Whether the reported condition changed.</returns>
    private bool Observe(ref MemberState member, Condition seen)
    {
        long sinceNs = seen == member.Seen ? member.SinceNs : _shard.Now;
        bool isCertain = seen is Condition.Working or Condition.Unreachable
            || _shard.Now - sinceNs >= ShardContext.Nanoseconds(_shard.Options.ElectionMax);
        Condition before = member.Reported;
        member = new MemberState(seen, sinceNs, isCertain ? seen : before);
        return member.Reported != before;
    }

    private bool IsFull(uint replica) =>
        replica == _shard.Replica ? _shard.IsLogFull : links.Find(replica) is { IsFull: true };

    private Condition ConditionOf(KeyRing ring, uint replica) =>
        replica != _shard.Replica && !(links.Find(replica)?.ValidUntilNs > _shard.Now) ? Condition.Unreachable
        : !links.IsUpAndVoting(replica) ? Condition.NotVoting
        : (replica == _shard.Replica ? signsBadly() : links.Find(replica)!.HasBadSignature) ? Condition.BadSignatures
        : ClockErrorOf(ring, replica) is not null ? Condition.WrongClock
        : Condition.Working;

    /// <summary>A clock is wrong if it differs from those of more than f members, and so from an honest one, and no
    /// majority agrees with it.</summary>
    /// <returns>How far it is ahead of the median of the other clocks, or null if it is not wrong.</returns>
    private double? ClockErrorOf(KeyRing ring, uint replica)
    {
        Span<double> errors = stackalloc double[Limits.ReplicasMax];
        (int count, int differing) = (0, 0);
        for (int i = 0; i < ring.Count; i++)
        {
            if (ring[i].Replica != replica && OffsetOf(replica) - OffsetOf(ring[i].Replica) is { } error)
            {
                errors[count++] = error;
                differing += double.Abs(error) > _skewNs ? 1 : 0;
            }
        }

        errors[..count].Sort();
        return differing > ring.Faults && 2 * differing > count ? errors[count / 2] : null;
    }

    private double? OffsetOf(uint replica) => replica == _shard.Replica ? 0
        : links.Find(replica) is { } peer && peer.ValidUntilNs > _shard.Now ? peer.ClockOffsetNs
        : null;

    private void Report(KeyRing ring)
    {
        string[] clocks = [.. Having(Condition.WrongClock).Select(replica => DescribeClock(ring, replica))];
        string[] idle = [.. Having(Condition.NotVoting).Select(static replica => $"replica {replica} does not vote")];
        string[] down = [.. Having(Condition.Unreachable).Select(static id => $"replica {id} is unreachable")];
        string[] forged = [.. Having(Condition.BadSignatures).Select(static id => $"replica {id}'s signatures fail")];
        string tolerance = RemainingFaults < 0
            ? "The group has more faults than it tolerates"
            : $"Further faults tolerated: {RemainingFaults}";
        Set(LogEvent.ClockSkewed, clocks, $"Synchronize the clocks to within MaxClockSkew. {tolerance}");
        Set(LogEvent.SignaturesInvalid, forged, $"Repair its ISigner, or replace the member. {tolerance}");
        Set(
            LogEvent.MemberNotVoting,
            idle,
            "Unless it is catching up, its key is missing or retired: load it, or give it a new one, as after a lost "
            + $"directory. {tolerance}");

        // If too few members are even reachable, that is the cause, and the stall report names it.
        bool isBlocked = _working < ring.Quorum && ring.Count - down.Length >= ring.Quorum;
        Set(
            LogEvent.QuorumBlocked,
            isBlocked ? [.. clocks, .. idle, .. forged, .. down] : [],
            $"The group needs {ring.Quorum} working members to commit, and has {_working}; repair the others");

        IEnumerable<uint> Having(Condition condition) =>
            ring.Members.Where((_, i) => _members[i].Reported == condition).Select(static key => key.Replica);
    }

    /// <summary>On a full disk, the members' batches in flight must fit into the log's reserve.</summary>
    private void CheckSegments(KeyRing ring)
    {
        (long mebibytes, int needed) = (_shard.Log.SegmentBytes >> 20, int.Max(16, 3 * ring.Count));
        bool isOnDisk = _shard is { Roster: not null, Options.Memory: null };
        Set(
            LogEvent.SegmentsTooSmall,
            isOnDisk && mebibytes < needed ? [$"segments of {mebibytes} MiB may not recover from full disks"] : [],
            $"Replace this replica with one whose SegmentBytes is at least {needed} MiB");
    }

    private string DescribeClock(KeyRing ring, uint replica) => ClockErrorOf(ring, replica) is { } errorNs
        ? string.Create(
            CultureInfo.InvariantCulture,
            $"the clock of replica {replica} is {double.Abs(errorNs) / 1e9:0.##} s {(errorNs > 0 ? "fast" : "slow")}")
        : $"the clock of replica {replica} was wrong";

    private void Set(LogEvent kind, string[] causes, string remedy)
    {
        if (causes is [])
        {
            group.ClearProblem(kind);
        }
        else
        {
            group.SetProblem(kind, $"{string.Join(", ", causes)}. {remedy}");
        }
    }

    /// <param name="Seen">The condition at the last check, which began at <paramref name="SinceNs"/>.</param>
    private readonly record struct MemberState(Condition Seen, long SinceNs, Condition Reported);
}
