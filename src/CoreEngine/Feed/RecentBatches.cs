using System.Collections.Generic;

namespace CoreEngine.Feed;

/// <summary>The newest batches of a feed, each kept until all consumers have taken it or a limit is reached.</summary>
/// <remarks>Guarded by the feed's lock.</remarks>
internal sealed class RecentBatches
{
    private const int BytesMax = 4 * 1024 * 1024;
    private const int CountMax = 256;

    private readonly List<(FeedBatch Batch, int Unread)> _items = [];
    private int _bytes;

    internal void Add(FeedBatch batch, int consumers)
    {
        _items.Add((batch, consumers));
        _bytes += batch.Bytes;
        Evict();
    }

    /// <returns>The batch that holds the entry after an index, or null.</returns>
    internal FeedBatch? Take(ulong after)
    {
        for (int i = 0; i < _items.Count && _items[i].Batch.First - 1 <= after; i++)
        {
            (FeedBatch batch, int unread) = _items[i];
            if (after < batch.Last)
            {
                _items[i] = (batch, unread - 1);
                Evict();
                return batch;
            }
        }

        return null;
    }

    internal void Clear()
    {
        _items.Clear();
        _bytes = 0;
    }

    private void Evict()
    {
        while (_items.Count > 0 && (_items[0].Unread <= 0 || _bytes > BytesMax || _items.Count > CountMax))
        {
            _bytes -= _items[0].Batch.Bytes;
            _items.RemoveAt(0);
        }
    }
}
