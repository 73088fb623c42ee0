using System.Collections.Generic;

namespace CoreEngine.Typed.Rows;

/// <summary>One enumeration of a table. Within a <see cref="DecodedLeaf"/> it only walks an array.</summary>
internal sealed class TableScan<TKey, TRow>(Table<TKey, TRow> table, RowCursor cursor, bool needsRows)
    where TKey : notnull
{
    private TableWork<TKey, TRow>? _work;
    private RowTree? _tree;
    private int _orderBytes;
    private int _leaves;

    /// <summary>The rows of the cursor's leaf, if they are shared.</summary>
    private KeyValuePair<TKey, TRow>[]? _shared;

    /// <summary>How many more of those are in the range.</summary>
    private int _left;

    internal bool TryNext(out KeyValuePair<TKey, TRow> pair)
    {
        if (_left > 0 && _work!.IsCurrent(_tree!))
        {
            _left--;
            pair = _shared![cursor.Step()];
            return true;
        }

        return TrySeek(out pair);
    }

    private bool TrySeek(out KeyValuePair<TKey, TRow> pair)
    {
        TableWork<TKey, TRow> work = table.Work;
        if (_work is null)
        {
            work.Reads?.AddScan(table.Codec.Ordinal, cursor, needsRows);
        }
        else if (_shared is not null)
        {
            _ = table.Codec.ReadKey(cursor.Place.Key, out _orderBytes);
        }

        (_work, _tree, _shared, _left, pair) = (work, work.Tree!, null, 0, default);
        if (!cursor.MoveNext(_tree, _orderBytes))
        {
            return false;
        }

        RowPlace place = cursor.Place;
        _leaves += place.Slot == 0 ? 1 : 0;
        _shared = needsRows ? work.Share(place.Leaf!, mayAdd: _leaves <= DecodedLeaf.CountPerScanMax) : null;
        _left = _shared is null ? 0 : cursor.CountInLeaf();
        pair = _shared is null ? work.Read(place, needsRows, out _orderBytes) : _shared[place.Slot];
        return true;
    }
}
