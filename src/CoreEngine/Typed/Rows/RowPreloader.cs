using System;
using System.Runtime.CompilerServices;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Loads the rows that the next few entries of a batch will change into the CPU's cache.</summary>
/// <remarks>In a large table, a search waits for memory at each level. Several searches that descend side by side wait
/// only once. It changes nothing, and skips what it cannot read.</remarks>
internal ref struct RowPreloader(ReadOnlySpan<byte> records)
{
    private const int SearchesMax = 32;

    /// <summary>A smaller table is probably in the cache.</summary>
    private const int RowsMin = 2048;

    private readonly ReadOnlySpan<byte> _records = records;

    /// <summary>Where the records that have been preloaded end, and the index of the last.</summary>
    private (int Bytes, ulong Index) _done;

    /// <summary>Call it before each entry is applied.</summary>
    internal void Reach(ulong index, RowVersion rows)
    {
        if (index <= _done.Index)
        {
            return;
        }

        Searches searches = default;
        int count = 0;
        while (count < SearchesMax && _done.Bytes < _records.Length)
        {
            ReadOnlySpan<byte> record = _records[_done.Bytes..];
            _done = (_done.Bytes + RecordHeader.SizeAt(record, out _), RecordHeader.IndexOf(record));
            count += Collect(EntryCodec.ResultOf(record), rows, searches[count..]);
        }

        Descend(searches[..count]);
    }

    /// <returns>How many searches it has added.</returns>
    private readonly int Collect(ReadOnlySpan<byte> result, RowVersion rows, scoped Span<Search> searches)
    {
        ResultKind kind = ResultHead.Read(result, out ReadOnlySpan<byte> body).Kind;
        var reader = new FieldReader(kind == ResultKind.Whole ? body : default);
        _ = reader.Bytes(int.MaxValue);
        int count = 0;
        while (count < searches.Length && reader is { IsValid: true, IsComplete: false })
        {
            // The frame of effects reads as a change of the catalog, unless it is too long for a key.
            (int id, _, ulong before, ulong after) =
                RowChanges.Read(ref reader, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value);
            if (rows.RootIfLarge(id, RowsMin) is { } root && _records.Overlaps(key, out int start))
            {
                searches[count++] = new(root, start, key.Length, (long)(before + after) + value.Length);
            }
        }

        return count;
    }

    private readonly void Descend(scoped Span<Search> searches)
    {
        for (bool hasMore = true; hasMore;)
        {
            hasMore = false;
            foreach (ref Search search in searches)
            {
                search.Page =
                    search.Page?.Preload(_records.Slice(search.KeyStart, search.KeyLength), search.ValueBytes);
                hasMore |= search.Page is not null;
            }
        }
    }

    private record struct Search(RowPage? Page, int KeyStart, int KeyLength, long ValueBytes);

    [InlineArray(SearchesMax)]
    private struct Searches
    {
        private Search _first;
    }
}
