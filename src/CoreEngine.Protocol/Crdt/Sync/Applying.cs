namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Tracks which proposals the local log has applied and which were lost.</summary>
internal static class Applying
{
    internal static void OnMoved(SyncState sync)
    {
        VersionVector vector = sync.Document.Vector;
        if (!sync.Applied.Includes(vector))
        {
            sync.Applied.CopyFrom(vector);
            sync.Proposed.Join(vector);
            sync.Changes++;
            sync.LostAtNs = sync.NowNs + sync.Options.ApplyNs;
        }
    }

    /// <summary>Forgets proposals that were not applied in time, so that their events are pulled again.</summary>
    internal static void Watch(SyncState sync)
    {
        if (sync.Document.Vector.Includes(sync.Proposed))
        {
            sync.LostAtNs = long.MaxValue;
        }
        else if (sync.NowNs >= sync.LostAtNs)
        {
            sync.Proposed.CopyFrom(sync.Document.Vector);
            sync.LostAtNs = long.MaxValue;
        }

        sync.Wake(sync.LostAtNs);
    }
}
