using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Simulation.Exploration;

/// <summary>A replica's disk: its durable state and its pending writes, which complete in order or are lost.</summary>
internal sealed class DiskState
{
    private const int LogBytes = 64 * 1024;

    private readonly List<byte[]> _records = [];
    private readonly List<PendingWrite> _pending = [];

    internal ulong Term { get; private set; }

    internal uint Vote { get; private set; }

    internal ulong Commit { get; private set; }

    /// <summary>The index and term of the last trimmed entry.</summary>
    internal ulong BaseIndex { get; private set; }

    internal ulong BaseTerm { get; private set; }

    /// <summary>Last durable entry.</summary>
    internal ulong LastIndex => BaseIndex + (ulong)_records.Count;

    /// <summary>The newest durable snapshot; null before the first.</summary>
    internal SnapshotImage? Snapshot { get; private set; }

    /// <summary>Durable entries, from the base on.</summary>
    internal IReadOnlyList<byte[]> Records => _records;

    /// <summary>Not durable yet, oldest first.</summary>
    internal IReadOnlyList<PendingWrite> Pending => _pending;

    /// <summary>Queues a write. Its entries are copied, because the log may change before it completes.</summary>
    internal void Stage(in PersistItem item, LogSuffix log)
    {
        var records = new List<byte[]>();
        if (item.Kind == PersistKind.Entries)
        {
            for (ulong i = item.First; i <= item.Last; i++)
            {
                records.Add(log.Record(i).ToArray());
            }
        }

        _pending.Add(new PendingWrite(item, records));
    }

    /// <summary>The oldest write completes.</summary>
    /// <returns>Its ticket.</returns>
    internal ulong Complete()
    {
        PendingWrite write = _pending[0];
        _pending.RemoveAt(0);
        PersistItem item = write.Item;
        switch (item.Kind)
        {
            case PersistKind.HardState:
                (Term, Vote, Commit) = (item.Term, item.Vote, item.Commit);
                break;
            case PersistKind.Truncate:
                Invariant.Holds(item.Last >= BaseIndex);
                int kept = (int)(item.Last - BaseIndex);
                _records.RemoveRange(kept, int.Max(0, _records.Count - kept));
                break;
            case PersistKind.Snapshot:
                _records.Clear();
                (BaseIndex, BaseTerm) = (item.Last, item.Term);
                break;
            case PersistKind.Trim:
                TrimTo(item.Last, item.Term);
                break;
            case PersistKind.StateLoss:
                // Only a faulty core loses acknowledged entries here, and the properties report that.
                break;
            default:
                Invariant.Holds(item.Kind == PersistKind.Entries);
                Invariant.Holds(write.Records.Count == 0 || LastIndex == item.First - 1);
                _records.AddRange(write.Records);
                break;
        }

        return item.Ticket;
    }

    /// <summary>The state that survives a crash.</summary>
    /// <param name="forgetsVote">Injects a fault: see <see cref="ExplorerBounds.ForgetsVotes"/>.</param>
    internal DiskState AfterCrash(bool forgetsVote = false)
    {
        var disk = new DiskState
        {
            Term = Term,
            Vote = forgetsVote ? 0 : Vote,
            Commit = Commit,
            BaseIndex = BaseIndex,
            BaseTerm = BaseTerm,
            Snapshot = Snapshot,
        };
        disk._records.AddRange(_records);
        return disk;
    }

    /// <summary>Makes a snapshot durable and visible to recovery.</summary>
    internal void Publish(SnapshotImage image) => Snapshot = image;

    /// <summary>The entries up to a trimmed index.</summary>
    internal ReadOnlySpan<LogItem> Trimmed(ulong index)
    {
        Invariant.Holds(index <= (Snapshot?.Index ?? 0));
        return Snapshot is null ? default : Snapshot.Items.AsSpan(0, (int)index);
    }

    /// <summary>A core's initial state, built from the log and snapshot by the engine's own recovery.</summary>
    internal RaftRecovery Recover(uint group)
    {
        var found = new RecoveredGroup(group, LogBytes, LogBytes) { Snapshot = Snapshot?.ToFile() };
        if (BaseIndex > 0)
        {
            found.RecordTrim(BaseIndex, BaseTerm);
        }

        foreach (byte[] record in _records)
        {
            Invariant.Holds(RecordHeader.TryRead(record, out RecordHeader header, out ReadOnlySpan<byte> whole));
            Invariant.Holds(found.Suffix.AppendRecord(header, whole));
            found.Suffix.ReleaseThrough(header.Index);
        }

        found.SetHardState(Term, Vote, Commit);
        SnapshotJoin.Join(found);
        Invariant.Holds(found.Error is null);
        if (found.NeedsSnapshotMarker)
        {
            // Opening the group records the new log base before anything else is written.
            _records.Clear();
            (BaseIndex, BaseTerm) = (found.Suffix.BaseIndex, found.Suffix.TermAt(found.Suffix.BaseIndex));
        }

        TrimTo(found.Suffix.BaseIndex, found.Suffix.TermAt(found.Suffix.BaseIndex));
        (Term, Vote) = (found.Term, found.Vote);
        return new RaftRecovery(found.Term, found.Vote, found.Commit, found.Suffix) { Base = found.Base };
    }

    private void TrimTo(ulong index, ulong term)
    {
        if (index > BaseIndex)
        {
            Invariant.Holds(index <= LastIndex);
            _records.RemoveRange(0, (int)(index - BaseIndex));
            (BaseIndex, BaseTerm) = (index, term);
        }
    }
}

/// <summary>A pending disk write.</summary>
/// <param name="Item">The write request.</param>
/// <param name="Records">The entries, when it writes some.</param>
internal sealed record PendingWrite(PersistItem Item, List<byte[]> Records);
