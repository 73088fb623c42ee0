namespace CoreEngine.Model.Certificates;

/// <summary>Evidence that the log may be deleted up to <see cref="Index"/>, because a durable local snapshot covers
/// it.</summary>
/// <remarks>Trimming may pass <see cref="Needed"/> if a member lags too far. That member then needs the
/// snapshot.</remarks>
/// <param name="Index">The new trim index. At most <see cref="SnapshotIndex"/>.</param>
/// <param name="SnapshotIndex">Last index that the snapshot covers.</param>
/// <param name="SnapshotTerm">The term of that entry.</param>
/// <param name="SnapshotDigest">The state machine's digest at that index.</param>
/// <param name="Needed">The last index that every member is known to have, or 0 if unknown.</param>
/// <param name="Commit">Proves that the snapshot holds committed entries only; covers
/// <see cref="SnapshotIndex"/>.</param>
public readonly record struct TrimCertificate(
    ulong Index,
    ulong SnapshotIndex,
    ulong SnapshotTerm,
    ulong SnapshotDigest,
    ulong Needed,
    CommitCertificate Commit)
{
    /// <summary>Whether the fields are set and consistent.</summary>
    public bool IsValid => Commit.IsValid
        && Index != 0
        && Index <= SnapshotIndex
        && SnapshotIndex <= Commit.Index
        && SnapshotTerm != 0
        && SnapshotTerm <= Commit.Term;

    /// <summary>The commit certificate, limited to the snapshot's index.</summary>
    internal CommitCertificate CommitAtSnapshot => Commit with { Index = SnapshotIndex };
}
