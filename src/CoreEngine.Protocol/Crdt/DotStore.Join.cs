using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The join of two whole states.</summary>
internal sealed partial class DotStore
{
    /// <summary>Less memory is not worth a copy.</summary>
    private const long SparseBytesMin = 128 * 1024;

    /// <summary>More entries are not copied at once: that would take the shard's thread for too long.</summary>
    private const int DenseEntriesMax = 64 * 1024;

    private int[] _rows = [];

    /// <summary>Joins another state: what one side has removed goes, what it has not seen comes.</summary>
    /// <param name="known">The events that this state reflects; the caller joins the contexts afterwards.</param>
    /// <param name="theirs">The events that the other one reflects.</param>
    internal void Join(DotStore other, CausalContext known, CausalContext theirs)
    {
        if (Digest != other.Digest || Count != other.Count)
        {
            JoinOther(other, known, theirs);
        }

        // Else equal entries, whatever each side has seen come and go.
    }

    private void JoinOther(DotStore other, CausalContext known, CausalContext theirs)
    {
        // Gaps are known one by one: what lies in them has no short way.
        bool isWhole = _views.Count == 0 && !known.HasGaps && !theirs.HasGaps;
        bool isCopying = false;
        int actors = int.Max(_columnCount, other._columnCount);
        for (int actor = 0; actor < actors; actor++)
        {
            actor = isWhole ? Succeed(other, known.Vector.Sequences, theirs.Vector.Sequences, actor) : actor;
            if (actor == actors)
            {
                break;
            }

            DotColumn? mine = actor < _columns.Length ? _columns[actor] : null;
            DotColumn? column = actor < other._columns.Length ? other._columns[actor] : null;
            if (TrySucceed(mine, other, column, known, theirs))
            {
                continue;
            }

            if (mine is { Count: > 0 })
            {
                RemoveUnseen(mine, column, actor, theirs);
            }

            if (column is { Count: > 0 })
            {
                if (!isCopying)
                {
                    BeginCopy(other);
                    isCopying = true;
                }

                AddUnseen(other, column, known);
            }
        }

        Keep();
    }

    /// <summary>What the other side knows and does not have, it has removed.</summary>
    private void RemoveUnseen(DotColumn mine, DotColumn? column, int actor, CausalContext theirs)
    {
        var walk = new ColumnWalk(column);
        ulong first = (ulong)actor << Dot.SequenceBits;
        Gather(mine, ref walk, first, first | theirs.Vector[actor]);
        foreach ((ulong from, ulong last) in theirs.RunsOf(actor))
        {
            Gather(mine, ref walk, from, last);
        }

        foreach (ulong dot in _toRemove)
        {
            _ = Remove(dot);
        }

        _toRemove.Clear();
    }

    /// <summary>Finds the entries between two events that the other side does not have.</summary>
    private void Gather(DotColumn mine, ref ColumnWalk walk, ulong first, ulong last)
    {
        int block = mine.BlockOf(first, out int at);
        for (; block < mine.BlockCount; block++)
        {
            ReadOnlySpan<ulong> all = mine.DotsOf(block);
            ReadOnlySpan<ulong> dots = Through(all, last);
            while (at < dots.Length)
            {
                at += walk.SkipEqual(dots[at..]);
                if (at == dots.Length)
                {
                    break;
                }

                if (!walk.MoveTo(dots[at]))
                {
                    _toRemove.Add(dots[at]);
                }

                at++;
            }

            if (dots.Length < all.Length)
            {
                return;
            }

            at = 0;
        }
    }

    /// <summary>Those up to an event. What lies behind it belongs to the next run: the walk must not go past.</summary>
    private static ReadOnlySpan<ulong> Through(ReadOnlySpan<ulong> dots, ulong last)
    {
        if (dots.IsEmpty || dots[^1] <= last)
        {
            return dots;
        }

        int at = dots.BinarySearch(last);
        return dots[..(at < 0 ? ~at : at + 1)];
    }

    private readonly System.Collections.Generic.List<ulong> _toRemove = [];
    private readonly System.Collections.Generic.List<int> _toCopy = [];

