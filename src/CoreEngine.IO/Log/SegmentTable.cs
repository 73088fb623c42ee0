using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>A segment in use, which holds the LSNs [Base, End).</summary>
/// <param name="Sequence">The number in its file name.</param>
/// <param name="Base">The LSN of its first batch; a multiple of <see cref="LogFormat.StreamBytes"/>.</param>
/// <param name="End">The next segment's base; <see cref="ulong.MaxValue"/> for the newest segment.</param>
/// <param name="Generation">The generation that its pages are sealed with.</param>
/// <param name="IsRecyclable">The file is known to be full-size and uncompressed, so it may be recycled.</param>
internal readonly record struct SegmentEntry(
    ulong Sequence, ulong Base, ulong End, SegmentGeneration Generation, bool IsRecyclable)
{
    /// <summary>The LSN range to read for one page: whole compressed blocks, except in the newest segment.</summary>
    /// <param name="bytes">The size limit, a multiple of 4 KiB; an older segment gets at least one block.</param>
    /// <returns>[From, To), which may extend past the segment's end.</returns>
    internal (ulong From, ulong To) WindowAt(ulong lsn, int bytes)
    {
        long pages = bytes / LogFormat.PageBytes;
        if (End == ulong.MaxValue)
        {
            return (lsn, lsn + ((ulong)pages * LogFormat.StreamBytes));
        }

        long page = LogFormat.FileOffset(Base, lsn) / LogFormat.PageBytes;
        long first = page / CompressedBlock.Pages * CompressedBlock.Pages;
        long end = first + long.Max(CompressedBlock.Pages, pages / CompressedBlock.Pages * CompressedBlock.Pages);

        // The first block is never compressed, and the segment's header is no part of the stream.
        return (LsnOf(first == 0 ? page : first), LsnOf(end));
    }

    private ulong LsnOf(long page) => Base + ((ulong)(page - LogFormat.HeaderPages) * LogFormat.StreamBytes);
}

/// <summary>Maps LSNs to segments. Shard's thread only.</summary>
internal sealed class SegmentTable
{
    /// <summary>
    /// Sequence numbers are consecutive, even across lost files, and each segment ends at the next one's base. Only the
    /// last is written to, and it is never removed.
    /// </summary>
    private readonly List<SegmentEntry> _segments = new(64);

    internal int Count => _segments.Count;

    internal SegmentEntry Newest => _segments[^1];

    internal SegmentEntry Oldest => _segments[0];

    /// <summary>From the oldest to the newest; valid until the table changes.</summary>
    internal ReadOnlySpan<SegmentEntry> All => CollectionsMarshal.AsSpan(_segments);

    /// <summary>Adds the next segment and ends the previous one at its base.</summary>
    internal void Add(ulong sequence, ulong baseLsn, in SegmentGeneration generation, bool isRecyclable = true)
    {
        if (_segments.Count > 0)
        {
            Invariant.Holds(sequence == Newest.Sequence + 1);
            Invariant.Holds(baseLsn >= Newest.Base);
            _segments[^1] = Newest with { End = baseLsn };
        }

        _segments.Add(new SegmentEntry(sequence, baseLsn, ulong.MaxValue, generation, isRecyclable));
    }

    /// <summary>Whether the segment is in the table and <see cref="SegmentEntry.IsRecyclable"/>.</summary>
    internal bool IsRecyclable(ulong sequence) =>
        _segments.Exists(segment => segment.Sequence == sequence && segment.IsRecyclable);

    /// <summary>Marks a segment before a compressed file replaces it. False if it has been deleted.</summary>
    internal bool TryReplace(ulong sequence)
    {
        int index = _segments.FindIndex(segment => segment.Sequence == sequence);
        if (index >= 0)
        {
            _segments[index] = _segments[index] with { IsRecyclable = false };
        }

        return index >= 0;
    }

    /// <summary>Finds the first segment that ends after an LSN. False if that is already the oldest.</summary>
    internal bool TryFindNeeded(ulong needed, out SegmentEntry oldest)
    {
        int index = 0;
        while (index + 1 < _segments.Count && _segments[index].End <= needed)
        {
            index++;
        }

        oldest = _segments[index];
        return index > 0;
    }

    /// <summary>Moves the segments before a sequence number from the table to a queue.</summary>
    internal void DropBelow(ulong sequence, Queue<SegmentEntry> dropped)
    {
        int gone = 0;
        while (_segments[gone].Sequence < sequence)
        {
            dropped.Enqueue(_segments[gone]);
            gone++;
        }

        _segments.RemoveRange(0, gone);
    }

    internal bool TryFind(ulong lsn, out SegmentEntry segment)
    {
        for (int i = _segments.Count - 1; i >= 0; i--)
        {
            if (_segments[i].Base <= lsn)
            {
                segment = _segments[i];
                return lsn < segment.End;
            }
        }

        segment = default;
        return false;
    }
}
