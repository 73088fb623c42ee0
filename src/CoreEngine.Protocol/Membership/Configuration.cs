using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>A group's members and quorum sizes (Raft thesis, 4; joint consensus: 4.3). Immutable.</summary>
/// <remarks>A member index is the member's position in ID order. The core's masks and arrays use it.</remarks>
internal sealed class Configuration
{
    internal const byte PriorityDefault = 100;

    /// <summary>The epoch of the first configuration, which has no entry. Index 1 always holds a no-op entry.</summary>
    internal const ulong FirstEpoch = 1;

    /// <summary>The empty configuration of a replica that does not know its group yet. It has no quorum.</summary>
    internal static readonly Configuration None = new(0, []);

    private readonly ConfigurationMember[] _members;
    private Configuration? _formed;

    /// <param name="epoch">Index of its entry; <see cref="FirstEpoch"/> for the first one.</param>
    /// <param name="members">Distinct replicas, in any order, at most <see cref="Limits.ReplicasMax"/>.</param>
    internal Configuration(ulong epoch, ReadOnlySpan<ConfigurationMember> members)
    {
        Invariant.Holds(members.Length <= Limits.ReplicasMax);
        Epoch = epoch;
        _members = members.ToArray();
        Array.Sort(_members, static (left, right) => left.Replica.CompareTo(right.Replica));
        for (int i = 0; i < _members.Length; i++)
        {
            Invariant.Holds(_members[i].Replica != 0);
            Invariant.Holds(i == 0 || _members[i - 1].Replica != _members[i].Replica);
            IsJoint |= _members[i].IsOutgoingVoter;
        }
    }

    /// <summary>Identifies the configuration by the index of its entry.</summary>
    internal ulong Epoch { get; }

    /// <summary>All members in ID order: incoming, outgoing and learners.</summary>
    internal ReadOnlySpan<ConfigurationMember> Members => _members;

    /// <summary>Whether decisions need a quorum of both the incoming and the outgoing voters.</summary>
    internal bool IsJoint { get; }

    /// <summary>Whether the leader leaves this joint configuration as soon as it is committed.</summary>
    internal bool IsAutomatic { get; init; }

    /// <summary>The group's feature level, which every member supports (Raft S57).</summary>
    internal int Level { get; init; } = FeatureLevels.Newest;

    /// <summary>The weight needed to win an election; 0 for a majority.</summary>
    internal uint ElectionSize { get; init; }

    /// <summary>The weight needed to commit an entry or confirm a read; 0 for a majority.</summary>
    internal uint CommitSize { get; init; }

    /// <summary>The number of zones that a grid may lose; null if quorums are counted by weight alone.</summary>
    internal int? GridFailures { get; init; }

    /// <summary>The epoch of the latest forced recovery, or 0. Later configurations inherit it.</summary>
    internal ulong ForcedEpoch { get; init; }

    internal uint OutgoingElectionSize { get; init; }

    internal uint OutgoingCommitSize { get; init; }

    internal int? OutgoingGridFailures { get; init; }

    /// <summary>Whether any member has a zone, in either half.</summary>
    internal bool HasZones => Array.Exists(_members, static row => (row.Zone ?? row.OutgoingZone) is not null);

    /// <summary>The first configuration of a group of equal voters.</summary>
    internal static Configuration OfVoters(ReadOnlySpan<uint> voters, int level = FeatureLevels.Newest)
    {
        var members = new ConfigurationMember[voters.Length];
        for (int i = 0; i < voters.Length; i++)
        {
            members[i] = new ConfigurationMember { Replica = voters[i] };
        }

        return new Configuration(FirstEpoch, members) { Level = level };
    }

    /// <summary>The incarnation under which a forced recovery at an epoch lists its survivor.</summary>
    internal static ulong SurvivorIncarnation(ulong incarnation, ulong epoch) =>
        unchecked(incarnation ^ (epoch * 0x9E3779B97F4A7C15UL)) | 1;

    /// <summary>Whether a replica is a member with the data directory of this incarnation.</summary>
    /// <remarks>The survivor of the forced recovery has two: its directory's and the derived one. Either can be the
    /// listed one, because a survivor that is added again uses the derived one until it learns of its removal.
    /// </remarks>
    internal bool Lists(uint replica, ulong incarnation)
    {
        if (Find(replica) is not { Incarnation: var listed })
        {
            return false;
        }

        if (listed == incarnation)
        {
            return true;
        }

        return ForcedEpoch != 0
            && (listed == SurvivorIncarnation(incarnation, ForcedEpoch)
                || incarnation == SurvivorIncarnation(listed, ForcedEpoch));
    }

    /// <summary>The replica's member index; -1 for a non-member.</summary>
    internal int IndexOf(uint replica)
    {
        for (int i = 0; i < _members.Length; i++)
        {
            if (_members[i].Replica == replica)
            {
                return i;
            }
        }

        return -1;
    }

    internal ConfigurationMember? Find(uint replica)
    {
        int member = IndexOf(replica);
        return member < 0 ? null : _members[member];
    }

    /// <summary>Completes a plan. The groups that share the plan usually share the result, which saves memory.
    /// </summary>
    internal Configuration FormedBy(ConfigurationMember[] members) =>
        _formed is { } last && last.Members.SequenceEqual(members) ? last
        : _formed = new(FirstEpoch, members) { Level = Level, ElectionSize = ElectionSize, CommitSize = CommitSize };

    /// <summary>Copies the configuration to another epoch, optionally raising its feature level.</summary>
    internal Configuration At(ulong epoch, int level = 0) => new(epoch, _members)
    {
        Level = int.Max(level, Level),
        IsAutomatic = IsAutomatic,
        ForcedEpoch = ForcedEpoch,
        ElectionSize = ElectionSize,
        CommitSize = CommitSize,
        GridFailures = GridFailures,
        OutgoingElectionSize = OutgoingElectionSize,
        OutgoingCommitSize = OutgoingCommitSize,
        OutgoingGridFailures = OutgoingGridFailures,
    };
}
