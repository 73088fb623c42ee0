using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Log;

/// <summary>A range of persisted entries of one term that can no longer be read (CTRL, FAST'18).</summary>
/// <param name="Checksum">The checksum of their records' checksums, in order.</param>
/// <param name="IsChecked">Whether the checksum covers exactly this range.</param>
internal readonly record struct Hole(ulong First, ulong Last, ulong Term, uint Checksum, bool IsChecked);

/// <summary>The unreadable ranges of a log, disjoint and in ascending order. Normally empty.</summary>
internal sealed class LogHoles
{
    /// <summary>Null before the first hole, to keep idle groups small.</summary>
    private List<Hole>? _holes;

    internal int Count => _holes?.Count ?? 0;

    /// <summary>The hole to repair first: the lowest that blocks the state machine, otherwise the lowest.</summary>
    internal Hole Wanted(ulong applied)
    {
        foreach (Hole hole in All)
        {
            if (hole.Last > applied)
            {
                return hole;
            }
        }

        return All[0];
    }

    internal ReadOnlySpan<Hole> All => System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_holes);

    /// <summary>The index before the first hole. A replica acknowledges no further.</summary>
    internal ulong ReadableLast => _holes is [Hole lowest, ..] ? lowest.First - 1 : ulong.MaxValue;

    /// <summary>The highest index that can be applied. Holes among applied entries do not matter.</summary>
    internal ulong ReadableAfter(ulong applied)
    {
        foreach (Hole hole in All)
        {
            if (hole.Last > applied)
            {
                return ulong.Max(applied, hole.First - 1);
            }
        }

        return ulong.MaxValue;
    }

    /// <summary>Whether any entry of the range is unreadable.</summary>
    internal bool Touches(ulong first, ulong last)
    {
        foreach (Hole hole in All)
        {
            if (hole.First <= last && first <= hole.Last)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Adds a hole, which must not overlap another.</summary>
    internal void Add(in Hole hole)
    {
        Invariant.Holds(hole.First > 0);
        Invariant.Holds(hole.First <= hole.Last);
        _holes ??= [];
        int at = 0;
        while (at < _holes.Count && _holes[at].First < hole.First)
        {
            at++;
        }

        Invariant.Holds(!Touches(hole.First, hole.Last));
        _holes.Insert(at, hole);
    }

    /// <summary>Removes a range that has been repaired or is covered by a snapshot.</summary>
    internal void Fill(ulong first, ulong last)
    {
        if (_holes is null)
        {
            return;
        }

        for (int i = _holes.Count - 1; i >= 0; i--)
        {
            Hole hole = _holes[i];
            if (hole.First > last || first > hole.Last)
            {
                continue;
            }

            _holes.RemoveAt(i);
            if (hole.Last > last)
            {
                _holes.Insert(i, hole with { First = last + 1, IsChecked = false });
            }

            if (hole.First < first)
            {
                _holes.Insert(i, hole with { Last = first - 1, IsChecked = false });
            }
        }
    }

    internal void TruncateTo(ulong index)
    {
        if (Count > 0)
        {
            Fill(index + 1, ulong.MaxValue);
        }
    }
}
