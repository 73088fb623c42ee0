using System;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Recovery;

/// <summary>Resets a local group whose state can be fetched from peers, discarding its log and snapshots.</summary>
/// <remarks>
/// The reset appends markers and never edits the log in place. Term and vote are kept, so everything later has a newer
/// term, and an old snapshot file that survives a crash is recognized by its term. The markers also supersede the old
/// ones, which would otherwise be carried forward.
/// </remarks>
internal static class FreshStart
{
    /// <summary>Stages the markers and clears the recovered state.</summary>
    /// <returns>False, with nothing discarded, if the log has no space now.</returns>
    internal static bool TryStage(ShardContext shard, RecoveredGroup recovered, uint group, GroupDescriptor wanted)
    {
        // Peers may have what the old log held. That is recorded first, so that no later start takes it for new.
        bool hadLog = !recovered.IsUntouched || recovered.Error is not null || recovered.PossibleLoss != default;
        if (hadLog && recovered.Descriptor is not { WasDiscarded: true })
        {
            GroupDescriptor marked = (recovered.Descriptor ?? wanted) with { WasDiscarded = true };
            if (!shard.Log.TryAppend(marked.ToRecord(group)))
            {
                return false;
            }

            recovered.Descriptor = marked;
        }

        SnapshotFile? snapshot = shard.Snapshots.Newest(group);
        ulong term = ulong.Max(recovered.Term, recovered.Suffix.LastTerm);
        term = ulong.Max(term, snapshot?.Manifest.Term ?? 0);
        Span<byte> marks = stackalloc byte[3 * RecordHeader.Bytes];
        Span<byte> trim = marks.Slice(RecordHeader.Bytes, RecordHeader.Bytes);
        RecordHeader.Seal(marks[..RecordHeader.Bytes], 0, RecordType.Snapshot, 0, group, 0, term);
        RecordHeader.Seal(trim, 0, RecordType.Trim, 0, group, 0, 0);
        RecordHeader.Seal(marks[(2 * RecordHeader.Bytes)..], 0, RecordType.Doubt, 0, group, 0, 0);
        if (!shard.Log.TryAppend(marks))
        {
            return false;
        }

        shard.Snapshots.DeleteNewest(group);
        recovered.Reset(term);
        shard.Log.RequestTrim();
        return true;
    }
}
