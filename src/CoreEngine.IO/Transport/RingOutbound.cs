using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>The queue of frames of one connection that a ring sends: memory that does not move, taken in runs as long
/// as they stand together.</summary>
/// <remarks>
/// Shard's thread only. Frames lie behind each other; one that does not fit before the end of the memory begins at its
/// start, and what is before it is sent first. An empty queue begins at the start again, so that a connection that
/// keeps up touches the same few pages. What was handed out by <see cref="TryPeek"/> is not written over before
/// <see cref="Consume"/> has passed it.
/// </remarks>
internal sealed class RingOutbound
{
    private readonly byte[] _memory;
    private readonly nint _address;
    private readonly int _bytesMax;

    /// <summary>First byte that was not taken.</summary>
    private int _head;

    /// <summary>Where the next frame goes: behind the head, or before it when frames have begun anew at the
    /// start.</summary>
    private int _tail;

    /// <summary>Where the frames before the head's end stop, while the tail is before the head; else 0.</summary>
    private int _turn;

    /// <param name="bytesMax">Bytes queued at most. The memory has room for one more frame: with it, whatever is below
    /// the bound always fits in one piece.</param>
    internal RingOutbound(int bytesMax)
    {
        Invariant.Holds(bytesMax >= Limits.FrameBytesMax);
        _bytesMax = bytesMax;
        _memory = GC.AllocateUninitializedArray<byte>(bytesMax + Limits.FrameBytesMax, pinned: true);
        _address = Marshal.UnsafeAddrOfPinnedArrayElement(_memory, 0);
    }

    /// <summary>Empties it for the next connection. Nobody uses it.</summary>
    internal bool TryReset()
    {
        (_head, _tail, _turn, QueuedBytes) = (0, 0, 0, 0);
        return true;
    }

    /// <summary>Bytes that were not taken. Read by others for figures only.</summary>
    internal int QueuedBytes { get; private set; }

    /// <summary>Queues a frame.</summary>
    /// <returns>False when it is beyond the bound; nothing was queued.</returns>
    internal bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash)
    {
        int bytes = frame.FrameBytes;
        if (QueuedBytes + bytes > _bytesMax)
        {
            return false;
        }

        if (_turn == 0 && _tail + bytes > _memory.Length)
        {
            _turn = _tail;
            _tail = 0;
        }

        Invariant.Holds(_tail + bytes <= (_turn == 0 ? _memory.Length : _head));
        frame.WriteTo(_memory.AsSpan(_tail, bytes), header, clusterHash);
        _tail += bytes;
        QueuedBytes += bytes;
        return true;
    }

    /// <summary>The first bytes that stand together; they stay where they are until they are consumed.</summary>
    internal bool TryPeek(int lengthMax, out nint address, out int length)
    {
        length = int.Min(lengthMax, (_turn == 0 ? _tail : _turn) - _head);
        address = _address + _head;
        return length > 0;
    }

    /// <summary>The bytes that <see cref="TryPeek"/> would give, as memory.</summary>
    internal ReadOnlyMemory<byte> Peek(int lengthMax) =>
        _memory.AsMemory(_head, int.Min(lengthMax, (_turn == 0 ? _tail : _turn) - _head));

    /// <summary>The first bytes are with the socket.</summary>
    internal void Consume(int bytes)
    {
        Invariant.Holds(bytes <= (_turn == 0 ? _tail : _turn) - _head);
        _head += bytes;
        QueuedBytes -= bytes;
        if (_head == _turn)
        {
            _head = 0;
            _turn = 0;
        }

        if (QueuedBytes == 0)
        {
            _head = 0;
            _tail = 0;
        }
    }
}
