using CoreEngine.IO.Snapshots;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Recovery;

/// <summary>Decides where a recovered group's log begins: it must continue from its snapshot without a gap.</summary>
internal static class SnapshotJoin
{
    internal static void Join(RecoveredGroup group)
    {
        LogSuffix suffix = group.Suffix;
        if (group.Snapshot is null)
        {
            if (suffix.BaseIndex > 0)
            {
                LostState.DiscardLog(group);
            }

            return;
        }

        SnapshotManifest manifest = group.Snapshot.Manifest;
        if (!ConfigurationSection.TryRead(group.Snapshot.Configuration.Span, out Configuration? configuration))
        {
            group.Error ??= $"the snapshot {group.Snapshot.Name} has a malformed configuration";
            return;
        }

        if (suffix.BaseIndex > manifest.Index)
        {
            // The log continues from a newer snapshot that is corrupt, and the entries in between are gone.
            group.Snapshot = null;
            LostState.DiscardLog(group);
            return;
        }

        // The snapshot became durable before the log could follow it, or it replaces another branch (Raft S38).
        bool isHeld = suffix.LastIndex >= manifest.Index
            && (suffix.BaseIndex == manifest.Index || suffix.TermAt(manifest.Index) == manifest.Term);
        if (!isHeld)
        {
            suffix.Reset(manifest.Index, manifest.Term);
            group.NeedsSnapshotMarker = true;
            group.CopiedAt = manifest.Index;
        }
        else
        {
            SetBase(group, manifest);
        }

        if (configuration is not null && configuration.Epoch >= suffix.Configurations.Base.Epoch)
        {
            suffix.Configurations.SetBase(configuration);
        }

        group.Base = manifest.Certificate with { Index = suffix.BaseIndex };
        if (group.Term < manifest.Term)
        {
            // The snapshot became durable before the hard state of its term, so no vote was sent in that term.
            group.Term = manifest.Term;
            group.Vote = 0;
        }
    }

    /// <summary>
    /// Starts the log at its recorded trim index. If no marker is left, the term before the first entry is unknown, so
    /// that entry becomes the base.
    /// </summary>
    private static void SetBase(RecoveredGroup group, in SnapshotManifest manifest)
    {
        LogSuffix suffix = group.Suffix;
        ulong first = suffix.BaseIndex;
        ulong index = group.Trimmed.Index >= first ? group.Trimmed.Index : first + 1;
        index = ulong.Min(ulong.Max(index, 1), manifest.Index);
        if (suffix.Holes.Touches(1, manifest.Index))
        {
            // The snapshot covers the corrupt entries, so the log begins after it.
            index = manifest.Index;
        }

        if (index > first)
        {
            suffix.TrimTo(index);
        }
        else
        {
            suffix.SetBaseTerm(index == manifest.Index ? manifest.Term : group.Trimmed.Term);
        }
    }
}
