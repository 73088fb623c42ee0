namespace CoreEngine.Model.Certificates;

/// <summary>Evidence that the log is committed up to <see cref="Index"/>: a quorum stored it durably in the leader's
/// own term.</summary>
/// <remarks>The certificate is not signed, so third parties cannot verify it.</remarks>
/// <param name="Contract">Fingerprint of the contract under which the quorum was counted.</param>
/// <param name="Group">The group.</param>
/// <param name="ConfigEpoch">Configuration whose voters were counted.</param>
/// <param name="Term">The leader's term.</param>
/// <param name="Index">The commit index.</param>
/// <param name="Voters">Bit i is set if the member at index i had the entry on disk.</param>
/// <param name="Stamp">The hybrid logical clock timestamp of the entry.</param>
public readonly record struct CommitCertificate(
    ulong Contract, uint Group, ulong ConfigEpoch, ulong Term, ulong Index, ulong Voters, ulong Stamp)
{
    /// <summary>Whether the voters, term and contract are set. False for <c>default</c>.</summary>
    public bool IsValid => Voters != 0 && Term != 0 && Contract != 0;

    /// <summary><see cref="Durability.QuorumDurable"/> for a valid certificate; otherwise null.</summary>
    public Durability? Level => IsValid ? Durability.QuorumDurable : null;
}
