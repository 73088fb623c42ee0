using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>A file on a disk with a volatile cache. Tracks both the visible and the durable contents.</summary>
internal sealed class SimulatedFile(PageArena arena)
{
    /// <summary>The unit of atomic writes.</summary>
    internal const int SectorBytes = 512;

    /// <summary>The granularity at which written ranges are tracked.</summary>
    internal const int PageBytes = PageArena.PageBytes;

    private readonly List<(long Offset, int Length)> _dirty = [];
    private readonly PageMap _cache = new(arena);
    private readonly PageMap _disk = new(arena);

    internal long Length => _cache.Length;

    /// <summary>Some bit has flipped at some time.</summary>
    internal bool IsRotten { get; private set; }

    /// <summary>Reads what a running process sees.</summary>
    internal int Read(long offset, Span<byte> target)
    {
        if (offset >= _cache.Length)
        {
            return 0;
        }

        int length = (int)long.Min(target.Length, _cache.Length - offset);
        _cache.Read(offset, target[..length]);
        return length;
    }

    /// <summary>Writes to the cache only.</summary>
    internal void Write(long offset, ReadOnlySpan<byte> source)
    {
        _cache.Write(offset, source);
        _dirty.Add((offset, source.Length));
    }

    /// <summary>Writes zeroes to the cache only.</summary>
    internal void Zero(long offset, int length)
    {
        _cache.Zero(offset, length);
        _dirty.Add((offset, length));
    }

    /// <summary>Writes through to the disk.</summary>
    internal void WriteDurably(long offset, ReadOnlySpan<byte> source)
    {
        _cache.Write(offset, source);
        _disk.Grow(_cache.Length);
        _disk.CopyFrom(_cache, offset, source.Length);
    }

    /// <summary>Simulates a false sync: writes only to the cache, so power loss discards the data.</summary>
    internal void PretendDurably(long offset, ReadOnlySpan<byte> source) => _cache.Write(offset, source);

    /// <summary>Flushes the cache to disk.</summary>
    internal void Sync()
    {
        _disk.Grow(_cache.Length);
        foreach ((long offset, int length) in _dirty)
        {
            _disk.CopyFrom(_cache, offset, length);
        }

        _dirty.Clear();
    }

    /// <summary>Simulates a torn write: a random subset of its sectors reaches the disk.</summary>
    internal void Tear(long offset, ReadOnlySpan<byte> source, Prng random)
    {
        _disk.Grow(offset + source.Length);
        int keptOutOf4 = (int)random.Between(0, 5);
        for (int at = 0; at < source.Length; at += SectorBytes)
        {
            if (random.Chance(keptOutOf4, 4))
            {
                _disk.Write(offset + at, source.Slice(at, int.Min(SectorBytes, source.Length - at)));
            }
        }
    }

    /// <summary>Simulates power loss: each unsynced sector randomly survives, and the cache is dropped.</summary>
    internal void PowerCut(Prng random)
    {
        foreach ((long offset, int length) in _dirty)
        {
            TearCached(offset, length, random);
        }

        _dirty.Clear();
        _cache.Become(_disk);
    }

    /// <summary>A copy of the file with only its durable contents.</summary>
    internal SimulatedFile OfDisk()
    {
        var copy = new SimulatedFile(arena);
        copy._disk.Become(_disk);
        copy._cache.Become(_disk);
        return copy;
    }

    /// <summary>Adds the offset of every page of the disk that was ever written.</summary>
    internal void AddWritten(List<(SimulatedFile File, long Offset)> pages)
    {
        for (long offset = 0; offset + PageBytes <= long.Min(_disk.Length, _cache.Length); offset += PageBytes)
        {
            if (!_disk.IsHole(offset))
            {
                pages.Add((this, offset));
            }
        }
    }

    /// <summary>Flips one bit on disk and in the cache, to simulate bit rot.</summary>
    internal void FlipBit(long bit)
    {
        IsRotten = true;
        byte mask = (byte)(1 << (int)(bit & 7));
        _disk.Flip(bit >> 3, mask);
        _cache.Flip(bit >> 3, mask);
    }

    private void TearCached(long offset, int length, Prng random)
    {
        _disk.Grow(offset + length);
        int keptOutOf4 = (int)random.Between(0, 5);
        for (int at = 0; at < length; at += SectorBytes)
        {
            // Zeroes over zeroes are the same whether they arrive or not.
            bool matters = !_cache.IsHole(offset + at) || !_disk.IsHole(offset + at);
            if (matters && random.Chance(keptOutOf4, 4))
            {
                _disk.CopyFrom(_cache, offset + at, int.Min(SectorBytes, length - at));
            }
        }
    }
}
