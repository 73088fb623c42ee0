using System;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>Flags of a queued proposal.</summary>
[Flags]
internal enum QueueMarks : byte
{
    None = 0,

    /// <summary>The command is compressed.</summary>
    Packed = 1,

    /// <summary>The proposal has a deadline of its own, so it must not take the fast path.</summary>
    Tracked = 2,
}

/// <summary>The result of an enqueue.</summary>
internal enum RingResult : byte
{
    Queued,

    Full,

    /// <summary>The ring accepts nothing more; use the queue's current ring.</summary>
    Closed,
}

/// <summary>A bounded multi-producer, single-consumer ring of proposals. Once closed it never reopens.</summary>
/// <remarks>
/// Each proposal is contiguous and in <see cref="ProposalReader"/>'s layout, so the shard passes a span of the ring
/// straight to the core. As in Aeron's many-to-one ring buffer, a writer claims space by moving the tail, fills it, and
/// publishes it with the word at <see cref="ProposalReader.StateOffset"/>. The reader clears bytes before it moves the
/// head, so unpublished space reads as zero.
/// Unsafe: words are addressed within the ring's array, at masked and aligned offsets.
/// </remarks>
internal sealed class ProposalRing
{
    internal const int BytesMin = 1024;

    private const int Padding = -1;

    /// <summary>The tail's sign bit marks the ring as closed.</summary>
    private const long Closed = long.MinValue;

    private readonly byte[] _ring;
    private readonly int _mask;
    private PaddedLong _tail;
    private PaddedLong _head;

    /// <param name="ring">Zeroed, with a power-of-two length. It is zeroed again once the ring is drained.</param>
    internal ProposalRing(byte[] ring)
    {
        Invariant.Holds(BitOperations.IsPow2(ring.Length));
        Invariant.Holds(ring.Length >= BytesMin);
        _ring = ring;
        _mask = ring.Length - 1;
    }

    internal byte[] Memory => _ring;

    /// <summary>The successor ring. Set before this one is closed.</summary>
    internal ProposalRing? Next { get; set; }

    /// <summary>The largest command for a ring size: half of it, so that padding cannot keep the command out.</summary>
    internal static int PayloadBytesMax(int ringBytes) => (ringBytes / 2) - ProposalReader.HeaderBytes;

    /// <summary>Bytes claimed and not yet consumed. Exact only for the reader, while no thread writes.</summary>
    internal long Bytes => (Volatile.Read(ref _tail.Value) & ~Closed) - Volatile.Read(ref _head.Value);

    /// <summary>The reader's thread: the bytes consumed so far, including padding.</summary>
    internal long Consumed => _head.Value;

    /// <summary>The ring is closed and fully consumed, so no writer is still using it.</summary>
    internal bool IsDrained => Volatile.Read(ref _tail.Value) == (_head.Value | Closed);

    /// <summary>Any thread: refuses new claims. Writers still fill in the space that they have claimed.</summary>
    internal void Close() => Interlocked.Or(ref _tail.Value, Closed);

    /// <summary>The reader's thread: closes the ring if it is empty.</summary>
    internal bool TryCloseEmpty()
    {
        long head = _head.Value;
        return Interlocked.CompareExchange(ref _tail.Value, head | Closed, head) == head;
    }

    /// <summary>Any thread.</summary>
    internal RingResult TryEnqueue(
        ulong correlation,
        in EntryIdentity identity,
        ReadOnlySpan<byte> command,
        Durability level,
        QueueMarks marks)
    {
        int size = ProposalReader.SizeOf(identity.Bytes + command.Length);
        long tail;
        int toEnd;
        bool wraps;
        do
        {
            tail = Volatile.Read(ref _tail.Value);
            if (tail < 0)
            {
                return RingResult.Closed;
            }

            toEnd = _ring.Length - (int)(tail & _mask);
            wraps = size > toEnd;
            long claimed = tail + size + (wraps ? toEnd : 0);
            if (claimed - Volatile.Read(ref _head.Value) > _ring.Length)
            {
                return RingResult.Full;
            }

            if (Interlocked.CompareExchange(ref _tail.Value, claimed, tail) == tail)
            {
                break;
            }
        }
        while (true);

        int offset = (int)(tail & _mask);
        if (wraps)
        {
            Volatile.Write(ref WordAt(offset), Padding);
            offset = 0;
        }

        var origin = new EntryOrigin(0, 0, correlation);
        ProposalReader.WriteAllButState(_ring.AsSpan(offset, size), origin, identity, command);
        uint state = ProposalReader.StateOf(identity, level, (marks & QueueMarks.Packed) != 0);
        uint tracked = (marks & QueueMarks.Tracked) != 0 ? ProposalReader.TrackedBit : 0U;
        Volatile.Write(
            ref WordAt(offset + ProposalReader.StateOffset), (int)(state | tracked | ProposalReader.PublishedBit));
        return RingResult.Queued;
    }

    /// <summary>The reader's thread: the contiguous published proposals at the head.</summary>
    /// <param name="bytesMax">A limit that only the first proposal may exceed.</param>
    internal Span<byte> Peek(int bytesMax)
    {
        long head = _head.Value;
        long tail = Volatile.Read(ref _tail.Value) & ~Closed;
        int start = (int)(head & _mask);
        if (head == tail)
        {
            return default;
        }

        int toEnd = _ring.Length - start;
        if (toEnd < ProposalReader.HeaderBytes || Volatile.Read(ref WordAt(start)) == Padding)
        {
            if (Volatile.Read(ref WordAt(start)) != Padding)
            {
                return default;
            }

            _ring.AsSpan(start, toEnd).Clear();
            Volatile.Write(ref _head.Value, head + toEnd);
            return Peek(bytesMax);
        }

        int limit = (int)long.Min(tail - head, toEnd);
        return _ring.AsSpan(start, PublishedFrom(start, limit, bytesMax));
    }

    /// <summary>The reader's thread: frees the first bytes of what <see cref="Peek"/> returned.</summary>
    internal void Consume(int bytes)
    {
        long head = _head.Value;
        Invariant.Holds(bytes >= 0);
        Invariant.Holds(head + bytes <= (Volatile.Read(ref _tail.Value) & ~Closed));
        _ring.AsSpan((int)(head & _mask), bytes).Clear();
        Volatile.Write(ref _head.Value, head + bytes);
    }

    private int PublishedFrom(int start, int limit, int bytesMax)
    {
        int length = 0;
        while (limit - length >= ProposalReader.HeaderBytes
            && IsPublished(start + length))
        {
            int size = ProposalReader.SizeOf(WordAt(start + length));
            if (length > 0 && length + size > bytesMax)
            {
                break;
            }

            length += size;
        }

        return length;
    }

    private bool IsPublished(int offset) =>
        (Volatile.Read(ref WordAt(offset + ProposalReader.StateOffset)) & ProposalReader.PublishedBit) != 0;

    // In bounds: callers pass an offset below the ring's length, aligned to 4, and the length is a multiple of 8.
    private ref int WordAt(int offset) =>
        ref Unsafe.As<byte, int>(ref Unsafe.Add(ref MemoryMarshal.GetArrayDataReference(_ring), offset));
}
