using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Administration;

/// <summary>An operator's request for the rows of a transactional class. It needs no class, and only reads, so any
/// thread can run it on a version from a replica, a backup or a directory.</summary>
/// <param name="Group">Empty if the operator has named none.</param>
internal sealed record RowRequest(string Group)
{
    /// <summary>Null lists the tables.</summary>
    private string? Table { get; init; }

    /// <summary>Null exports a range.</summary>
    private string? Key { get; init; }

    private string? From { get; init; }

    private string? To { get; init; }

    /// <exception cref="FormatException">The words are no request.</exception>
    internal static RowRequest Parse(string[] words) => words switch
    {
        ["list", var group] => new(group),
        ["get", var group, var table, var key] => new(group) { Table = table, Key = key },
        ["export", var group, var table] => new(group) { Table = table },
        ["export", _, _, "from", var first] => Parse(words[..3]) with { From = first },
        ["export", _, _, "to", var last] => Parse(words[..3]) with { To = last },
        ["export", _, _, "from", _, "to", var last] => Parse(words[..5]) with { To = last },
        _ => throw new FormatException(
            "expected: list GROUP, get GROUP TABLE KEY, or export GROUP TABLE [from KEY] [to KEY]"),
    };

    /// <param name="groups">The names of the groups that there are.</param>
    internal FormatException UnknownGroup(IEnumerable<string> groups) => new(
        $"{(Group is "" ? "name a group with --group" : $"there is no group '{Group}'")}; the groups are: "
        + List(groups));

    /// <param name="isKnown">The class is known not to be transactional.</param>
    internal FormatException NoRows(bool isKnown) => new(
        $"group '{Group}' has no rows{(isKnown ? "" : " here, or has not run its first transaction")}. Only a "
        + "transactional class has rows: a deterministic class, a SQLite class or another state machine does not");

    /// <summary>Checks the request, and returns its result as lines of JSON that are computed one by one.</summary>
    /// <param name="rows">A version that nobody changes.</param>
    /// <exception cref="FormatException">There is no such table or key.</exception>
    internal IEnumerable<string> Run(RowVersion rows, ulong index)
    {
        if (Table is null)
        {
            return ListTables(rows);
        }

        StoredTable[] tables = rows.Catalog.Tables;
        int at = Array.FindIndex(tables, it => it.Name == Table);
        var keys = new KeyText(at >= 0 ? tables[at] : throw new FormatException(
            $"group '{Group}' has no table '{Table}'; its tables are: {List(tables.Select(static it => it.Name))}"));
        RowTree tree = TreeOf(rows, RowVersion.FirstTable + at);
        if (Key is null)
        {
            byte[] BoundOf(string? text) => text is null ? [] : keys.Parse(text, isBound: true);
            return Export(tree, keys, BoundOf(From), BoundOf(To));
        }

        return tree.Find(keys.Parse(Key, isBound: false)) is { Exists: true } row
            ? [LineOf(row, keys, new())]
            : throw new FormatException($"the table '{Table}' has no key {JsonText.Quote(Key)} at index {index}");
    }

    private static string List(IEnumerable<string> names) =>
        names.Order(StringComparer.Ordinal).ToArray() is [_, ..] all ? string.Join(", ", all.Take(100)) : "none";

    /// <summary>A table that has never had a row may have no tree, and a reader must not add one.</summary>
    private static RowTree TreeOf(RowVersion rows, int id) => id < rows.Trees.Count ? rows.Trees[id] : new();

    private static IEnumerable<string> ListTables(RowVersion rows)
    {
        foreach ((int at, StoredTable table) in rows.Catalog.Tables.Index())
        {
            (RowTree tree, long bytes) = (TreeOf(rows, RowVersion.FirstTable + at), 0);
            for (RowPlace row = tree.From([]); row.Exists; row = tree.Next(row))
            {
                bytes += row.Key.Length + row.Value.Length;
            }

            yield return $"{{\"table\":{JsonText.Quote(table.Name)},\"rows\":{tree.Count},\"bytes\":{bytes},"
                + $"\"keyFormat\":{JsonText.Quote(new KeyText(table).Description)}}}";
        }

        yield return $"{{\"fields\":{TextOf(TreeOf(rows, RowVersion.FieldTree).Find([]).Value)}}}";
    }

    /// <param name="last">Every key that starts with it is in the range, so an empty one is no limit.</param>
    private static IEnumerable<string> Export(RowTree tree, KeyText keys, byte[] first, byte[] last)
    {
        var line = new StringBuilder();
        for (RowPlace row = tree.From(first); row.Exists && IsAtMost(row.Key, last); row = tree.Next(row))
        {
            yield return LineOf(row, keys, line);
        }
    }

    private static bool IsAtMost(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bound) =>
        key[..int.Min(key.Length, bound.Length)].SequenceCompareTo(bound) <= 0;

    private static string LineOf(RowPlace row, KeyText keys, StringBuilder line)
    {
        keys.Append(line.Clear().Append("{\"key\":"), row.Key);

        // The position of the row's shape precedes its JSON.
        var value = new ByteReader(row.Value);
        _ = value.TryVarint(out _);
        return line.Append(",\"row\":").Append(TextOf(value.Rest)).Append('}').ToString();
    }

    private static string TextOf(ReadOnlySpan<byte> json) => JsonText.Readable(Encoding.UTF8.GetString(json));
}
