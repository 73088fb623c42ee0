using System;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>An array of cells, each aligned to its own two cache lines.</summary>
/// <remarks>
/// Unsafe: points into a pinned array, at its first aligned byte. Indexes are checked, and the array lives as long as
/// this object, which every user of a cell holds.
/// </remarks>
internal sealed unsafe class ProposalCells
{
    private const int Alignment = 128;

    private readonly byte[] _memory;
    private readonly byte* _first;
    private readonly int _count;

    internal ProposalCells(int count)
    {
        Invariant.Holds(sizeof(ProposalCell) == Alignment);
        _memory = GC.AllocateArray<byte>((count + 1) * Alignment, pinned: true);
        nuint start = (nuint)Unsafe.AsPointer(ref MemoryMarshal.GetArrayDataReference(_memory));
        _first = (byte*)((start + Alignment - 1) & ~(nuint)(Alignment - 1));
        _count = count;
    }

    internal ref ProposalCell this[int index]
    {
        get
        {
            Invariant.Holds((uint)index < (uint)_count);
            return ref *(ProposalCell*)(_first + (index * Alignment));
        }
    }
}
