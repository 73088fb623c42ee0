using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The corrupt LSN ranges. Cursors skip them: their records are repaired or not requested.</summary>
/// <remarks>Shard's thread only. Grows by one element per corruption found.</remarks>
internal sealed class CorruptSpans
{
    private readonly List<(ulong From, ulong To)> _spans = [];

    internal int Count => _spans.Count;

    internal void Add(ulong from, ulong to)
    {
        Invariant.Holds(from < to);
        _spans.Add((from, to));
    }

    /// <summary>Whether any part of [from, to) is corrupt.</summary>
    internal bool Overlaps(ulong from, ulong to)
    {
        foreach ((ulong start, ulong end) in _spans)
        {
            if (start < to && from < end)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Returns the first LSN at or after this one that is outside all corrupt ranges.</summary>
    internal ulong Skip(ulong lsn)
    {
        // Ranges are unsorted and may be adjacent; one round per range is enough to skip them all.
        for (int round = 0; round < _spans.Count; round++)
        {
            ulong before = lsn;
            foreach ((ulong from, ulong to) in _spans)
            {
                lsn = lsn >= from && lsn < to ? to : lsn;
            }

            if (lsn == before)
            {
                break;
            }
        }

        return lsn;
    }
}
