using System;
using System.Linq;

namespace CoreEngine.Typed.Rows;

/// <summary>Where a release finds one of its tables.</summary>
/// <param name="Tree">-1 if the catalog lacks the table.</param>
/// <param name="Shape">The position of the release's own shape in <paramref name="Shapes"/>, or -1.</param>
internal readonly record struct TablePlace(int Tree, int Shape, StoredShape[] Shapes)
{
    /// <summary>One for each shape, and null for the release's own.</summary>
    internal RowConversion?[]? Conversions { get; init; }

    /// <summary>Null if the keys are stored as the release would.</summary>
    internal KeyFit? Keys { get; init; }

    /// <summary>The release reads whatever row the table can have.</summary>
    internal bool IsTotal => Keys?.IsTotal != false && Conversions?.All(static it => it?.IsTotal != false) != false;
}

/// <summary>Matches the tables of this release with those of a stored catalog.</summary>
internal sealed class RowLayout
{
    private readonly Lazy<byte[]?> _amended;

    internal RowLayout(RowSchema schema, RowCatalog stored)
    {
        _amended = new(() => Amend(stored, schema.Own));
        Tables = [.. schema.Tables.Select(table => Locate(table, schema.Own.Tables[table.Ordinal], stored))];
        HasOwnFields = schema.Own.Fields.IsSame(stored.Fields);
        IsComplete = HasOwnFields
            && Array.TrueForAll(Tables, static it => it is { Tree: > 0, Shape: >= 0, Keys: null });
        Ordinals = [.. stored.Tables.Select(table => schema.Tables.FindIndex(it => it.Name == table.Name))];
        NeedsCheck = [.. Ordinals.Select(it => it < 0 || !Tables[it].IsTotal)];
    }

    /// <summary>In the order of the release's declarations.</summary>
    internal TablePlace[] Tables { get; }

    /// <summary>For each stored table, its position in <see cref="Tables"/>; -1 if the release lacks it.</summary>
    internal int[] Ordinals { get; }

    /// <summary>For each stored table, whether it can have a row that the release cannot read.</summary>
    internal bool[] NeedsCheck { get; }

    internal bool HasOwnFields { get; }

    /// <summary>The release can write without changing the catalog.</summary>
    internal bool IsComplete { get; }

    /// <summary>The catalog with this release's defaults and order of migrations, which later releases must keep.
    /// Null if it has them. This stores no data, so it prevents no rollback.</summary>
    internal byte[]? Amended => _amended.Value;

    private static byte[]? Amend(RowCatalog stored, RowCatalog own)
    {
        StoredTable WithDefaults(StoredTable table) =>
            Array.Find(own.Tables, it => it.Name == table.Name) is { Shapes: [var shape] }
                ? table with
                {
                    Shapes = [.. table.Shapes.Select(it => it with { Suppliers = RowDefaults.Record(it, shape) })],
                }
                : table;

        byte[] amended = (stored with
        {
            Tables = Array.ConvertAll(stored.Tables, WithDefaults),
            MigrationHashes = [.. own.MigrationHashes, .. stored.MigrationHashes.Skip(own.MigrationHashes.Length)],
        }).ToBytes();
        return amended.SequenceEqual(stored.ToBytes()) ? null : amended;
    }

    private static TablePlace Locate(TableCodec table, StoredTable own, RowCatalog catalog)
    {
        int at = Array.FindIndex(catalog.Tables, it => it.Name == own.Name);
        if (at < 0)
        {
            return new(-1, 0, own.Shapes);
        }

        StoredTable stored = catalog.Tables[at];
        int shape = Array.FindIndex(stored.Shapes, own.Shapes[0].IsSame);
        return new(RowVersion.FirstTable + at, shape, stored.Shapes)
        {
            Conversions = [.. stored.Shapes.Select((it, each) => each == shape ? null : new RowConversion(table, it))],
            Keys = stored.HasSameKeys(own) ? null : new(stored, own),
        };
    }
}
