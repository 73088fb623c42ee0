using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Runtime.InteropServices;
using System.Text;
using CoreEngine.Model;
using static CoreEngine.Typed.Codecs.JsonTree;

namespace CoreEngine.Sqlite;

/// <summary>Hashes the rows that a command has written in R*Tree tables, whatever the shape of each tree.</summary>
/// <remarks>SQLite's hooks report only the table that maps row IDs to nodes. A row that moves to another node is
/// replaced there. One that the command writes is inserted or deleted, and is read back afterwards.</remarks>
internal sealed class ChangedBoxes
{
    private const string Trees = """
        SELECT t.name FROM pragma_table_list AS t JOIN pragma_table_list AS map ON map.name = t.name || '_rowid'
        WHERE t.schema = 'main' AND t.type = 'virtual' AND map.schema = 'main' AND map.type = 'shadow'
        """;

    private List<Tree> _trees = [];

    /// <summary>The row of the last change, if that was a deletion. An insertion then only replaces it.</summary>
    private (Tree Tree, long Rowid)? _leaving;

    internal void Load(DbConnection connection) =>
        _trees = connection.Query(Trees, static row => new Tree(row.GetString(0)));

    internal void Clear()
    {
        _leaving = null;
        _trees.ForEach(static tree => tree.Rowids.Clear());
    }

    /// <summary>A row of a virtual table's own storage is about to be inserted, deleted or replaced.</summary>
    internal void OnWriting(ReadOnlySpan<byte> table, long rowid, bool isInsert)
    {
        if (Find(table) is { } tree)
        {
            _ = isInsert && _leaving != (tree, rowid) && tree.Rowids.Add(rowid);
            _leaving = isInsert ? null : (tree, rowid);
        }
    }

    internal void OnDeleted(ReadOnlySpan<byte> table, long rowid) => Find(table)?.Rowids.Add(rowid);

    /// <param name="mayHaveChangedSchema">The command may have dropped or renamed a tree.</param>
    internal ulong Hash(DbConnection connection, bool mayHaveChangedSchema)
    {
        ulong sum = 0;
        foreach (Tree tree in _trees)
        {
            if (tree.Rowids.Count > 0
                && (!mayHaveChangedSchema || connection.Column<string>(Trees).Contains(tree.Name)))
            {
                sum = unchecked(sum + Hash(connection, tree));
            }
        }

        return sum;
    }

    private static ulong Hash(DbConnection connection, Tree tree)
    {
        // An R*Tree's first column is its row ID, and a column of the application's may be called rowid.
        tree.Select ??= $"SELECT * FROM main.{SqlText.Quote(tree.Name)} WHERE " + SqlText.Quote(
            connection.Column<string>("SELECT name FROM pragma_table_info($1, 'main')", tree.Name)[0]) + " = $1";
        using DbCommand select = connection.Command(tree.Select, 0L);
        ulong sum = 0;
        foreach (long rowid in tree.Rowids)
        {
            select.Parameters[0].Value = rowid;
            using DbDataReader row = select.ExecuteReader();
            ulong hash = Mix(Crc32C.Compute(tree.Map, 0), unchecked((ulong)rowid));
            for (int column = row.Read() ? row.FieldCount - 1 : 0; column > 0; column--)
            {
                hash = Mix(hash, HashOf(row.GetValue(column)));
            }

            sum = unchecked(sum + hash);
        }

        return sum;
    }

    private static ulong HashOf(object value) => value switch
    {
        long whole => unchecked((ulong)whole),
        double real => BitConverter.DoubleToUInt64Bits(real),

        // The span of bytes has exactly the length of the characters.
        string text => Mix(1, Crc32C.Compute(MemoryMarshal.AsBytes(text.AsSpan()), (uint)text.Length)),
        byte[] blob => Mix(2, Crc32C.Compute(blob, (uint)blob.Length)),
        _ => Mix(3, 0),
    };

    private Tree? Find(ReadOnlySpan<byte> table)
    {
        foreach (Tree tree in _trees)
        {
            if (table.SequenceEqual(tree.Map))
            {
                return tree;
            }
        }

        return null;
    }

    private sealed class Tree(string name)
    {
        internal string Name { get; } = name;

        internal byte[] Map { get; } = Encoding.UTF8.GetBytes($"{name}_rowid");

        /// <summary>Those that the current command has written.</summary>
        internal HashSet<long> Rowids { get; } = [];

        internal string? Select { get; set; }
    }
}
