using System;
using System.Collections.Generic;
using System.Numerics;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Reconciliation;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Finds where two states differ by descending into the ranges whose hashes differ. The cost grows with the difference
/// and with the logarithm of the state size.
/// </summary>
/// <remarks>
/// One request, a list of ranges, is in flight at a time. Its reply has one <see cref="RangePage"/> per range, in
/// order. Requests may be repeated and replies duplicated. Not thread-safe.
/// </remarks>
/// <param name="isByValue">
/// True compares values too and finds the smallest differing ranges. False finds the dots that only this side has.
/// </param>
/// <param name="replyBytesMax">The size limit of a reply.</param>
internal sealed class RangeComparison(RangeSums ours, bool isByValue, int replyBytesMax)
{
    /// <summary>If more ranges differ, the whole state is treated as different.</summary>
    internal const int DifferingMax = 4096;

    /// <summary>Ranges still to compare. Used as a stack, which keeps it short.</summary>
    private readonly List<DotRange> _open = [DotRange.Whole];
    private readonly List<DotRange> _next = [];
    private readonly List<DotRange> _differing = [];
    private readonly List<ulong> _onlyHere = [];
    private readonly RangeSum[] _sums = new RangeSum[DotRange.Fan];

    /// <summary>The number of ranges in the last request.</summary>
    private int _requested;

    internal bool IsDone => _open.Count == 0;

    /// <summary>Dots that this side has and the peer lacks.</summary>
    internal ReadOnlySpan<ulong> OnlyHere => CollectionsMarshal.AsSpan(_onlyHere);

    /// <summary>The smallest ranges that differ, ascending; or the whole range if there are too many.</summary>
    internal IReadOnlyList<DotRange> Differing => _differing;

    internal void WriteRequest(ByteBuffer target)
    {
        Invariant.Holds(!IsDone);
        int bytes = 0;
        for (_requested = 0; _requested < _open.Count; _requested++)
        {
            DotRange range = _open[^(_requested + 1)];
            bytes += RangePage.BytesMax(range.Bits);
            if (bytes > replyBytesMax && _requested > 0)
            {
                return;
            }

            RangePage.WriteRange(target, range);
        }
    }

    /// <summary>Processes a reply. A reply to an earlier request is ignored.</summary>
    /// <returns>False, with nothing changed, if it is malformed.</returns>
    internal bool TryTake(ReadOnlySpan<byte> reply)
    {
        int differing = _differing.Count;
        int onlyHere = _onlyHere.Count;
        _next.Clear();
        var reader = new ByteReader(reply);
        bool read = true;
        bool isMeant = !IsDone;
        for (int i = 1; i <= _requested && read && isMeant; i++)
        {
            read = RangePage.TryRead(ref reader, out RangePage page);
            isMeant = read && page.Range == _open[^i];
            if (isMeant)
            {
                Compare(page);
            }
        }

        read &= !isMeant || reader.IsAtEnd;
        if (!read || !isMeant)
        {
            _differing.RemoveRange(differing, _differing.Count - differing);
            _onlyHere.RemoveRange(onlyHere, _onlyHere.Count - onlyHere);
            return read;
        }

        _open.RemoveRange(_open.Count - _requested, _requested);
        _open.AddRange(_next);
        _requested = 0;
        EndIfTooMany();
        return true;
    }

    private void Compare(in RangePage page)
    {
        if (page.Range.Bits == DotRange.FanBits)
        {
            ulong lacking = ours.ReadDots(page.Range) & ~page.Filled;
            for (; lacking != 0; lacking &= lacking - 1)
            {
                _onlyHere.Add(page.Range.First + (ulong)BitOperations.TrailingZeroCount(lacking));
            }

            return;
        }

        ours.Read(page.Range, _sums);
        for (int i = 0; i < page.Range.ChildCount; i++)
        {
            // A range that only the peer has entries in matters only for a repair.
            if (page.Differs(i, _sums[i]) && (isByValue || _sums[i].Count > 0))
            {
                DotRange child = page.Range.Child(i);
                (isByValue && child.Bits == DotRange.FanBits ? _differing : _next).Add(child);
            }
        }
    }

    private void EndIfTooMany()
    {
        if (_differing.Count > DifferingMax)
        {
            _open.Clear();
            _differing.Clear();
            _differing.Add(DotRange.Whole);
        }
        else if (IsDone)
        {
            _differing.Sort(static (one, other) => one.First.CompareTo(other.First));
        }
    }
}
