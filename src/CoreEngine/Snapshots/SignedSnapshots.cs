using System;
using System.Linq;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine.Snapshots;

/// <summary>Stores the checkpoint ledger of a group with keys in its snapshots.</summary>
internal sealed class SignedSnapshots(CheckpointLedger ledger, SnapshotAgreement? agreement)
{
    private HistoryLeaf? _captured;

    /// <summary>Null for Raft, whose replicas take snapshots independently.</summary>
    internal SnapshotAgreement? Agreement => agreement;

    /// <summary>The unfinished leaf at the newest snapshot. Proofs of later entries need it after a trim.</summary>
    internal HistoryLeaf? Tail { get; private set; }

    internal uint[] Signers => [.. ledger.Signers.Ring.Members.Select(static member => member.Replica)];

    internal bool IsBusy => agreement?.IsPending == true;

    internal ReadOnlyMemory<byte> Capture()
    {
        _captured = CopyTail();
        return ledger.Capture();
    }

    /// <summary>The snapshot that was captured last is durable.</summary>
    internal void Published() => Tail = _captured;

    internal bool TryRestore(ReadOnlySpan<byte> section, ulong index)
    {
        bool isValid = ledger.TryRestore(section, index);
        Tail = CopyTail();
        agreement?.Point = 0;
        return isValid;
    }

    private HistoryLeaf? CopyTail() => ledger.History is { } history ? HistoryLeaf.Read(history.Tail.Bytes) : null;
}
