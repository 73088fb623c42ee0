using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Writes the changes that let a leader's release store its rows. It changes nothing itself.</summary>
/// <remarks>The catalog stays bounded: a new table takes the position of a dropped one, and a new shape that of an
/// unused one.</remarks>
/// <param name="readers">The members whose releases may not read all that this one writes.</param>
/// <param name="declared">The tables of all members' releases.</param>
internal sealed class RowRegistration(RowSchema schema, RowVersion rows, RowReader[] readers, string[] declared)
{
    /// <summary>Beyond this many shapes in a table, the rows of the rarest are rewritten.</summary>
    internal const int ShapesMax = 16;

    private readonly List<StoredTable> _tables = [.. rows.Catalog.Tables];
    private readonly ByteBuffer _puts = new();
    private readonly ArrayBufferWriter<byte> _json = new();

    /// <exception cref="CommandRefusedException">A member could not read them.</exception>
    internal void Write(ByteBuffer changes)
    {
        RowLayout layout = schema.LayoutOf(rows);
        foreach ((TableCodec table, TablePlace place) in schema.Tables.Zip(layout.Tables))
        {
            if (place.Tree < 0)
            {
                Add(table);
            }
            else
            {
                Update(table, place);
            }
        }

        _json.ResetWrittenCount();
        _ = schema.Fields.Write(schema.FieldsOf(rows), _json, new(ReferenceEqualityComparer.Instance));
        Array.ForEach(readers, it => it.RequireFields(_json.WrittenSpan));
        RowCatalog catalog = rows.Catalog with { Fields = schema.Own.Fields, Tables = [.. _tables] };
        RowChanges.Put(changes, RowVersion.CatalogTree, [], Only(RowVersion.CatalogTree), catalog.ToBytes());
        RowChanges.Put(changes, RowVersion.FieldTree, [], Only(RowVersion.FieldTree), _json.WrittenSpan);
        changes.Raw(_puts.Written);
    }

    private ReadOnlySpan<byte> Only(int tree) => rows.Tree(tree).Find([]).Value;

    /// <summary>A release that still has a dropped table would otherwise fill it with its initial rows again.</summary>
    private bool IsDropped(int at) => rows.Tree(RowVersion.FirstTable + at).Count == 0
        && !declared.Contains(_tables[at].Name) && !schema.Tables.Exists(it => it.Name == _tables[at].Name);

    private void Add(TableCodec table)
    {
        int at = Enumerable.Range(0, _tables.Count).FirstOrDefault(IsDropped, _tables.Count);
        _tables.RemoveRange(at, int.Min(1, _tables.Count - at));
        _tables.Insert(at, schema.Own.Tables[table.Ordinal]);
        RowTree initial = schema.Initial.Trees[RowVersion.FirstTable + table.Ordinal];
        for (RowPlace row = initial.From([]); row.Exists; row = initial.Next(row))
        {
            Put(table, RowVersion.FirstTable + at, row.Key, row.Value);
        }
    }

    /// <summary>This release reads all the stored keys, so its own format describes them.</summary>
    private void Update(TableCodec table, TablePlace place)
    {
        StoredTable own = schema.Own.Tables[table.Ordinal];
        StoredShape[] shapes = place.Shapes;
        if (place.Shape < 0 && Vacate(table, place) is var at)
        {
            shapes = [.. shapes[..at], own.Shapes[0], .. shapes.Skip(at + 1)];
        }

        _tables[place.Tree - RowVersion.FirstTable] = own with { Shapes = shapes };
    }

    /// <returns>The position for this release's shape.</returns>
    private int Vacate(TableCodec table, TablePlace place)
    {
        RowTree tree = rows.Tree(place.Tree);
        int[] counts = new int[place.Shapes.Length];
        for (RowPlace row = tree.From([]); row.Exists; row = tree.Next(row))
        {
            counts[ShapeOf(row)]++;
        }

        int rarest = Array.IndexOf(counts, counts.Min());
        if (counts[rarest] > 0 && counts.Length < ShapesMax)
        {
            return counts.Length;
        }

        for (RowPlace row = counts[rarest] > 0 ? tree.From([]) : default; row.Exists; row = tree.Next(row))
        {
            if (ShapeOf(row) == rarest)
            {
                table.Rewrite(row.Value, place, rarest, _json);
                Put(table, place.Tree, row.Key, _json.WrittenSpan);
            }
        }

        return rarest;
    }

    private static int ShapeOf(RowPlace row)
    {
        _ = new ByteReader(row.Value).TryVarint(out ulong shape);
        return (int)shape;
    }

    private void Put(TableCodec table, int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        foreach (RowReader reader in readers)
        {
            reader.RequireRow(table.Ordinal, key, value);
        }

        RowChanges.Put(_puts, tree, key, [], value);
    }
}
