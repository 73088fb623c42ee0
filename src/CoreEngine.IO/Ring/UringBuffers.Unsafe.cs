using System;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>An io_uring provided-buffer ring: equal buffers that the kernel receives into.</summary>
/// <remarks>
/// Owner's thread only. The kernel owns a buffer until a completion names it, and the shard then owns it until
/// <see cref="Return"/>. A double return is asserted against, because the kernel could overwrite a buffer that is being
/// read. The ring's tail overlays the reserved field of entry 0.
/// </remarks>
internal sealed unsafe class UringBuffers : IDisposable
{
    private const int EntryBytes = 16;
    private const int TailAt = 14;

    private readonly AlignedSlab _entries;

    /// <summary>Pinned and uninitialized, so unused buffers never become resident.</summary>
    private readonly byte[] _memory;
    private readonly bool[] _isOut;
    private readonly int _bytes;
    private readonly int _ringOffset;
    private ushort _tail;

    /// <param name="group">The buffer group ID.</param>
    /// <param name="count">The number of buffers; a power of two.</param>
    /// <param name="bytes">The size of each buffer.</param>
    /// <param name="pageBytes">The page size; null for that of this system.</param>
    internal UringBuffers(ushort group, int count, int bytes, int? pageBytes = null)
    {
        Invariant.Holds(int.IsPow2(count));
        Invariant.Holds(count * EntryBytes <= AlignedSlab.Alignment);
        Group = group;
        _bytes = bytes;
        _isOut = new bool[count];
        _memory = GC.AllocateUninitializedArray<byte>(count * bytes, pinned: true);

        // The kernel pins a whole page for the ring. On arm64 a page can be 16 or 64 KiB, above the slab's alignment.
        int page = pageBytes ?? Environment.SystemPageSize;
        _entries = new AlignedSlab((2 * page) - AlignedSlab.Alignment);
        _ringOffset = (int)(-_entries.Address & (page - 1));
    }

    /// <summary>The address of the ring of entries, aligned to a page.</summary>
    internal nint RingAddress => _entries.Address + _ringOffset;

    internal ushort Group { get; }

    internal int Count => _isOut.Length;

    /// <summary>Buffers that the kernel owns, according to the completions reaped so far.</summary>
    internal int Free { get; private set; }

    /// <summary>Registers all buffers with a new io_uring.</summary>
    /// <returns>Zero, or a negative errno.</returns>
    internal int Register(UringQueues queues)
    {
        _entries.GetSpan().Clear();
        _tail = 0;
        int result = queues.RegisterBuffers(Group, RingAddress, (uint)Count);
        Free = 0;
        Array.Fill(_isOut, value: true);
        for (int i = 0; i < Count && result >= 0; i++)
        {
            Return(i);
        }

        return result;
    }

    /// <summary>Takes ownership of the buffer that a completion names.</summary>
    internal void Take(int buffer)
    {
        Invariant.Holds(!_isOut[buffer]);
        _isOut[buffer] = true;
        Free--;
    }

    /// <summary>Received bytes, valid until the buffer is returned.</summary>
    internal ReadOnlySpan<byte> Bytes(int buffer, int start, int length)
    {
        Invariant.Holds(_isOut[buffer]);
        Invariant.Holds(start + length <= _bytes);
        return _memory.AsSpan((buffer * _bytes) + start, length);
    }

    /// <summary>Gives a buffer back to the kernel.</summary>
    internal void Return(int buffer)
    {
        Invariant.Holds(_isOut[buffer]);
        _isOut[buffer] = false;
        Free++;

        // In bounds by the mask. Fields are written separately, because the last two bytes of entry 0 are the tail.
        byte* entry = (byte*)RingAddress + ((_tail & (Count - 1)) * EntryBytes);
        nint address = Marshal.UnsafeAddrOfPinnedArrayElement(_memory, buffer * _bytes);
        Unsafe.WriteUnaligned(entry, (ulong)address);
        Unsafe.WriteUnaligned(entry + 8, (uint)_bytes);
        Unsafe.WriteUnaligned(entry + 12, (ushort)buffer);
        _tail = unchecked((ushort)(_tail + 1));
        Volatile.Write(ref Unsafe.AsRef<ushort>((byte*)RingAddress + TailAt), _tail);
    }

    /// <summary>Call only after the io_uring has been destroyed.</summary>
    public void Dispose() => _entries.Free();
}
