using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>A linearizable read that has not completed.</summary>
/// <param name="ReadId">The requester's ID for the read.</param>
/// <param name="From">The requesting replica; 0 for a local caller.</param>
/// <param name="Sequence">The sequence number of the follower's request.</param>
/// <param name="Index">The read index on arrival; 0 if the leader had not yet committed in its term.</param>
/// <param name="Round">The first heartbeat round that may confirm the read.</param>
/// <param name="DeadlineNs">When the read times out.</param>
internal readonly record struct PendingRead(
    ulong ReadId, uint From, ulong Sequence, ulong Index, ulong Round, long DeadlineNs);

/// <summary>A bounded FIFO queue of reads, whose buffer grows on demand.</summary>
internal sealed class ReadQueue(int readsMax)
{
    /// <summary>A queue with no capacity.</summary>
    internal static ReadQueue None { get; } = new(0);

    private PendingRead[] _ring = [];
    private int _head;

    internal int Count { get; private set; }

    /// <summary>The queue must not be empty.</summary>
    internal ref readonly PendingRead Oldest => ref _ring[_head];

    /// <summary>The queue must not be empty.</summary>
    internal ref readonly PendingRead Newest => ref _ring[(_head + Count - 1) % _ring.Length];

    /// <summary>When the oldest read times out.</summary>
    internal long DeadlineNs => Count > 0 ? Oldest.DeadlineNs : long.MaxValue;

    internal bool TryAdd(in PendingRead read)
    {
        if (Count == readsMax)
        {
            return false;
        }

        if (Count == _ring.Length)
        {
            Grow();
        }

        _ring[(_head + Count) % _ring.Length] = read;
        Count++;
        return true;
    }

    internal PendingRead Take()
    {
        Invariant.Holds(Count > 0);
        PendingRead read = _ring[_head];
        _head = (_head + 1) % _ring.Length;
        Count--;
        return read;
    }

    /// <summary>Frees the buffer if the queue is empty.</summary>
    internal void ReleaseBuffers()
    {
        if (Count == 0)
        {
            _ring = [];
            _head = 0;
        }
    }

    private void Grow()
    {
        var grown = new PendingRead[int.Min(int.Max(8, _ring.Length * 2), readsMax)];
        for (int i = 0; i < Count; i++)
        {
            grown[i] = _ring[(_head + i) % _ring.Length];
        }

        _ring = grown;
        _head = 0;
    }
}
