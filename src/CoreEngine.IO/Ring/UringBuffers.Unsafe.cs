using System;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>A group of equal buffers that the kernel receives into: it takes one, the shard gives it back.</summary>
/// <remarks>
/// Owner's thread only. A buffer is the kernel's until a completion names it, then the shard's until
/// <see cref="Return"/>; given back twice it would be received into while somebody reads it, so that is an invariant.
/// The ring of entries is memory of this side's, with the tail where entry 0 has a reserved word.
/// </remarks>
internal sealed unsafe class UringBuffers : IDisposable
{
    private const int EntryBytes = 16;
    private const int TailAt = 14;

    private readonly AlignedSlab _entries;

    /// <summary>Pinned, and not touched before it is received into: what is never used is never resident.</summary>
    private readonly byte[] _memory;
    private readonly bool[] _isOut;
    private readonly int _bytes;
    private readonly int _ringOffset;
    private ushort _tail;

    /// <param name="group">Its number in the ring.</param>
    /// <param name="count">Buffers: a power of two.</param>
    /// <param name="bytes">Of each.</param>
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

    /// <summary>Buffers that the kernel may still take, as far as completions were seen.</summary>
    internal int Free { get; private set; }

    /// <summary>Gives all of them to a ring that has just been set up.</summary>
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

    /// <summary>A completion names a buffer: it is the shard's.</summary>
    internal void Take(int buffer)
    {
        Invariant.Holds(!_isOut[buffer]);
        _isOut[buffer] = true;
        Free--;
    }

    /// <summary>What was received; readable until the buffer is given back.</summary>
    internal ReadOnlySpan<byte> Bytes(int buffer, int start, int length)
    {
        Invariant.Holds(_isOut[buffer]);
        Invariant.Holds(start + length <= _bytes);
        return _memory.AsSpan((buffer * _bytes) + start, length);
    }

    /// <summary>The kernel may receive into the buffer again.</summary>
    internal void Return(int buffer)
    {
        Invariant.Holds(_isOut[buffer]);
        _isOut[buffer] = false;
        Free++;

        // In bounds by the mask. The fields one by one: the last two bytes of entry 0 are the tail.
        byte* entry = (byte*)RingAddress + ((_tail & (Count - 1)) * EntryBytes);
        nint address = Marshal.UnsafeAddrOfPinnedArrayElement(_memory, buffer * _bytes);
        Unsafe.WriteUnaligned(entry, (ulong)address);
        Unsafe.WriteUnaligned(entry + 8, (uint)_bytes);
        Unsafe.WriteUnaligned(entry + 12, (ushort)buffer);
        _tail = unchecked((ushort)(_tail + 1));
        Volatile.Write(ref Unsafe.AsRef<ushort>((byte*)RingAddress + TailAt), _tail);
    }

    /// <summary>After the ring is gone: nobody receives any more.</summary>
    public void Dispose() => _entries.Free();
}
