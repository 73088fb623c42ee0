namespace CoreEngine.Model;

/// <summary>The five log indexes that describe a replica's progress.</summary>
public enum Frontier : byte
{
    /// <summary>The last index in the local log, whether durable or not.</summary>
    Appended,

    /// <summary>The last index on the local disk.</summary>
    Durable,

    /// <summary>The last index applied to the local state machine.</summary>
    Applied,

    /// <summary>The last index that this replica knows to be committed.</summary>
    Committed,

    /// <summary>The last index that may have been deleted after a snapshot.</summary>
    Trimmed,
}

/// <summary>The values of all five frontiers at one instant.</summary>
/// <param name="Appended">The last index in the local log.</param>
/// <param name="Durable">The last index on the local disk.</param>
/// <param name="Applied">The last index applied to the state machine.</param>
/// <param name="Committed">The last index known to be committed.</param>
/// <param name="Trimmed">The last index that may have been deleted.</param>
public readonly record struct FrontierValues(
    ulong Appended, ulong Durable, ulong Applied, ulong Committed, ulong Trimmed);

/// <summary>Reports that the log has been appended up to <see cref="Index"/>.</summary>
internal readonly record struct AppendTicket(ulong Index);

/// <summary>Reports that the log has been fsynced up to <see cref="Index"/>.</summary>
internal readonly record struct SyncCompletion(ulong Index);

/// <summary>Reports that the state machine has applied all entries up to <see cref="Index"/>.</summary>
internal readonly record struct ApplyResult(ulong Index);

/// <summary>A replica's five frontiers, whose invariants are asserted on every change.</summary>
/// <remarks>
/// Committed and Trimmed advance only with a certificate, and the others only with a typed completion. Not thread-safe:
/// the shard's thread owns it.
/// </remarks>
internal sealed class Frontiers
{
    /// <summary>The current values.</summary>
    public FrontierValues Values { get; private set; }

    /// <summary>The last index in the log. Decreases only if uncommitted entries are discarded.</summary>
    public ulong Appended => Values.Appended;

    /// <summary>The last fsynced index. At most <see cref="Appended"/>, and decreases only with it.</summary>
    public ulong Durable => Values.Durable;

    /// <summary>The last index applied. At most <see cref="Committed"/>; never decreases.</summary>
    public ulong Applied => Values.Applied;

    /// <summary>
    /// The last index known to be committed. At most <see cref="Appended"/>; never decreases. May exceed
    /// <see cref="Durable"/>, because a quorum need not include this replica.
    /// </summary>
    public ulong Committed => Values.Committed;

    /// <summary>The last index that may be deleted. At most <see cref="Committed"/>; never decreases.</summary>
    public ulong Trimmed => Values.Trimmed;

    /// <summary>
    /// The certificate for <see cref="Committed"/>, or default. Later ones must have its contract and group.
    /// </summary>
    public Certificates.CommitCertificate Proof { get; private set; }

    /// <summary>Sets the appended and durable indexes to the end of the recovered log.</summary>
    public void Recover(SyncCompletion recovered)
    {
        Invariant.Holds(Values == default);
        Values = new FrontierValues(recovered.Index, recovered.Index, 0, 0, 0);
        AssertLattice();
    }

    /// <summary>Sets the frontiers from a recovered log and snapshot. The snapshot's index is committed.</summary>
    /// <param name="recovered">The end of the log, which must not be before the snapshot.</param>
    /// <param name="base">The certificate for the snapshot and the start of the log.</param>
    public void Recover(SyncCompletion recovered, in Certificates.TrimCertificate @base)
    {
        Invariant.Holds(@base.IsValid);
        Invariant.Holds(recovered.Index >= @base.SnapshotIndex);
        Recover(recovered);
        Values = Values with { Committed = @base.SnapshotIndex, Trimmed = @base.Index };
        Proof = @base.CommitAtSnapshot;
        AssertLattice();
    }

    /// <summary>Advances the trimmed index.</summary>
    /// <param name="proof">A valid certificate of this contract and group, for a durable and applied index.</param>
    public void Trim(in Certificates.TrimCertificate proof)
    {
        Invariant.Holds(proof.IsValid);
        AssertSameHistory(proof.Commit);
        Invariant.Holds(proof.SnapshotIndex <= Values.Durable);
        Invariant.Holds(proof.SnapshotIndex <= Values.Applied);
        Invariant.Holds(proof.Index >= Values.Trimmed);
        Values = Values with { Trimmed = proof.Index };
        AssertLattice();
    }

    /// <summary>Moves all five frontiers to a received snapshot, which replaces the log.</summary>
    /// <param name="proof">The certificate of a durable, restored snapshot beyond the commit index.</param>
    public void Install(in Certificates.TrimCertificate proof)
    {
        Invariant.Holds(proof.IsValid);
        AssertSameHistory(proof.Commit);
        ulong index = proof.SnapshotIndex;
        Invariant.Holds(proof.Index == index);
        Invariant.Holds(index > Values.Committed);
        Values = new FrontierValues(index, index, index, index, index);
        Proof = proof.CommitAtSnapshot;
        AssertLattice();
    }

    /// <summary>Advances the appended index.</summary>
    public void Append(AppendTicket ticket)
    {
        Invariant.Holds(ticket.Index >= Values.Appended);
        Values = Values with { Appended = ticket.Index };
        AssertLattice();
    }

    /// <summary>Advances the durable index. An older completion has no effect.</summary>
    /// <remarks>The caller must drop completions of truncated entries, whose indexes may have been reused.</remarks>
    public void Persist(SyncCompletion completion)
    {
        Invariant.Holds(completion.Index <= Values.Appended);
        if (completion.Index > Values.Durable)
        {
            Values = Values with { Durable = completion.Index };
        }

        AssertLattice();
    }

    /// <summary>Advances the applied index.</summary>
    public void Apply(ApplyResult result)
    {
        Invariant.Holds(result.Index >= Values.Applied);
        Invariant.Holds(result.Index <= Values.Committed);
        Values = Values with { Applied = result.Index };
        AssertLattice();
    }

    /// <summary>Advances the commit index.</summary>
    /// <param name="proof">A valid certificate of this contract and group, for an index in the local log.</param>
    public void Commit(in Certificates.CommitCertificate proof)
    {
        Invariant.Holds(proof.IsValid);
        AssertSameHistory(proof);
        Invariant.Holds(proof.Index >= Values.Committed);
        Invariant.Holds(proof.Index <= Values.Appended);
        Values = Values with { Committed = proof.Index };
        Proof = proof;
        AssertLattice();
    }

    /// <summary>Discards the uncommitted entries after <paramref name="index"/>.</summary>
    public void Truncate(ulong index)
    {
        Invariant.Holds(index >= Values.Committed);
        Invariant.Holds(index <= Values.Appended);
        Values = Values with { Appended = index, Durable = ulong.Min(Values.Durable, index) };
        AssertLattice();
    }

    private void AssertSameHistory(in Certificates.CommitCertificate proof)
    {
        if (Proof.IsValid)
        {
            Invariant.Holds(proof.Contract == Proof.Contract);
            Invariant.Holds(proof.Group == Proof.Group);
        }
    }

    private void AssertLattice()
    {
        Invariant.Holds(Values.Trimmed <= Values.Committed);
        Invariant.Holds(Values.Durable <= Values.Appended);
        Invariant.Holds(Values.Applied <= Values.Appended);
        Invariant.Holds(Values.Applied <= Values.Committed);
    }
}
