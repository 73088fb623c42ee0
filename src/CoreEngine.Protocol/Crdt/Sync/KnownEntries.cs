using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Collects the entries that the receiver of a state transfer already has.</summary>
internal static class KnownEntries
{
    /// <summary>Collects our dots in the range that the peer encodes as symbols, and resets the sketches.</summary>
    internal static void Collect(SyncState sync, VersionVector view)
    {
        FetchState fetch = sync.Fetch;
        StagedState staged = sync.Document.Staged;
        DotStore store = sync.Document.Store;
        VersionVector start = fetch.IsNew ? fetch.Covered : staged.Base;
        var dots = new ulong[store.Count + (fetch.IsNew ? 0 : staged.Entries.Count)];
        int count = 0;
        foreach ((ulong dot, _) in store.Rows)
        {
            if (start.Covers(dot) && view.Covers(dot))
            {
                dots[count++] = dot;
            }
        }

        foreach (ulong dot in staged.Entries.Dots())
        {
            if (!fetch.IsNew && fetch.Covered.Covers(dot) && !start.Covers(dot))
            {
                dots[count++] = dot;
            }
        }

        fetch.Known = dots.AsMemory(0, count);
        fetch.Ours.Reset(fetch.Known, fetch.Transfer);
        fetch.Difference.Reset(fetch.Transfer);
    }
}
