using System.Collections.Concurrent;
using System.Threading;

namespace CoreEngine.Reads;

/// <summary>A bounded queue of reads from any thread to the shard's.</summary>
internal sealed class ReadInbox
{
    internal const int Capacity = 32 * 1024;

    private ConcurrentQueue<IReadRequest>? _readQueue;
    private int _readsQueued;

    /// <summary>Any thread. Whether reads are waiting for the shard.</summary>
    internal bool HasQueued =>
        Volatile.Read(ref _readsQueued) != 0 && Volatile.Read(ref _readQueue) is { IsEmpty: false };

    /// <returns>False if the queue is full.</returns>
    internal bool TryEnqueue(IReadRequest request)
    {
        if (Interlocked.Increment(ref _readsQueued) > Capacity)
        {
            Interlocked.Decrement(ref _readsQueued);
            return false;
        }

        ReadQueue().Enqueue(request);
        return true;
    }

    /// <summary>Shard's thread only.</summary>
    internal bool TryDequeue(out IReadRequest? request)
    {
        request = null;
        if (_readQueue is null || !_readQueue.TryDequeue(out request))
        {
            return false;
        }

        Interlocked.Decrement(ref _readsQueued);
        return true;
    }

    /// <summary>Created on first use: most groups of a large shard serve no reads.</summary>
    private ConcurrentQueue<IReadRequest> ReadQueue()
    {
        ConcurrentQueue<IReadRequest>? queue = Volatile.Read(ref _readQueue);
        if (queue is null)
        {
            var made = new ConcurrentQueue<IReadRequest>();
            queue = Interlocked.CompareExchange(ref _readQueue, made, null) ?? made;
        }

        return queue;
    }
}
