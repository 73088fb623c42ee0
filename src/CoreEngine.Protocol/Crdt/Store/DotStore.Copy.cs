using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Copies entries between stores, for joins and for compaction.</summary>
internal sealed partial class DotStore
{
    /// <summary>A smaller store is not worth compacting.</summary>
    private const long SparseBytesMin = 128 * 1024;

    /// <summary>A store with more entries is compacted only if the copy is small beside it.</summary>
    private const int DenseEntriesMax = 64 * 1024;

    /// <summary>During a copy, maps the source store's object rows to rows here; 0 if not mapped yet.</summary>
    private int[] _rows = [];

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
}
