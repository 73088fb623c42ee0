using System;
using System.Collections.Generic;

namespace CoreEngine.Typed.Rows;

/// <summary>Walks the rows in which two trees differ, by key. Neither tree may change meanwhile.</summary>
/// <remarks>It skips the pages that both share, so two versions of one tree cost about what has changed between them.
/// </remarks>
/// <param name="from">The lowest key of interest.</param>
/// <param name="below">All keys of interest are lower. Null for no bound.</param>
internal sealed class RowDiff(RowTree former, RowTree latter, byte[]? from = null, byte[]? below = null)
{
    private readonly Side _former = new(former.Root == latter.Root ? null : former.Root, from);
    private readonly Side _latter = new(former.Root == latter.Root ? null : latter.Root, from);

    /// <summary>No row if it was added.</summary>
    internal RowPlace Former { get; private set; }

    /// <summary>No row if it was removed.</summary>
    internal RowPlace Latter { get; private set; }

    internal ReadOnlySpan<byte> Key => (Latter.Exists ? Latter : Former).Key;

    /// <summary>The row was added or removed.</summary>
    internal bool ChangesKeys => Former.Exists != Latter.Exists;

    internal bool MoveNext()
    {
        while (TryReachRows())
        {
            int order = _former.Page is null ? 1
                : _latter.Page is null ? -1
                : _former.Row.Key.SequenceCompareTo(_latter.Row.Key);
            (Former, Latter) = (order <= 0 ? _former.Take() : default, order >= 0 ? _latter.Take() : default);
            if (below is not null && Key.SequenceCompareTo(below) >= 0)
            {
                return false;
            }

            if (order != 0 || !Former.Value.SequenceEqual(Latter.Value))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Moves each side to a row that is in no shared page, or to its end.</summary>
    /// <returns>False if both have ended.</returns>
    private bool TryReachRows()
    {
        while (_former.Page is not null || _latter.Page is not null)
        {
            if (_former.Row == _latter.Row)
            {
                _former.LeavePage();
                _latter.LeavePage();
            }
            else if (_former.Height == 0 && _latter.Height == 0)
            {
                if (!TrySkipSharedRows())
                {
                    return true;
                }
            }
            else if (_former.Child == _latter.Child)
            {
                _ = (_former.Take(), _latter.Take());
            }
            else
            {
                Descend();
            }
        }

        return false;
    }

    private void Descend()
    {
        (_former.Height >= _latter.Height ? _former : _latter).Descend();
        if (_former is { Height: > 0, Row.Slot: 0 } && _latter.Row.Slot == 0 && _latter.Height == _former.Height)
        {
            _latter.Page!.PreloadDifference(_former.Page!);
        }
    }

    /// <summary>Skips the rows that two leaves have in one array.</summary>
    private bool TrySkipSharedRows()
    {
        (RowPlace left, RowPlace right) = (_former.Row, _latter.Row);
        if (!left.Exists || !right.Exists || left.Slot != right.Slot)
        {
            return false;
        }

        int end = left.Leaf!.SharedUntil(right.Leaf!, left.Slot);
        _former.SkipTo(end);
        _latter.SkipTo(end);
        return end > left.Slot;
    }

    /// <summary>A position in one tree: at a row, at a child that has not been entered, or at the end.</summary>
    private sealed class Side
    {
        private readonly Stack<(RowPage Page, int Slot)> _parents = [];
        private readonly byte[]? _from;
        private int _slot;

        internal Side(RowPage? root, byte[]? from)
        {
            _from = from;
            for (RowPage? page = root; page?.Children is { } children; page = children[0])
            {
                Height++;
            }

            Enter(root);
        }

        /// <summary>Null at the end.</summary>
        internal RowPage? Page { get; private set; }

        /// <summary>0 in a leaf, and at the end.</summary>
        internal int Height { get; private set; }

        internal RowPlace Row => new(Page, _slot);

        internal RowPage? Child => Page?.Children?[_slot];

        internal RowPlace Take()
        {
            RowPlace row = Row;
            _slot++;
            LeaveIfDone();
            return row;
        }

        internal void Descend()
        {
            _parents.Push((Page!, _slot + 1));
            Height--;
            Enter(Child);
        }

        internal void LeavePage() => SkipTo(Page!.Count);

        internal void SkipTo(int slot)
        {
            _slot = slot;
            LeaveIfDone();
        }

        private void Enter(RowPage? page)
        {
            Page = page;
            _slot = page is null || _from is null ? 0
                : page.Children is null ? page.Search(_from, out _)
                : page.ChildOf(_from);
            LeaveIfDone();
        }

        private void LeaveIfDone()
        {
            while (_slot == Page?.Count)
            {
                (Page, _slot, Height) =
                    _parents.TryPop(out var parent) ? (parent.Page, parent.Slot, Height + 1) : (null, 0, 0);
            }
        }
    }
}
