using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Clients.Transport;

/// <summary>Sends what has been added while the last send was in flight as one batch. Thread-safe.</summary>
/// <remarks>Its owner bounds what it adds.</remarks>
/// <param name="send">Gets the items and their bytes. It does not throw.</param>
internal sealed class BatchSender<T>(Func<List<T>, long, Task> send) : IThreadPoolWorkItem
{
    private readonly Lock _gate = new();
    private readonly Queue<(T Item, int Bytes)> _items = new();
    private readonly List<T> _batch = [];
    private bool _isWanted;
    private bool _isRunning;

    /// <param name="waits">It starts no send, because the owner will add another item or flush.</param>
    internal void Add(T item, int bytes, bool waits = false)
    {
        lock (_gate)
        {
            _items.Enqueue((item, bytes));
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
            while (_isWanted && bytes < ClientLimits.BatchBytes && _items.TryDequeue(out (T Item, int Bytes) next))
            {
                _batch.Add(next.Item);
                bytes += next.Bytes;
            }

            (_isRunning, _isWanted) = (_isWanted, _isWanted && _items.Count > 0);
            return _isRunning;
        }
    }
}
