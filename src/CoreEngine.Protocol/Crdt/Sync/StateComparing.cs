using CoreEngine.Protocol.Crdt.Reconciliation;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Compares two states range by range, like Merkle trees. Used if the symbols fail to decode, and to repair replicas
/// that have the same events but different entries.
/// </summary>
internal static class StateComparing
{
    /// <summary>Falls back from symbols, because the difference is too large or the symbols are corrupt.</summary>
    internal static void BeginByDots(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        fetch.Comparison = new RangeComparison(
            RangeSums.Of(fetch.Known.Span), isByValue: false, sync.Options.MessageBytesMax);
        Continue(sync);
    }

    /// <summary>Starts the comparison for a repair.</summary>
    internal static void BeginByValue(SyncState sync)
    {
        sync.Fetch.Comparison = new RangeComparison(
            RangeSums.Of(sync.Document.Store), isByValue: true, sync.Options.MessageBytesMax);
        Continue(sync);
    }

    /// <summary>Sends the next request, or acts on the finished comparison. Also called to retry.</summary>
    internal static void Continue(SyncState sync)
    {
        RangeComparison comparison = sync.Fetch.Comparison!;
        StateServing.Begin(sync, sync.Fetch.Transfer);
        if (!comparison.IsDone)
        {
            comparison.WriteRequest(sync.Body);
            _ = sync.TrySend(sync.Fetch.Peer!, SyncMessage.Ranges);
        }
        else if (sync.Fetch.Use == StateUse.Repair)
        {
            foreach (DotRange range in comparison.Differing)
            {
                RangePage.WriteRange(sync.Body, range);
            }

            _ = sync.TrySend(sync.Fetch.Peer!, SyncMessage.Select);
        }
        else
        {
            StateFetching.ProposeRemoved(sync);
            StateFetching.TryJoin(sync);
        }
    }

    internal static void OnPages(SyncState sync, SyncPeer peer, ulong transfer, System.ReadOnlySpan<byte> pages)
    {
        FetchState fetch = sync.Fetch;
        if (fetch.Peer != peer || fetch.Transfer != transfer || !fetch.IsOpen
            || fetch.Comparison is not { IsDone: false } comparison)
        {
            return;
        }

        if (!comparison.TryTake(pages))
        {
            sync.Counters.Malformed++;
            return;
        }

        fetch.Tries = 0;
        fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        Continue(sync);
    }
}
