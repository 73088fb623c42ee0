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
        var dots = new ulong[store.Count + (fetch.IsNew ? 0 : staged.Store.Count)];
        VersionVector start = fetch.IsNew ? fetch.Covered : staged.Base;
        int count = 0;
        Collect(store, dots, ref count, dot => start.Covers(dot) && view.Covers(dot));
        if (!fetch.IsNew)
        {
            Collect(staged.Store, dots, ref count, dot => fetch.Covered.Covers(dot) && !start.Covers(dot));
        }

        fetch.Known = dots.AsMemory(0, count);
        fetch.Ours.Reset(fetch.Known, fetch.Transfer);
        fetch.Difference.Reset(fetch.Transfer);
    }

    private static void Collect(DotStore store, ulong[] dots, ref int count, Func<ulong, bool> isMeant)
    {
        foreach (DotColumn? column in store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (ulong dot in column!.DotsOf(block))
                {
                    if (isMeant(dot))
                    {
                        dots[count++] = dot;
                    }
                }
            }
        }
    }
}
