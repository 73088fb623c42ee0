using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>The newest bytes of replies, in the order of the log: what is older than its capacity is gone.</summary>
/// <remarks>
/// A reply is named by its position in the stream of all replies ever kept. Whether it is still held follows from the
/// position alone, so it is the same on every replica. Only pages with replies in use take memory.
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

    /// <summary>Bytes ever taken in.</summary>
    internal ulong Tail { get; private set; }

    /// <summary>Takes a reply in and returns its position.</summary>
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

    /// <summary>The reply's bytes have not been overwritten.</summary>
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

    /// <summary>A ring that was written elsewhere: its replies are put back one by one.</summary>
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
