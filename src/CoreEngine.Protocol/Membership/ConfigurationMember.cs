using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>A replica's role in a configuration and, if that is joint, in its outgoing half.</summary>
internal sealed record ConfigurationMember
{
    /// <summary>The replica ID; not 0.</summary>
    internal required uint Replica { get; init; }

    /// <summary>
    /// Identifies the data directory whose votes count (Raft S31). 0 accepts any, for diskless cores.
    /// </summary>
    internal ulong Incarnation { get; init; }

    /// <summary>None if the member leaves when the joint configuration ends.</summary>
    internal MemberKind Kind { get; init; } = MemberKind.Voter;

    /// <summary>None unless the member votes in the outgoing half of a joint configuration.</summary>
    internal MemberKind OutgoingKind { get; init; }

    /// <summary>The weight of its vote; 0 for a non-voter.</summary>
    internal uint Weight { get; init; } = 1;

    internal uint OutgoingWeight { get; init; }

    /// <summary>Members with a higher priority campaign sooner.</summary>
    internal byte Priority { get; init; } = Configuration.PriorityDefault;

    /// <summary>The failure domain; 0: not declared.</summary>
    internal uint Domain { get; init; }

    /// <summary>The zone, such as eu-west/a, or null. In a change, null keeps the zone and empty removes it.</summary>
    internal string? Zone { get; init; }

    /// <summary>The zone in which it votes in the outgoing half, if that is a grid.</summary>
    internal string? OutgoingZone { get; init; }

    /// <summary>The replication endpoint as host:port; empty if the application connects the replicas itself.</summary>
    internal string Address { get; init; } = string.Empty;

    /// <summary>Whether this learner automatically becomes a voter of weight 1 once it has caught up.</summary>
    internal bool IsPromoted { get; init; }

    /// <summary>Its key in a HotStuff group. Not part of the encoded configuration.</summary>
    internal Model.Signing.MemberKey? Key { get; init; }

    /// <summary>Whether it votes in the incoming half.</summary>
    internal bool IsVoter => Kind is MemberKind.Voter or MemberKind.Witness;

    internal bool IsOutgoingVoter => OutgoingKind is MemberKind.Voter or MemberKind.Witness;

    /// <summary>Whether it holds data and votes in either half.</summary>
    internal bool MayLead => Kind == MemberKind.Voter
        || (OutgoingKind == MemberKind.Voter && Kind != MemberKind.Witness);

    /// <summary>A voter or learner, in either half of a joint configuration.</summary>
    internal bool HasData => MayLead || Kind == MemberKind.Learner;

    internal ConfigurationMember WithoutOutgoingRole() =>
        this with { OutgoingKind = MemberKind.None, OutgoingWeight = 0, OutgoingZone = null };
}
