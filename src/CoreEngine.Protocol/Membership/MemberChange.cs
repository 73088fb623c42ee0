using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>A requested membership change.</summary>
internal sealed record MemberChange
{
    internal const int NoGrid = -1;

    /// <summary>The change is refused unless this is the current epoch (Raft S34). 0 accepts any.</summary>
    internal ulong ExpectedEpoch { get; init; }

    /// <summary>
    /// The members to add or update. Outgoing roles are ignored. An empty address or zero incarnation keeps an existing
    /// member's value.
    /// </summary>
    internal ConfigurationMember[] Set { get; init; } = [];

    internal uint[] Remove { get; init; } = [];

    /// <summary>The new election quorum weight; null keeps it, and 0 means a majority.</summary>
    internal uint? ElectionSize { get; init; }

    /// <summary>The new commit quorum weight; null keeps it, and 0 means a majority.</summary>
    internal uint? CommitSize { get; init; }

    /// <summary>The number of zones that a grid may lose; null keeps the rule, and <see cref="NoGrid"/> ends it.
    /// </summary>
    internal int? GridFailures { get; init; }

    /// <summary>The removed replica is added again next, so a grid may lack its zone until then. Not forwarded.
    /// </summary>
    internal bool IsReplacement { get; init; }

    /// <summary>Keeps the joint configuration until a change with <see cref="IsLeave"/> ends it.</summary>
    internal bool IsExplicit { get; init; }

    /// <summary>Ends an explicit joint configuration. The member and quorum fields are then ignored.</summary>
    internal bool IsLeave { get; init; }

    /// <summary>
    /// Allows new voters that are not caught-up learners. The group may stall until they have the log.
    /// </summary>
    internal bool MayLag { get; init; }

    internal int? GridFailuresAfter(Configuration before) =>
        GridFailures == NoGrid ? null : GridFailures ?? before.GridFailures;
}

/// <summary>The epoch and term of the appended configuration, or zeros and a refusal.</summary>
internal readonly record struct ChangeResult(ulong Epoch, ulong Term, Refusal Refusal);
