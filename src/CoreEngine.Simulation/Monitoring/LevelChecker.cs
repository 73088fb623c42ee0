using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks the guarantees of all read levels: a state is never staler than reported, it includes a token's index, a
/// weaker guarantee than requested is flagged, and no lease is held after a later leader has committed.
/// </summary>
internal sealed class LevelChecker(World world)
{
    /// <summary>For each command in order, its index and when any replica first applied it.</summary>
    private readonly List<(ulong Index, long AppliedNs)> _history = [];

    /// <summary>The session token that covers all receipts so far.</summary>
    internal SessionToken Token { get; private set; }

    /// <summary>Granted reads, by level.</summary>
    internal long[] Granted { get; } = new long[Enum.GetValues<ReadLevel>().Length];

    /// <summary>Called when a proposer receives Committed.</summary>
    internal void Acknowledged(in Receipt receipt) => Token = Token.Join(receipt.Token);

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        IReadOnlyList<(ulong Index, ulong Value)> entries = replica.Machine.Entries;
        for (int i = _history.Count; i < entries.Count; i++)
        {
            _history.Add((entries[i].Index, world.Now));
        }

        if (replica.IsLeader && replica.Core.CommitProof.Term == replica.Core.Term)
        {
            CheckLeases(replica);
        }
    }

    /// <summary>A read was granted or refused.</summary>
    /// <param name="floor">The commands that were acknowledged before the call.</param>
    internal void Ended(SimulatedReplica replica, in Read read, int floor, long askedNs, in QueryResult<int> result)
    {
        ReadResult point = result.Point;
        world.Check(
            Monitor.ReadGuarantee,
            IsLabelAllowed(read, point),
            $"replica {replica.Id} gave {point.Guarantee} to a read of {read}, degraded by {point.DegradedBy}");
        if (!point.IsGranted)
        {
            return;
        }

        Granted[(int)read.Level]++;
        CheckPlace(replica, point, result.Value);
        if (read.Level == ReadLevel.AtLeast && !point.IsDegraded)
        {
            world.Check(
                Monitor.SessionRead,
                point.Index >= read.Amount,
                $"replica {replica.Id} read index {point.Index} for a token of {read.Amount}");
        }

        Recency recency = point.Guarantee.Recency;
        if (recency.Kind == RecencyKind.Bounded && recency.VersionsMax != Recency.AnyVersions)
        {
            world.Check(
                Monitor.Staleness,
                floor == 0 || floor > _history.Count || _history[floor - 1].Index <= point.Index + recency.VersionsMax,
                $"replica {replica.Id} says {recency}, but index {point.Index} lacks more entries");
        }

        if (recency.Kind == RecencyKind.Bounded && recency.AgeNsMax != Recency.AnyAge)
        {
            world.Check(
                Monitor.Staleness,
                point.Certificate.Proof == ReadProof.ClosedTimestamp
                    && recency.AgeNsMax == (ulong)point.Certificate.AgeNs
                    && point.Age?.Ticks * 100 >= point.Certificate.AgeNs,
                $"replica {replica.Id} answered a read of {read} with ages that differ: {point}");
            CheckAge(replica, world.Now, point.Certificate.AgeNs, result.Value);
        }
        else if (point is { IsDegraded: true, Age: { } age })
        {
            CheckAge(replica, askedNs, age.Ticks * 100, result.Value);
        }
    }

    private static bool IsLabelAllowed(in Read read, in ReadResult point) =>
        !point.IsGranted ? point.Guarantee == Guarantee.Bottom
        : !point.IsDegraded ? read.HasKey || point.Guarantee.IsAtLeast(read.Promise)
        : read.FallbackAgeNs != 0 && point.DegradedBy.IsTransient
            && point.Guarantee.IsAtLeast(Guarantee.StaleRead(Recency.AnyVersions, read.FallbackAgeNs))
            && point.Guarantee.Order == Guarantee.LocalRead.Order && point.Guarantee.Recency.Kind != RecencyKind.Fresh;

    /// <summary>Checks that the state holds exactly the commands up to its index.</summary>
    private void CheckPlace(SimulatedReplica replica, in ReadResult point, int count)
    {
        IReadOnlyList<(ulong Index, ulong Value)> entries = replica.Machine.Entries;
        bool isWhole = count >= entries.Count || entries[count].Index > point.Index;
        bool isNoMore = count == 0 || (count <= entries.Count && entries[count - 1].Index <= point.Index);
        world.Check(
            Monitor.SessionRead,
            isWhole && isNoMore,
            $"replica {replica.Id} counted {count} at index {point.Index}, which is another number");
    }

    /// <summary>Checks that the state includes everything applied anywhere before its reported time.</summary>
    private void CheckAge(SimulatedReplica replica, long atNs, long ageNs, int count)
    {
        world.Check(
            Monitor.Staleness,
            count >= _history.Count || _history[count].AppliedNs >= atNs - ageNs,
            $"replica {replica.Id} says {ageNs} ns, but lacks what was applied before that");
    }

    /// <summary>Checks that a lease ends before the next leader's begins.</summary>
    private void CheckLeases(SimulatedReplica leader)
    {
        foreach (SimulatedReplica other in world.Replicas)
        {
            bool isEarlier = other != leader && other.IsLeader && !other.IsGivenUp
                && other.Core.Term < leader.Core.Term;
            world.Check(
                Monitor.LeaseExclusive,
                !isEarlier || !other.Runtime.Context.HoldsLease(other.Clock.Local(world.Now)),
                $"replica {other.Id} holds a lease of term {(isEarlier ? other.Core.Term : 0)}, replica "
                    + $"{leader.Id} has committed in term {leader.Core.Term}");
        }
    }
}
