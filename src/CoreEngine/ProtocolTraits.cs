namespace CoreEngine;

/// <summary>What a protocol declares about itself, so that no other folder asks which one a group has.</summary>
internal sealed class ProtocolTraits
{
    /// <summary>Members do not lie, so the engine may act on what one of them claims.</summary>
    internal required bool TrustsPeers { get; init; }

    /// <summary>The group agrees on a feature level, which allows newer kinds of entries.</summary>
    internal required bool HasFeatureLevels { get; init; }

    /// <summary>The members are those of the group's keys, and change by approval.</summary>
    internal required bool HasKeyedMembers { get; init; }

    /// <summary>A quorum signs each snapshot through the log. Otherwise a replica copies the leader's.</summary>
    internal required bool CertifiesSnapshots { get; init; }

    /// <summary>The driver paces its proposals, and keeps them until they commit, whoever leads.</summary>
    internal required bool KeepsProposals { get; init; }

    /// <summary>The rounds that commit a command. Each writes to the log.</summary>
    internal required int Rounds { get; init; }

    /// <summary>What to check when nothing commits; null if the core's progress names the cause.</summary>
    internal string? StallAdvice { get; init; }
}
