using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Snapshots;

/// <summary>Decides how far the log can be trimmed after a durable snapshot.</summary>
internal static class TrimRule
{
    /// <summary>
    /// Trims no further than the snapshot or the slowest member's log. A lagging member pins at most KeptLogBytes, or
    /// at a Raft leader a large snapshot's size, and then needs the snapshot (Raft S42). During a transfer, the entries
    /// after the snapshot being sent are kept, up to a snapshot's or a segment's size, whichever is larger. Otherwise
    /// the member would never catch up if snapshots were taken faster than they are sent.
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
        bool knowsNeeds = !group.Options.Protocol.CertifiesSnapshots && group.Core.Status.Leader == shard.Replica;
        if (knowsNeeds && keptBytes != 0 && manifest.FileBytes > SnapshotSchedule.SmallStateBytes)
        {
            ulong cheaper = shard.Log.Index.IndexBefore(group.Id, manifest.Index, (ulong)manifest.FileBytes);
            kept = ulong.Min(kept, ulong.Max(transfer.SlowestNeed, cheaper));
        }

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

    /// <summary>
    /// Trims applied entries that are unreadable, and that no reachable peer can supply. Until then this replica could
    /// neither apply nor acknowledge later entries.
    /// </summary>
    /// <returns>False if a snapshot must cover them first.</returns>
    internal static bool TryTrimLost(ShardContext shard, GroupContext group)
    {
        if (group.Suffix.Holes.Count == 0 || !group.Core.Status.Repair.IsUnavailable)
        {
            return true;
        }

        ulong applied = group.Frontiers.Applied;
        ulong last = group.Suffix.Holes.Wanted(applied).Last;
        if (last > applied)
        {
            return true;
        }

        SnapshotFile? newest = shard.Snapshots.Newest(group.Id);
        if (newest is null || newest.Manifest.Index < last)
        {
            return false;
        }

        group.Core.Trim(newest.Manifest.Certificate with { Index = last }, group.Outputs);
        return true;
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
