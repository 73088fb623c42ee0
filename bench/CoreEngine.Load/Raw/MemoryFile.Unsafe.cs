using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace CoreEngine.Load.Raw;

/// <summary>Memory of files that are gone, for those that come: in huge pages where the system gives them, so that a
/// twin does not wait for the system's pages where the other one waits for a medium.</summary>
/// <remarks>Unsafe: addresses only; each stands in one place, a file or here. Any thread.</remarks>
internal sealed unsafe class ChunkStore : IDisposable
{
    internal const int ChunkBytes = 2 * 1024 * 1024;

    private readonly Stack<nint> _clean = new();
    private readonly Stack<nint> _free = new();

    /// <summary>Has so many chunks ready: a row of some seconds needs no more pages of the system while it is
    /// measured.</summary>
    internal void Reserve(int count)
    {
        lock (_free)
        {
            for (; count > 0; count--)
            {
                _clean.Push(Allocate());
            }
        }
    }

    /// <summary>A chunk of zeroes.</summary>
    internal nint Take()
    {
        lock (_free)
        {
            if (_clean.TryPop(out nint clean))
            {
                return clean;
            }

            if (!_free.TryPop(out nint chunk))
            {
                return Allocate();
            }

            NativeMemory.Clear((void*)chunk, ChunkBytes);
            return chunk;
        }
    }

    internal void Give(nint chunk)
    {
        lock (_free)
        {
            _free.Push(chunk);
        }
    }

    public void Dispose()
    {
        lock (_free)
        {
            while (_free.TryPop(out nint chunk) || _clean.TryPop(out chunk))
            {
                NativeMemory.AlignedFree((void*)chunk);
            }
        }
    }

    /// <summary>The advice is one: without huge pages all is as it was.</summary>
    private static nint Allocate()
    {
        nint chunk = (nint)NativeMemory.AlignedAlloc(ChunkBytes, ChunkBytes);
        _ = NativeMethods.AdviseHugePages(chunk, ChunkBytes);
        NativeMemory.Clear((void*)chunk, ChunkBytes);
        return chunk;
    }
}

/// <summary>A file in memory: chunks that are made at the first write into them; a hole reads as zeroes.</summary>
/// <remarks>
/// Unsafe: every access lies within one chunk, for it is cut at the chunks' ends; a caller's buffer is
/// alive and as long as it says, as with any ring. One thread.
/// </remarks>
internal sealed unsafe class MemoryFile(ChunkStore store)
{
    private readonly List<nint> _chunks = [];

    internal long Length { get; private set; }

    /// <summary>So many handles are open; a removed file ends with the last.</summary>
    internal int Handles { get; set; }

    internal bool IsRemoved { get; set; }

    internal void Write(long offset, nint buffer, int length)
    {
        int done = 0;
        while (done < length)
        {
            int part = PartAt(offset + done, length - done);
            byte* chunk = (byte*)ChunkAt(offset + done) + ((offset + done) % ChunkStore.ChunkBytes);
            new ReadOnlySpan<byte>((byte*)buffer + done, part).CopyTo(new Span<byte>(chunk, part));
            done += part;
        }

        Length = long.Max(Length, offset + length);
    }

    /// <returns>Bytes read: fewer at the end of the file.</returns>
    internal int Read(long offset, nint buffer, int length)
    {
        int wanted = (int)long.Clamp(Length - offset, 0, length);
        int done = 0;
        while (done < wanted)
        {
            int part = PartAt(offset + done, wanted - done);
            var target = new Span<byte>((byte*)buffer + done, part);
            int place = (int)((offset + done) / ChunkStore.ChunkBytes);
            if (place < _chunks.Count && _chunks[place] != 0)
            {
                byte* chunk = (byte*)_chunks[place] + ((offset + done) % ChunkStore.ChunkBytes);
                new ReadOnlySpan<byte>(chunk, part).CopyTo(target);
            }
            else
            {
                target.Clear();
            }

            done += part;
        }

        return wanted;
    }

    /// <summary>The file is so long, with zeroes from the offset on.</summary>
    internal void Zero(long offset, long length)
    {
        long done = 0;
        while (done < length)
        {
            int part = PartAt(offset + done, (int)long.Min(int.MaxValue, length - done));
            int place = (int)((offset + done) / ChunkStore.ChunkBytes);
            if (place < _chunks.Count && _chunks[place] != 0)
            {
                byte* chunk = (byte*)_chunks[place] + ((offset + done) % ChunkStore.ChunkBytes);
                new Span<byte>(chunk, part).Clear();
            }

            done += part;
        }

        Length = long.Max(Length, offset + length);
    }

    /// <summary>Gives the memory back.</summary>
    internal void Clear()
    {
        foreach (nint chunk in _chunks)
        {
            if (chunk != 0)
            {
                store.Give(chunk);
            }
        }

        _chunks.Clear();
        Length = 0;
    }

    private static int PartAt(long at, int rest) =>
        int.Min(rest, ChunkStore.ChunkBytes - (int)(at % ChunkStore.ChunkBytes));

    private nint ChunkAt(long at)
    {
        int place = (int)(at / ChunkStore.ChunkBytes);
        while (_chunks.Count <= place)
        {
            _chunks.Add(0);
        }

        if (_chunks[place] == 0)
        {
            _chunks[place] = store.Take();
        }

        return _chunks[place];
    }
}
