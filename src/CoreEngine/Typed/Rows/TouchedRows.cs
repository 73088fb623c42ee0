using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>A part of <see cref="TouchedRows{TRow}.Bytes"/>. The default stands for none.</summary>
internal readonly record struct ByteRange(int Start, int Length);

internal struct TouchedRow<TRow>
{
    /// <summary>The key without its spelling.</summary>
    internal ByteRange Order;

    /// <summary>The stored key that the tree has now; none if the row was removed.</summary>
    internal ByteRange Key;

    /// <summary>The stored key and value from before the transaction; none if the row is new.</summary>
    internal ByteRange OldKey, OldValue;

    /// <summary>The value as this release would write it if nothing changes.</summary>
    internal ByteRange Unchanged;
    internal TRow Row;
    internal bool MayDiffer;

    /// <summary>The tree has the new value.</summary>
    internal bool IsWritten;

    internal readonly bool Exists => Key.Length > 0;
}

/// <summary>The rows of one table that a transaction has touched, by the order of their keys.</summary>
internal sealed class TouchedRows<TRow> : IEqualityComparer<ByteRange>,
    IAlternateEqualityComparer<ReadOnlySpan<byte>, ByteRange>
{
    /// <summary>Most commands touch so few rows that comparing them all is faster than hashing.</summary>
    private const int UnindexedMax = 8;

    private TouchedRow<TRow>[] _rows = new TouchedRow<TRow>[UnindexedMax];
    private Dictionary<ByteRange, int>? _index;

    internal ByteBuffer Bytes { get; } = new();

    internal int Count { get; private set; }

    internal int Capacity => _rows.Length;

    /// <summary>Valid until the next <see cref="Add"/>.</summary>
    internal ref TouchedRow<TRow> this[int position] => ref _rows[position];

    internal ReadOnlySpan<byte> this[ByteRange range] => Bytes.Written.Slice(range.Start, range.Length);

    public bool Equals(ByteRange x, ByteRange y) => this[x].SequenceEqual(this[y]);

    public bool Equals(ReadOnlySpan<byte> alternate, ByteRange other) => alternate.SequenceEqual(this[other]);

    public int GetHashCode(ByteRange obj) => GetHashCode(this[obj]);

    public int GetHashCode(ReadOnlySpan<byte> alternate)
    {
        var hash = default(HashCode);
        hash.AddBytes(alternate);
        return hash.ToHashCode();
    }

    public ByteRange Create(ReadOnlySpan<byte> alternate) => Keep(alternate);

    /// <returns>The row's position, or -1.</returns>
    internal int Find(ReadOnlySpan<byte> order)
    {
        if (Count > UnindexedMax)
        {
            return _index!.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(order, out int found) ? found : -1;
        }

        int at = Count - 1;
        while (at >= 0 && !Equals(order, _rows[at].Order))
        {
            at--;
        }

        return at;
    }

    /// <param name="stored">The row as it is before the transaction, if there is one.</param>
    /// <returns>The row's position.</returns>
    internal int Add(ReadOnlySpan<byte> order, RowPlace stored)
    {
        if (Count == _rows.Length)
        {
            Array.Resize(ref _rows, 2 * Count);
        }

        ref TouchedRow<TRow> row = ref _rows[Count++];
        row.Key = row.OldKey = stored.Exists ? Keep(stored.Key) : default;
        row.Order = stored.Exists ? row.Key with { Length = order.Length } : Keep(order);
        row.Unchanged = row.OldValue = stored.Exists ? Keep(stored.Value) : default;
        for (int at = _index?.Count ?? 0; at < Count && Count > UnindexedMax; at++)
        {
            (_index ??= new(this)).Add(_rows[at].Order, at);
        }

        return Count - 1;
    }

    internal ByteRange Keep(ReadOnlySpan<byte> bytes)
    {
        Bytes.Raw(bytes);
        return new(Bytes.Length - bytes.Length, bytes.Length);
    }

    internal void Clear()
    {
        Array.Clear(_rows, 0, Count);
        _index?.Clear();
        Bytes.Clear();
        Count = 0;
    }
}
