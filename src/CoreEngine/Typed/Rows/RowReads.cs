using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Typed.Rows;

/// <summary>Stored keys of a table, whether or not they have rows.</summary>
/// <param name="Table">Its position among the release's tables.</param>
/// <param name="Below">All keys are lower. Null for no bound.</param>
/// <param name="ReadsRows">False if it matters only which keys exist.</param>
internal readonly record struct KeyRange(int Table, byte[] From, byte[]? Below, bool ReadsRows)
{
    /// <summary>The higher of two upper bounds.</summary>
    internal static byte[]? Higher(byte[]? left, byte[]? right) =>
        left is null || right is null ? null : left.SequenceCompareTo(right) >= 0 ? left : right;
}

/// <summary>What one run of a live query has read. It does not change after <see cref="Complete"/>.</summary>
/// <remarks>Nothing shows which fields a query reads, so they all count.</remarks>
internal sealed class RowReads(RowSchema schema)
{
    /// <summary>Of each table. Beyond it, neighbours are joined with the keys between them.</summary>
    private const int RangesMax = 1024;

    private static readonly Comparer<byte[]> Order =
        Comparer<byte[]>.Create(static (left, right) => left.SequenceCompareTo(right));

    /// <summary>How far a scan has come is known only when the query has returned.</summary>
    private List<(int Table, RowCursor Cursor, bool ReadsRows)>? _scans;

    internal List<KeyRange> Ranges { get; private set; } = [];

    /// <summary>The tables whose number of rows it has read.</summary>
    internal List<int> Counts { get; } = [];

    /// <summary>Whether two versions differ in something that every query may have read.</summary>
    internal static bool DifferForAll(RowVersion former, RowVersion latter) =>
        new RowDiff(former.Trees[RowVersion.FieldTree], latter.Trees[RowVersion.FieldTree]).MoveNext()
        || new RowDiff(former.Trees[RowVersion.CatalogTree], latter.Trees[RowVersion.CatalogTree]).MoveNext();

    internal void AddCount(int table)
    {
        if (!Counts.Contains(table))
        {
            Counts.Add(table);
        }
    }

    internal void AddScan(int table, RowCursor cursor, bool readsRows) =>
        (_scans ??= []).Add((table, cursor, readsRows));

    internal void Complete()
    {
        foreach ((int table, RowCursor cursor, bool readsRows) in _scans ?? [])
        {
            (byte[] from, byte[]? below) = cursor.Covered;
            Ranges.Add(new(table, from, below, readsRows));
        }

        _scans = null;
        Ranges = Ranges.Count <= RangesMax ? Ranges : [.. Ranges.GroupBy(static it => it.Table).SelectMany(Join)];
    }

    /// <summary>Whether the query could have another result in one version than in the other.</summary>
    internal bool Differ(RowVersion former, RowVersion latter) => former != latter
        && (DifferForAll(former, latter)
            || Counts.Exists(it => schema.TreeOf(former, it, out _).Count != schema.TreeOf(latter, it, out _).Count)
            || Ranges.Exists(it => Differ(it, former, latter)));

    private static IEnumerable<KeyRange> Join(IEnumerable<KeyRange> ranges) =>
        ranges.OrderBy(static it => it.From, Order).Chunk(((ranges.Count() - 1) / RangesMax) + 1).Select(
            static chunk => chunk.Aggregate(static (all, next) => all with
            {
                Below = KeyRange.Higher(all.Below, next.Below),
                ReadsRows = all.ReadsRows || next.ReadsRows,
            }));

    private bool Differ(KeyRange range, RowVersion former, RowVersion latter)
    {
        RowTree rows = schema.TreeOf(latter, range.Table, out _);
        var diff = new RowDiff(schema.TreeOf(former, range.Table, out _), rows, range.From, range.Below);
        while (diff.MoveNext())
        {
            if (range.ReadsRows || diff.ChangesKeys)
            {
                return true;
            }
        }

        return false;
    }
}
