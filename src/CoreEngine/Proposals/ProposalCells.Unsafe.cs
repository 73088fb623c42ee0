using System;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>Cells one behind the other, each on two cache lines of its own.</summary>
/// <remarks>Unsafe: an array that does not move, and of which a part at the front is left out, so that the first cell
/// begins with a line. Indexes are checked; the memory lives as long as this object, which whoever reaches a cell
/// holds.</remarks>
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

    internal ref ProposalCell this[int place]
    {
        get
        {
            Invariant.Holds((uint)place < (uint)_count);
            return ref *(ProposalCell*)(_first + (place * Alignment));
        }
    }
}
