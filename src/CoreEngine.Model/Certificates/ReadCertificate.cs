namespace CoreEngine.Model.Certificates;

/// <summary>How the freshness of a read was established.</summary>
public enum ReadProof : byte
{
    /// <summary>The state is committed, but its age is unknown.</summary>
    None = 0,

    /// <summary>
    /// A quorum confirmed the leader's authority after the read arrived (ReadIndex; Raft thesis 6.4).
    /// </summary>
    QuorumBarrier = 1,

    /// <summary>An entry of the leader's own term was committed so recently that no successor may have committed
    /// anything yet (LeaseGuard, arXiv 2512.15659). Holds while clocks keep the group's
    /// <see cref="ClockBound"/>.</summary>
    Lease = 2,

    /// <summary>A quorum barrier that began <see cref="ReadCertificate.AgeNs"/> ago: everything committed before then
    /// is reflected.</summary>
    ClosedTimestamp = 3,

    /// <summary>The state includes the position in the caller's token.</summary>
    SessionToken = 4,

    /// <summary>The state is exactly that at the requested index.</summary>
    History = 5,
}

/// <summary>Evidence of the log position that a read reflects.</summary>
/// <remarks>
/// <see cref="ReadProof.QuorumBarrier"/> and <see cref="ReadProof.ClosedTimestamp"/>: the voters confirmed the round.
/// The others: the voters held everything up to the index durably, so that it is committed.
/// </remarks>
/// <param name="Contract">Fingerprint of the contract.</param>
/// <param name="Group">The group.</param>
/// <param name="ConfigEpoch">Configuration whose voters confirmed.</param>
/// <param name="Term">The term of the confirmation.</param>
/// <param name="Index">The read reflects everything up to here.</param>
/// <param name="Round">The confirmation round; rounds never count backwards within a term. 0 without one, as
/// when a follower's request has itself confirmed the leader.</param>
/// <param name="Voters">Bit i is set if the member at index i confirmed.</param>
/// <param name="Proof">How the frontier is known.</param>
/// <param name="AgeNs">The maximum staleness in nanoseconds for a closed timestamp; otherwise 0.</param>
/// <param name="Stamp">The timestamp of the entry at the index, or 0 if unknown. Later entries have higher
/// ones.</param>
public readonly record struct ReadCertificate(
    ulong Contract,
    uint Group,
    ulong ConfigEpoch,
    ulong Term,
    ulong Index,
    ulong Round,
    ulong Voters,
    ReadProof Proof,
    long AgeNs = 0,
    ulong Stamp = 0)
{
    /// <summary>False for <c>default</c>, and for a read without proof.</summary>
    public bool IsValid => Proof != ReadProof.None && Voters != 0 && Term != 0 && Contract != 0;
}
