using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.HotStuff;

/// <summary>What replay has found of a HotStuff group, and the point from which the group resumes.</summary>
/// <remarks>The log is truncated to the last whole block before any corruption. Peers supply the rest again.</remarks>
internal sealed class RecoveredLedger
{
    private readonly ByteBuffer _latest = new();

    /// <summary>The last marker before each corrupt range.</summary>
    private readonly List<byte[]> _earlier = [];
    private ulong? _truncatedTo;

    internal VoteStore Votes { get; } = new();

    internal EvidenceStore Evidence { get; } = new();

    internal static RecoveredLedger Of(RecoveredGroup group) =>
        (RecoveredLedger)(group.ProtocolState ??= new RecoveredLedger());

    /// <param name="isCopy">A repaired or relocated entry, which may be older than the latest marker.</param>
    internal void OnMarker(ReadOnlySpan<byte> record, bool isCopy)
    {
        if (!isCopy || _latest.Length == 0 || RecordHeader.IndexOf(record) > RecordHeader.IndexOf(_latest.Written))
        {
            _latest.Clear();
            _latest.Raw(record);
        }
    }

    internal void KeepLatestMarker()
    {
        if (_latest.Length > 0)
        {
            _earlier.Add(_latest.Written.ToArray());
            _latest.Clear();
        }
    }

    /// <summary>Truncates the log to the newest usable marker, snapshot or the beginning, and commits it.</summary>
    /// <returns>The state there, or null if it is malformed.</returns>
    internal LedgerState? Resume(RecoveredGroup group, KeyRing genesis, Frontiers frontiers)
    {
        LogSuffix log = group.Suffix;
        byte[]? record = TakeUsableMarker(log, group.Base.SnapshotIndex);
        ulong last = record is null ? group.Base.SnapshotIndex : RecordHeader.IndexOf(record);
        BlockMarker marker = default;
        LedgerState? state = last == 0 ? LedgerState.Initial(genesis)
            : record is null ? StateOf(group.Snapshot!, genesis)
            : BlockMarker.TryRead(record, out marker) ? LedgerState.Read(genesis, marker.State)
            : null;
        if (state is null)
        {
            return null;
        }

        _truncatedTo = last < log.LastIndex ? last : null;
        log.TruncateTo(last);
        log.Configurations.SetBase(state.Roster.ToConfiguration(state.EpochIndex));
        if (group.Base.IsValid)
        {
            frontiers.Recover(new SyncCompletion(last), group.Base);
        }
        else
        {
            frontiers.Recover(new SyncCompletion(last));
        }

        if (record is not null)
        {
            frontiers.Commit(new CommitCertificate(
                Contract.HotStuff.Fingerprint(), (uint)genesis.Scope.Group, state.EpochIndex, log.LastTerm, last,
                marker.Signers, state.Stamp));
        }

        return state;
    }

    /// <summary>Queues the group's first writes after opening.</summary>
    internal void WriteRepairs(LogWrites writes, ulong epoch)
    {
        if (_truncatedTo is { } last)
        {
            writes.Mark(PersistKind.Truncate, last, 0);
        }

        // From now on the log has a safety record, so a missing one means that it was lost.
        if (Votes.Epoch == 0)
        {
            _ = Votes.SaveSafety(writes, epoch, default);
        }
    }

    private static LedgerState? StateOf(SnapshotFile file, KeyRing genesis) => RestorePoint.Of(file) is { } point
        ? LedgerState.Restored(genesis, point, file.Manifest)
        : LedgerState.Read(genesis, file.Configuration.Span);

    private byte[]? TakeUsableMarker(LogSuffix log, ulong snapshot)
    {
        KeepLatestMarker();
        ulong readable = ulong.Min(log.LastIndex, log.Holes.ReadableAfter(snapshot));
        return _earlier.Where(record => RecordHeader.IndexOf(record) is var at && at > snapshot && at <= readable)
            .MaxBy(static record => RecordHeader.IndexOf(record));
    }
}
