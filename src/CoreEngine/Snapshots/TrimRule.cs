using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Snapshots;

/// <summary>Decides how far the log can be trimmed after a durable snapshot.</summary>
internal static class TrimRule
{
    /// <summary>
    /// Trims no further than the snapshot or the slowest member's log. A lagging member pins at most KeptLogBytes and
    /// then needs the snapshot (Raft S42). During a transfer, the entries after the snapshot being sent are kept, up to
    /// a snapshot's or a segment's size, whichever is larger. Otherwise the member would never catch up if snapshots
    /// were taken faster than they are sent.
    /// </summary>
    /// <returns>Default if nothing can be trimmed.</returns>
    internal static TrimCertificate Certify(
        ShardContext shard,
        GroupContext group,
        ISnapshotTransfer transfer,
        LogRetention? retention,
        in SnapshotManifest manifest)
    {
        // Proofs are built from the log, so a group with keys keeps it even if no member lags.
        ulong needed = group.Options.Keys is null ? transfer.SlowestNeed : 0;
        long keptBytes = group.Options.Snapshots.KeptLogBytes;
        ulong kept = keptBytes == 0
            ? manifest.Index
            : shard.Log.Index.IndexBefore(group.Id, manifest.Index, (ulong)keptBytes);
        long transferBytes = long.Max(manifest.FileBytes, shard.Options.SegmentBytes);
        ulong sent = ulong.Max(
            transfer.OldestSent, shard.Log.Index.IndexBefore(group.Id, manifest.Index, (ulong)transferBytes));
        ulong index = ulong.Min(ulong.Min(manifest.Index, sent), ulong.Max(needed, kept));
        index = ulong.Min(index, retention?.Expired ?? index);
        return index == 0 ? default : manifest.Certificate with { Index = index, Needed = needed };
    }

    /// <summary>Trims the entries that the newest snapshot covers once no retention or transfer needs them.</summary>
    /// <param name="isHeld">A transfer limited the last trim. Cleared when all transfers have ended.</param>
    internal static void TrimReleased(
        ShardContext shard, GroupContext group, ISnapshotTransfer transfer, LogRetention? retention, ref bool isHeld)
    {
        bool isReleased = isHeld && transfer.OldestSent == ulong.MaxValue;
        isHeld &= !isReleased;
        if ((retention?.TakeAdvance() == true || isReleased) && shard.Snapshots.Newest(group.Id) is { } newest)
        {
            TrimThrough(shard, group, Certify(shard, group, transfer, retention, newest.Manifest).Index);
        }
    }

    /// <summary>Trims up to an index, or as far as the newest snapshot allows, whatever other members need.</summary>
    internal static void TrimThrough(ShardContext shard, GroupContext group, ulong index)
    {
        SnapshotManifest manifest = shard.Snapshots.Newest(group.Id)?.Manifest ?? default;
        index = ulong.Min(index, manifest.Index);
        bool isApplied = manifest.Index <= ulong.Min(group.Frontiers.Applied, group.Frontiers.Durable);
        if (isApplied && index > group.Frontiers.Trimmed)
        {
            group.Core.Trim(manifest.Certificate with { Index = index }, group.Outputs);
            shard.TurnAgain = true;
        }
    }
}
