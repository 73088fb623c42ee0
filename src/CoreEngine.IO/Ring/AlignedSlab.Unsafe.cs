using System;
using System.Buffers;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Unmanaged memory, aligned to 4 KiB for direct I/O.</summary>
/// <remarks>
/// The owner frees it only after its last operation is reaped. It deliberately has no finalizer: a leak is better than
/// the kernel writing to memory that has been reused.
/// </remarks>
internal sealed unsafe class AlignedSlab : MemoryManager<byte>
{
    internal const int Alignment = 4096;

    private readonly int _length;
    private readonly SlabPool? _pool;
    private byte* _memory;

    /// <param name="length">Bytes; a multiple of <see cref="Alignment"/>.</param>
    /// <param name="pool">Supplies uncleared memory and takes it back; null allocates from the system.</param>
    /// <param name="clears">Whether memory from the system is zeroed, which also makes all of it resident.</param>
    internal AlignedSlab(int length, SlabPool? pool = null, bool clears = true)
    {
        Invariant.Holds(length > 0);
        Invariant.Holds(length % Alignment == 0);
        _length = length;
        _pool = pool;
        _memory = (byte*)(pool?.Take(length, clears) ?? SlabPool.Allocate(length, clears));
    }

    internal int Length => _length;

    internal nint Address
    {
        get
        {
            Invariant.Holds(_memory != null);
            return (nint)_memory;
        }
    }

    // In bounds: the pointer and length describe one allocation, and a disposed slab is rejected.
    public override Span<byte> GetSpan()
    {
        Invariant.Holds(_memory != null);
        return new Span<byte>(_memory, _length);
    }

    internal Span<byte> Slice(int start, int length) => GetSpan().Slice(start, length);

    public override MemoryHandle Pin(int elementIndex = 0)
    {
        Invariant.Holds(_memory != null);
        Invariant.Holds(elementIndex >= 0);
        Invariant.Holds(elementIndex <= _length);
        return new MemoryHandle(_memory + elementIndex);
    }

    public override void Unpin()
    {
    }

    /// <summary>Frees the memory; no I/O on it may be in flight.</summary>
    internal void Free() => ((IDisposable)this).Dispose();

    protected override void Dispose(bool disposing)
    {
        if (_memory == null)
        {
            return;
        }

        if (_pool is null)
        {
            SlabPool.Free((nint)_memory);
        }
        else
        {
            _pool.Return((nint)_memory, _length);
        }

        _memory = null;
    }
}
