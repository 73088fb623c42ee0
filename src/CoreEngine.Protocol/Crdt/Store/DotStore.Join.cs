using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The join of two whole states.</summary>
internal sealed partial class DotStore
{
    /// <summary>A smaller store is not worth compacting.</summary>
    private const long SparseBytesMin = 128 * 1024;

    /// <summary>A store with more entries is compacted only if the copy is small beside it.</summary>
    private const int DenseEntriesMax = 64 * 1024;

    /// <summary>During a copy, maps the source store's object rows to rows here; 0 if not mapped yet.</summary>
    private int[] _rows = [];

    /// <summary>Joins another state: drops the entries that it has removed, and adds those not yet seen here.</summary>
    /// <param name="known">The events that this state reflects; the caller joins the contexts afterwards.</param>
    /// <param name="theirs">The events that the other one reflects.</param>
    internal void Join(DotStore other, CausalContext known, CausalContext theirs)
    {
        if (Digest != other.Digest || Count != other.Count)
        {
            JoinOther(other, known, theirs);
        }

        // Otherwise the entries are equal, and the join changes nothing.
    }

    private void JoinOther(DotStore other, CausalContext known, CausalContext theirs)
    {
        // Entries that are joined in place bypass the journals.
        Journals = null;

        // The fast path compares version vectors only, so it cannot handle gaps.
        bool isWhole = _views.Count == 0 && !known.HasGaps && !theirs.HasGaps;
        bool isCopying = false;
        int actors = int.Max(_columnCount, other._columnCount);
        for (int actor = 0; actor < actors; actor++)
        {
            actor = isWhole ? JoinInPlace(other, known.Vector.Sequences, theirs.Vector.Sequences, actor) : actor;
            if (actor == actors)
            {
                break;
            }

            DotColumn? mine = actor < _columns.Length ? _columns[actor] : null;
            DotColumn? column = actor < other._columns.Length ? other._columns[actor] : null;
            if (TryUpdateInPlace(mine, other, column, known, theirs))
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

        Commit();
    }

    /// <summary>Removes the entries that the other side has seen but no longer has.</summary>
    private void RemoveUnseen(DotColumn mine, DotColumn? column, int actor, CausalContext theirs)
    {
        var walk = new ColumnWalk(column);
        ulong first = (ulong)actor << Dot.SequenceBits;
        Collect(mine, ref walk, first, first | theirs.Vector[actor]);
        foreach ((ulong from, ulong last) in theirs.RunsOf(actor))
        {
            Collect(mine, ref walk, from, last);
        }

        foreach (ulong dot in _toRemove)
        {
            _ = Remove(dot);
        }

        // The entries that are copied next reuse the space.
        Commit();
        _toRemove.Clear();
    }

    /// <summary>Collects the dots in an inclusive range that the other side lacks.</summary>
    private void Collect(DotColumn mine, ref ColumnWalk walk, ulong first, ulong last)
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

    /// <summary>
    /// The dots up to <paramref name="last"/>. Later ones belong to the next run, so the walk must stop.
    /// </summary>
    private static ReadOnlySpan<ulong> Through(ReadOnlySpan<ulong> dots, ulong last)
    {
        if (dots.IsEmpty || dots[^1] <= last)
        {
            return dots;
        }

        int at = dots.BinarySearch(last);
        return dots[..(at < 0 ? ~at : at + 1)];
    }

    // Scratch lists of dots to remove and source slots to copy. Empty between calls.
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
                // Skip the dots that both sides have.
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

        // Copy afterwards, because adding entries would change the column that is being walked.
        foreach (int slot in _toCopy)
        {
            Copy(other, slot);
        }

        _toCopy.Clear();
    }

    /// <summary>Resets the row mapping. Call it before <see cref="Copy"/>.</summary>
    internal void BeginCopy(DotStore other)
    {
        _rows = _rows.Length < other.Objects.RowsUsed ? new int[2 * other.Objects.RowsUsed] : _rows;
        _rows.AsSpan(0, other.Objects.RowsUsed).Clear();
    }

    /// <summary>Adds an entry of another store, whose dot must be absent here.</summary>
    internal void Copy(DotStore other, int slot)
    {
        ref readonly DotEntry entry = ref other[slot];
        _ = Add(entry.Dot, RowOf(other, entry.Object), other.ElementOf(slot), other.ValueOf(slot), entry.Mark);
    }

    /// <summary>Whether the store is mostly unused space and can be compacted now.</summary>
    internal bool IsSparse =>
        BytesReserved >= SparseBytesMin
        && (Count <= DenseEntriesMax || 4 * (Arena.BytesInUse + (2L * EntryBytes * Count)) < BytesReserved)
        && (Count < _entries.Length / 4 || Arena.IsSparse)
        && _views.Count == 0 && _retired.Count == 0 && _changes.Count == 0;

    /// <summary>Returns a compact copy, which takes over the file.</summary>
    internal DotStore ToDense()
    {
        var dense = new DotStore { Placement = Placement, _file = _file };
        dense.BeginCopy(this);
        foreach (DotColumn? column in Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    dense.Move(this, slot);
                }
            }
        }

        _file = null;
        dense.Commit();
        Invariant.Holds(dense.Digest == Digest);
        return dense;
    }

    /// <summary>Finds or creates the row for an object of another store.</summary>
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

    /// <summary>A forward cursor for merging a column with another.</summary>
    private ref struct ColumnWalk(DotColumn? column)
    {
        private int _block;
        private int _at;

        /// <summary>Skips the dots that match the given ones, and returns their number.</summary>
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

        /// <summary>Advances past a dot, and returns whether the column has it.</summary>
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
