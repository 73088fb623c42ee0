using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>The slabs of an arena as they were at a capture, read by one thread while another keeps changing
/// them.</summary>
/// <remarks>
/// Copy-on-write by pages of <see cref="PageBytes"/>: before the arena changes a page for the first time it keeps a
/// copy here. The reader copies a page, then checks whether a copy was kept meanwhile, and if so uses that one. This is
/// safe because the copy is published before the change begins. Memory: at most the pages that change while the view
/// lives.
/// </remarks>
internal sealed class BlockView(ReadOnlySpan<byte[]?> slabs, ReadOnlySpan<int> ends)
{
    internal const int PageBytes = 64 * 1024;

    private const int PagesPerSlab = BlockArena.SlabBytes / PageBytes;

    private readonly byte[]?[] _slabs = slabs.ToArray();
    private readonly int[] _ends = ends.ToArray();
    private readonly byte[]?[] _kept = new byte[slabs.Length * PagesPerSlab][];
    private bool _isEnded;

    /// <summary>Slabs, some of them empty.</summary>
    internal int Slabs => _slabs.Length;

    /// <summary>The approximate number of pages copied on write. Any thread may read it.</summary>
    internal int PagesKept { get; private set; }

    /// <summary>Ends the view, so that further reads fail. Callable from any thread.</summary>
    internal void End()
    {
        Volatile.Write(ref _isEnded, true);

        // The arena refers to this view until the next capture, which must not keep the copies alive.
        Interlocked.MemoryBarrier();
        Array.Clear(_kept);
    }

    /// <summary>Saves pages before they change. Runs on the arena's thread.</summary>
    internal void Keep(int slab, byte[] bytes, int offset, int length)
    {
        // A slab allocated after the capture at a reused index is not part of the view.
        if (slab >= _slabs.Length || _slabs[slab] != bytes || Volatile.Read(ref _isEnded))
        {
            return;
        }

        int last = int.Min(offset + length, _ends[slab]) - 1;
        for (int page = offset / PageBytes; page <= last / PageBytes && offset <= last; page++)
        {
            ref byte[]? kept = ref _kept[(slab * PagesPerSlab) + page];
            if (kept is null)
            {
                Volatile.Write(ref kept, bytes.AsSpan(page * PageBytes, PageBytes).ToArray());
                Interlocked.MemoryBarrier();
                PagesKept++;
            }
        }
    }

    /// <summary>Copies the part of a slab that was in use at the capture. Runs on the reader's thread.</summary>
    /// <param name="target">At least <see cref="BlockArena.SlabBytes"/> bytes.</param>
    /// <returns>Bytes in use.</returns>
    /// <exception cref="OperationCanceledException">The view has ended.</exception>
    internal int Read(int slab, Span<byte> target)
    {
        int end = _slabs[slab] is null ? 0 : _ends[slab];
        Read(new BlockAddress(slab, 0), target[..end]);
        Invariant.Holds(end <= BlockArena.SlabBytes);
        return end;
    }

    /// <summary>Fills the target with bytes that were in use at the capture. Runs on the reader's thread.</summary>
    /// <exception cref="OperationCanceledException">The view has ended.</exception>
    internal void Read(BlockAddress address, Span<byte> target)
    {
        for (int offset = address.Offset, length; !target.IsEmpty; offset += length, target = target[length..])
        {
            length = int.Min(target.Length, PageBytes - (offset % PageBytes));
            _slabs[address.Slab].AsSpan(offset, length).CopyTo(target);
            Interlocked.MemoryBarrier();
            byte[]? kept = Volatile.Read(ref _kept[(address.Slab * PagesPerSlab) + (offset / PageBytes)]);
            kept?.AsSpan(offset % PageBytes, length).CopyTo(target);
            if (Volatile.Read(ref _isEnded))
            {
                throw new OperationCanceledException("the view of the store has ended");
            }
        }
    }
}