    private void AddUnseen(DotStore other, DotColumn column, CausalContext known)
    {
        int actor = (int)(column.DotsOf(0)[0] >> Dot.SequenceBits);
        var walk = new ColumnWalk(actor < _columns.Length ? _columns[actor] : null);
        for (int block = 0; block < column.BlockCount; block++)
        {
            ReadOnlySpan<ulong> dots = column.DotsOf(block);
            ReadOnlySpan<int> slots = column.SlotsOf(block);
            int at = 0;
            while (at < dots.Length)
            {
                // An event that is appended here ends the equal stretch: all behind it are new too, or known.
                at += walk.SkipEqual(dots[at..]);
                if (at == dots.Length)
                {
                    break;
                }

                if (!known.Covers(dots[at]) && !walk.MoveTo(dots[at]))
                {
                    _toCopy.Add(slots[at]);
                }

                at++;
            }
        }

        // Not on the way: the column that is walked along would move.
        foreach (int slot in _toCopy)
        {
            Copy(other, slot);
        }

        _toCopy.Clear();
    }

    /// <summary>Entries of another store are about to be copied.</summary>
    internal void BeginCopy(DotStore other)
    {
        _rows = _rows.Length < other.Objects.RowsUsed ? new int[2 * other.Objects.RowsUsed] : _rows;
        _rows.AsSpan(0, other.Objects.RowsUsed).Clear();
    }

    /// <summary>Adds an entry of another store, whose dot is not here.</summary>
    internal void Copy(DotStore other, int slot)
    {
        ref readonly DotEntry entry = ref other[slot];
        _ = Add(entry.Dot, RowOf(other, entry.Object), other.ElementOf(slot), other.ValueOf(slot), entry.Mark);
    }

    /// <summary>Much was removed, and nobody reads it any more: what is left would have room in a quarter of the
    /// memory.</summary>
    internal bool IsSparse =>
        (BytesReserved >= SparseBytesMin && Count <= DenseEntriesMax)
        && (Count < _entries.Length / 4 || Arena.IsSparse)
        && _views.Count == 0 && _retired.Count == 0 && _changes.Count == 0;

    /// <summary>The same entries with no more memory than they need.</summary>
    internal DotStore ToDense()
    {
        var dense = new DotStore();
        dense.BeginCopy(this);
        foreach (DotColumn? column in Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    dense.Copy(this, slot);
                }
            }
        }

        dense.Keep();
        Invariant.Holds(dense.Digest == Digest);
        return dense;
    }

    /// <summary>The row here of an object there.</summary>
    private int RowOf(DotStore other, int row)
    {
        if (row == 0 || _rows[row] != 0)
        {
            return row == 0 ? 0 : _rows[row];
        }

        ref ObjectRow theirs = ref other.Objects[row];
        int parent = RowOf(other, theirs.Parent);
        _rows[row] = Objects.Open(parent, theirs.Kind, other.Objects.NameOf(row));
        return _rows[row];
    }

    /// <summary>Goes along a column beside another one.</summary>
    private ref struct ColumnWalk(DotColumn? column)
    {
        private int _block;
        private int _at;

        /// <summary>How many dots are the same from here on in both, within a block of each.</summary>
        internal int SkipEqual(ReadOnlySpan<ulong> dots)
        {
            int skipped = 0;
            while (column is not null && _block < column.BlockCount && skipped < dots.Length)
            {
                ReadOnlySpan<ulong> rest = column.DotsOf(_block)[_at..];
                int same = rest.CommonPrefixLength(dots[skipped..]);
                skipped += same;
                _at += same;
                if (same < rest.Length)
                {
                    break;
                }

                _block++;
                _at = 0;
            }

            return skipped;
        }

        /// <summary>Goes to a dot, which lies further on; true when it is there.</summary>
        internal bool MoveTo(ulong dot)
        {
            while (column is not null && _block < column.BlockCount)
            {
                ReadOnlySpan<ulong> dots = column.DotsOf(_block);
                while (_at < dots.Length && dots[_at] < dot)
                {
                    _at++;
                }

                if (_at < dots.Length)
                {
                    bool isHere = dots[_at] == dot;
                    _at += isHere ? 1 : 0;
                    return isHere;
                }

                _block++;
                _at = 0;
            }

            return false;
        }
    }
}
