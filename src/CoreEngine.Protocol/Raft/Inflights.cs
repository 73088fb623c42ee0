using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>The window of appends in flight to one follower, bounded in messages and bytes.</summary>
/// <remarks>A mutable struct, to keep idle groups small. Never copy it.</remarks>
internal struct Inflights(int messagesMax, int bytesMax)
{
    private Flight[] _ring = [];
    private int _head;
    private long _bytes;

    internal int Count { get; private set; }

    /// <summary>An empty window is never full, so a message of any size can be sent.</summary>
    internal bool IsFull => Count >= messagesMax || _bytes >= bytesMax;

    /// <summary>
    /// Whether another message may be sent under an additional byte limit. True if the window is empty.
    /// </summary>
    internal bool HasSpace(long creditBytes) => !IsFull && (Count == 0 || _bytes < creditBytes);

    /// <summary>Records a message with entries up to <paramref name="last"/>.</summary>
    internal void Add(ulong last, int bytes)
    {
        Invariant.Holds(!IsFull);
        if (Count == _ring.Length)
        {
            Grow();
        }

        _ring[(_head + Count) % _ring.Length] = new Flight(last, bytes);
        Count++;
        _bytes += bytes;
    }

    /// <summary>Removes the messages acknowledged up to <paramref name="index"/>, and returns their size.</summary>
    internal long FreeThrough(ulong index)
    {
        long before = _bytes;
        while (Count > 0 && _ring[_head].Last <= index)
        {
            _bytes -= _ring[_head].Bytes;
            _head = (_head + 1) % _ring.Length;
            Count--;
        }

        Invariant.Holds(_bytes >= 0);
        return before - _bytes;
    }

    /// <summary>Removes the newest messages, back to the one that holds <paramref name="index"/>.</summary>
    internal void RemoveFrom(ulong index)
    {
        while (Count > 0 && _ring[(_head + Count - 1) % _ring.Length] is var newest && newest.Last >= index)
        {
            _bytes -= newest.Bytes;
            Count--;
        }
    }

    internal void Clear()
    {
        _head = 0;
        Count = 0;
        _bytes = 0;
    }

    /// <summary>Frees the buffer of an empty window.</summary>
    internal void ReleaseBuffers()
    {
        Invariant.Holds(Count == 0);
        _ring = [];
        _head = 0;
    }

    private void Grow()
    {
        var grown = new Flight[int.Min(int.Max(4, _ring.Length * 2), messagesMax)];
        for (int i = 0; i < Count; i++)
        {
            grown[i] = _ring[(_head + i) % _ring.Length];
        }

        _ring = grown;
        _head = 0;
    }

    private readonly record struct Flight(ulong Last, int Bytes);
}
