using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.HotStuff;

/// <summary>Turns committed blocks into log entries. The log of a HotStuff group holds nothing uncommitted.</summary>
internal sealed class Ledger(GroupContext group, LogWrites writes, LedgerState state)
{
    /// <summary>Leaves enough of the log's cache free for the entries of the largest block.</summary>
    private const int UnwrittenBytesMax = 4 * 1024 * 1024;
    private const int CacheBytesMin = 20 * 1024 * 1024;

    /// <summary>Empty blocks may precede the first batch. Later, only a newcomer would take the group for new.
    /// </summary>
    private const ulong NewGroupEntriesMax = 64;

    private readonly ulong _contract = group.Contract.Fingerprint();
    private readonly ByteBuffer _encodedState = new();
    private readonly ByteBuffer _marker = new();
    private readonly ByteBuffer _appliedState = new();
    private ulong _appliedMarker;

    internal LedgerState State { get; private set; } = state;

    internal bool CanAppend => FreeBytes > 0;

    /// <summary>How many more bytes may wait for the disk.</summary>
    internal long FreeBytes => UnwrittenBytesMax - group.Suffix.BytesAfter(group.Frontiers.Durable);

    /// <returns>False if the block ends the epoch.</returns>
    internal bool Append(in CommittedBlock block, OwnBatches own)
    {
        LogSuffix log = group.Suffix;
        log.EnsureCapacity(CacheBytesMin);
        ulong first = log.LastIndex + 1;
        bool isFormatted = first <= NewGroupEntriesMax && State.TermOffset == 0 && block.Batches is [var head, ..]
            && CommandBatch.TryOpen(block.Encoded.Slice(head.Offset, head.Length), out var it) && it.AsksForHistory;
        ulong term = ulong.Max(log.LastTerm, State.TermOf(block.Term, block.TimestampNs, isFormatted));
        ulong stamp = new HybridClock(State.Stamp).Next(block.TimestampNs);
        Roster? next = null;
        foreach (BatchRange range in block.Batches)
        {
            ReadOnlySpan<byte> body = block.Encoded.Slice(range.Offset, range.Length);
            bool isValid = CommandBatch.TryOpen(body, out CommandBatch batch);
            Invariant.Holds(isValid);
            own.Committed(range, body, log.LastIndex + 1, term);
            stamp = AppendCommands(block.Encoded, batch, range.Origin, term, stamp);
            next ??= State.Approve(range.Origin, batch.Approval);
        }

        ulong last = log.LastIndex + 1;
        var proof = new CommitCertificate(_contract, group.Id, State.EpochIndex, term, last, block.Signers, stamp);
        State.Advance(block.State, stamp);
        if (next is not null)
        {
            State.BeginEpoch(next, last + 1, term);
            log.Configurations.SetBase(next.ToConfiguration(State.EpochIndex));
        }

        AppendMarker(block, term);
        writes.Entries(first, last);
        group.Frontiers.Append(new AppendTicket(last));
        group.Frontiers.Commit(proof);
        group.Outputs.Committed(proof);
        return next is null;
    }

    /// <summary>Remembers the state at the last applied entry, if it is a marker, for a snapshot there.</summary>
    internal void Applied(ReadOnlySpan<byte> records, ulong last)
    {
        records = last >= group.Suffix.FirstCached ? group.Suffix.Record(last) : records;
        while (RecordHeader.IndexOf(records) < last)
        {
            records = records[RecordHeader.SizeAt(records, out _)..];
        }

        if (BlockMarker.TryRead(records, out BlockMarker marker))
        {
            SetApplied(last, marker.State);
        }
    }

    internal bool TryGetAppliedState(ulong index, out ReadOnlyMemory<byte> section)
    {
        section = index == _appliedMarker ? _appliedState.Written.ToArray() : default;
        return !section.IsEmpty;
    }

    internal void Trim(in TrimCertificate proof)
    {
        group.Frontiers.Trim(proof);
        writes.Mark(PersistKind.Trim, proof.Index, group.Suffix.TermAt(proof.Index));
        group.Suffix.TrimTo(proof.Index);
    }

    /// <summary>Continues after a certified snapshot, which replaces the log if it is ahead of it.</summary>
    internal bool TryInstall(in TrimCertificate proof, ReadOnlySpan<byte> section)
    {
        if (RestorePoint.Read(section) is not null && proof.SnapshotIndex <= group.Frontiers.Committed)
        {
            group.Frontiers.Apply(new ApplyResult(proof.SnapshotIndex));
            return true;
        }

        if (LedgerState.Read(State.Ring, section) is not { } installed)
        {
            return false;
        }

        ulong index = proof.SnapshotIndex;
        SetApplied(index, section);
        if (index <= group.Frontiers.Committed)
        {
            group.Frontiers.Apply(new ApplyResult(index));
            return true;
        }

        State = installed;
        writes.ReleaseEntries();
        group.Outputs.VoidLog();
        group.Suffix.Reset(index, proof.SnapshotTerm);
        group.Suffix.Configurations.SetBase(installed.Roster.ToConfiguration(installed.EpochIndex));
        group.Frontiers.Install(proof);
        writes.Mark(PersistKind.Snapshot, index, proof.SnapshotTerm);
        writes.Mark(PersistKind.Trim, index, proof.SnapshotTerm);
        return true;
    }

    /// <returns>The next unused timestamp.</returns>
    private ulong AppendCommands(ReadOnlySpan<byte> block, CommandBatch batch, uint signer, ulong term, ulong stamp)
    {
        LogSuffix log = group.Suffix;
        var origin = new EntryOrigin(signer, 0, 0);
        while (batch.TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload))
        {
            EntryFlags flags = kind == EntryFlags.None ? kind : kind | EntryFlags.Origin;
            bool isAppended = log.Append(term, stamp++, flags, origin, payload);
            Invariant.Holds(isAppended);
            writes.Share(block, payload);
        }

        return stamp;
    }

    private void AppendMarker(in CommittedBlock block, ulong term)
    {
        _encodedState.Clear();
        State.Write(_encodedState);
        _marker.Clear();
        BlockMarker.Write(_marker, block, _encodedState.Written);
        Invariant.Holds(_marker.Length <= Limits.EntryBytesMax);
        bool isAppended = group.Suffix.Append(term, State.Stamp, EntryFlags.NoOp, default, _marker.Written);
        Invariant.Holds(isAppended);
    }

    private void SetApplied(ulong index, ReadOnlySpan<byte> encoded)
    {
        _appliedMarker = index;
        _appliedState.Clear();
        _appliedState.Raw(encoded);
    }
}
