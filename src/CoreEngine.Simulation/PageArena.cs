using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>Numbered pages of simulated files, allocated one by one and freed all at once.</summary>
/// <remarks>Not thread-safe. Number 0 is no page.</remarks>
internal sealed class PageArena
{
    internal const int PageBytes = 4096;
    private const int ChunkPages = 256;

    private readonly List<byte[]> _chunks = [];
    private int _taken = 1;

    /// <summary>Pages in use.</summary>
    internal int Taken => _taken - 1;

    /// <summary>Allocates a page without clearing it.</summary>
    internal int Take()
    {
        Invariant.Holds(_taken < int.MaxValue);
        if (_taken / ChunkPages == _chunks.Count)
        {
            _chunks.Add(GC.AllocateUninitializedArray<byte>(ChunkPages * PageBytes));
        }

        return _taken++;
    }

    internal Span<byte> this[int page] =>
        _chunks[page / ChunkPages].AsSpan(page % ChunkPages * PageBytes, PageBytes);

    /// <summary>Frees all pages. None may still be in use.</summary>
    internal void Reset() => _taken = 1;
}
