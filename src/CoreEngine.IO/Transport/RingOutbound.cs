using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>One connection's send queue for io_uring: a circular buffer in pinned memory.</summary>
/// <remarks>
/// Shard's thread only. Each frame is contiguous: one that does not fit before the end wraps to offset 0. An empty
/// queue restarts at offset 0, so a connection that keeps up reuses a few pages. Bytes returned by
/// <see cref="TryPeek"/> are not overwritten until <see cref="Consume"/> passes them.
/// </remarks>
internal sealed class RingOutbound
{
    private readonly byte[] _memory;
    private readonly nint _address;
    private readonly int _bytesMax;

    /// <summary>The offset of the first unsent byte.</summary>
    private int _head;

    /// <summary>The offset of the next frame to be written.</summary>
    private int _tail;

    /// <summary>While the tail has wrapped, the offset at which the older frames end; otherwise 0.</summary>
    private int _wrapAt;

    /// <param name="bytesMax">
    /// The queue limit. Space for one extra frame ensures that a frame within the limit always fits contiguously.
    /// </param>
    internal RingOutbound(int bytesMax)
    {
        Invariant.Holds(bytesMax >= Limits.FrameBytesMax);
        _bytesMax = bytesMax;
        _memory = GC.AllocateUninitializedArray<byte>(bytesMax + Limits.FrameBytesMax, pinned: true);
        _address = Marshal.UnsafeAddrOfPinnedArrayElement(_memory, 0);
    }

    /// <summary>Empties an unused queue for the next connection.</summary>
    internal bool TryReset()
    {
        (_head, _tail, _wrapAt, QueuedBytes) = (0, 0, 0, 0);
        return true;
    }

    /// <summary>Unsent bytes. Other threads may read it for metrics only.</summary>
    internal int QueuedBytes { get; private set; }

    /// <summary>Queues a frame, or returns false if that would exceed the limit.</summary>
    internal bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash)
    {
        int bytes = frame.FrameBytes;
        if (QueuedBytes + bytes > _bytesMax)
        {
            return false;
        }

        if (_wrapAt == 0 && _tail + bytes > _memory.Length)
        {
            _wrapAt = _tail;
            _tail = 0;
        }

        Invariant.Holds(_tail + bytes <= (_wrapAt == 0 ? _memory.Length : _head));
        frame.WriteTo(_memory.AsSpan(_tail, bytes), header, clusterHash);
        _tail += bytes;
        QueuedBytes += bytes;
        return true;
    }

    /// <summary>Returns the first contiguous run of unsent bytes.</summary>
    internal bool TryPeek(int lengthMax, out nint address, out int length)
    {
        length = int.Min(lengthMax, (_wrapAt == 0 ? _tail : _wrapAt) - _head);
        address = _address + _head;
        return length > 0;
    }

    /// <summary>The bytes that <see cref="TryPeek"/> would give, as memory.</summary>
    internal ReadOnlyMemory<byte> Peek(int lengthMax) =>
        _memory.AsMemory(_head, int.Min(lengthMax, (_wrapAt == 0 ? _tail : _wrapAt) - _head));

    /// <summary>Removes bytes that the socket has accepted.</summary>
    internal void Consume(int bytes)
    {
        Invariant.Holds(bytes <= (_wrapAt == 0 ? _tail : _wrapAt) - _head);
        _head += bytes;
        QueuedBytes -= bytes;
        if (_head == _wrapAt)
        {
            _head = 0;
            _wrapAt = 0;
        }

        if (QueuedBytes == 0)
        {
            _head = 0;
            _tail = 0;
        }
    }
}
