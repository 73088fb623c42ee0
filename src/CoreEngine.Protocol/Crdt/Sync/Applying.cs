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
        }
    }

    /// <summary>Forgets proposals that the log has refused or not applied in time, so that they are pulled again.
    /// </summary>
    /// <remarks>The timeout watches one actor after another, so that the writes of others cannot postpone it.</remarks>
    internal static void Watch(SyncState sync)
    {
        VersionVector vector = sync.Document.Vector;
        if (vector.Includes(sync.Proposed))
        {
            sync.LostAtNs = long.MaxValue;
            return;
        }

        (int actor, ulong applied) = sync.Watched;
        if (sync.LostAtNs == long.MaxValue || vector[actor] != applied)
        {
            do
            {
                actor = (actor + 1) % sync.Proposed.Length;
            }
            while (sync.Proposed[actor] <= vector[actor]);
            sync.Watched = (actor, vector[actor]);
            sync.LostAtNs = sync.NowNs + sync.Options.ApplyNs;
        }

        if (sync.NowNs >= sync.LostAtNs || IsOvertakenByFence(sync))
        {
            sync.Proposed.CopyFrom(vector);
            sync.LostAtNs = long.MaxValue;
        }

        sync.Wake(sync.LostAtNs);
    }

    /// <summary>An actor's retirement reached the log before some of its events, which the log then refuses with all
    /// that depends on them.</summary>
    private static bool IsOvertakenByFence(SyncState sync)
    {
        for (int actor = 1; actor < sync.Proposed.Length; actor++)
        {
            if (sync.Proposed[actor] > sync.Document.Vector[actor] && sync.Proposed[actor] > sync.EndOf(actor))
            {
                return true;
            }
        }

        return false;
    }
}
