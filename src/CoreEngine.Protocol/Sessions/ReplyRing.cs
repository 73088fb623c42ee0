using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A ring buffer of cached replies in log order, which overwrites the oldest.</summary>
/// <remarks>
/// A reply is identified by its offset in the stream of all replies. That position alone decides whether it is still
/// cached, so all replicas agree. Only pages with replies in use take memory.
/// </remarks>
internal sealed class ReplyRing(int capacity)
{
    /// <summary>The position of a reply that is larger than the ring.</summary>
    internal const ulong NotKept = ulong.MaxValue;

    /// <summary>Large rings get larger pages, which cost less to track.</summary>
    private PagedArray<byte> _bytes = new(capacity < Limits.KeyReplyBytesMax ? 12 : 14);

    /// <summary>Nothing before this position is read again.</summary>
    private long _released;

    internal int Capacity { get; set; } = capacity;

    /// <summary>The total number of bytes ever added.</summary>
    internal ulong Tail { get; private set; }

    internal long BytesHeld => long.Min((long)Tail - _released, Capacity);

    /// <summary>Adds a reply and returns its position.</summary>
    internal ulong Add(ReadOnlySpan<byte> reply)
    {
        if (reply.Length > Capacity)
        {
            return NotKept;
        }

        ulong position = Tail;
        Tail += (ulong)reply.Length;
        Release((long)Tail - Capacity);
        Restore(position, reply);
        return position;
    }

    /// <summary>Whether the reply has not been overwritten.</summary>
    internal bool Holds(ulong position) => position != NotKept && Tail - position <= (ulong)Capacity;

    /// <summary>Copies a reply that is held.</summary>
    internal void CopyTo(ulong position, Span<byte> target)
    {
        Invariant.Holds(Holds(position));
        for (int done = 0, part; done < target.Length; done += part)
        {
            Span<byte> page = _bytes.From((long)position + done);
            part = int.Min(page.Length, target.Length - done);
            page[..part].CopyTo(target[done..]);
        }
    }

    /// <summary>Frees the memory of the replies before a position.</summary>
    internal void Release(long position)
    {
        _bytes.Release(_released, position);
        _released = long.Max(_released, position);
    }

    /// <inheritdoc cref="PagedArray{T}.Share"/>
    internal ReplyRing Share() => new(Capacity) { _bytes = _bytes.Share(), Tail = Tail };

    /// <summary>Starts restoring the ring from a snapshot. The replies follow one by one.</summary>
    internal void Restore(ulong tail)
    {
        Invariant.Holds(Tail == 0);
        Tail = tail;
        _released = long.Max(0, (long)tail - Capacity);
    }

    internal void Restore(ulong position, ReadOnlySpan<byte> reply)
    {
        Invariant.Holds(Holds(position));
        for (int done = 0, part; done < reply.Length; done += part)
        {
            Span<byte> page = _bytes.Edit((long)position + done);
            part = int.Min(page.Length, reply.Length - done);
            reply.Slice(done, part).CopyTo(page);
        }
    }
}
