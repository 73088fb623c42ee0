using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Clients.Transport;

/// <summary>Sends what has been added while the last send was in flight as one batch. Thread-safe.</summary>
/// <remarks>Its owner bounds what it adds. Items keep their order within a lane. The lanes take turns, so an item waits
/// for one batch of each other lane, however long those are.</remarks>
/// <param name="send">Gets the items and their bytes. It does not throw.</param>
internal sealed class BatchSender<T>(Func<List<T>, long, Task> send, int lanes = 1) : IThreadPoolWorkItem
{
    private readonly Lock _gate = new();
    private readonly Queue<(T Item, int Bytes)>[] _lanes =
        [.. Enumerable.Range(0, lanes).Select(static _ => new Queue<(T, int)>())];

    private readonly List<T> _batch = [];
    private int _count;
    private int _lastLane;
    private bool _isWanted;
    private bool _isRunning;

    /// <param name="waits">It starts no send, because the owner will add another item or flush.</param>
    internal void Add(T item, int bytes, bool waits = false, int lane = 0)
    {
        lock (_gate)
        {
            _lanes[lane].Enqueue((item, bytes));
            _count++;
            if (!waits)
            {
                Flush();
            }
        }
    }

    /// <summary>Sends a batch even if it is empty.</summary>
    internal void Flush()
    {
        lock (_gate)
        {
            _isWanted = true;
            if (!_isRunning)
            {
                // The shared queue comes after this thread's own, so the callers that are about to resume join in.
                _isRunning = true;
                _ = ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: Ambient.IsSimulated);
            }
        }
    }

    void IThreadPoolWorkItem.Execute() => _ = RunAsync();

    private async Task RunAsync()
    {
        while (TryTake(out long bytes))
        {
            await send(_batch, bytes).ConfigureAwait(false);
        }
    }

    private bool TryTake(out long bytes)
    {
        lock (_gate)
        {
            _batch.Clear();
            bytes = 0;
            Queue<(T Item, int Bytes)>? items = _isWanted && _count > 0 ? NextLane() : null;
            while (items is not null && bytes < ClientLimits.BatchBytes && items.TryDequeue(out var next))
            {
                _batch.Add(next.Item);
                bytes += next.Bytes;
            }

            _count -= _batch.Count;
            (_isRunning, _isWanted) = (_isWanted, _isWanted && _count > 0);
            return _isRunning;
        }
    }

    /// <summary>Some lane must have an item.</summary>
    private Queue<(T Item, int Bytes)> NextLane()
    {
        do
        {
            _lastLane = (_lastLane + 1) % _lanes.Length;
        }
        while (_lanes[_lastLane].Count == 0);

        return _lanes[_lastLane];
    }
}
