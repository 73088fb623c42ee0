using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Typed.Rows;

/// <summary>Where a release finds one of its tables.</summary>
/// <param name="Tree">-1 if the catalog lacks the table.</param>
/// <param name="Shape">The position of the release's own shape in <paramref name="Shapes"/>, or -1.</param>
internal readonly record struct TablePlace(int Tree, int Shape, StoredShape[] Shapes);

/// <summary>Matches the tables of this release with those of a stored catalog.</summary>
internal sealed class RowLayout(RowCatalog own, RowCatalog stored)
{
    /// <summary>In the order of the release's declarations.</summary>
    internal TablePlace[] Tables { get; } = Array.ConvertAll(own.Tables, table =>
        Array.FindIndex(stored.Tables, it => it.Name == table.Name) is >= 0 and var at
        && stored.Tables[at].Shapes is var shapes
            ? new TablePlace(RowVersion.FirstTable + at, Array.FindIndex(shapes, table.Shapes[0].IsSame), shapes)
            : new TablePlace(-1, 0, table.Shapes));

    internal bool HasOwnFields { get; } = own.Fields.IsSame(stored.Fields);

    /// <summary>The release can write without adding to the catalog.</summary>
    internal bool IsComplete => HasOwnFields && Array.TrueForAll(Tables, static it => it is { Tree: > 0, Shape: >= 0 });

    /// <summary>The stored catalog with all that this release writes.</summary>
    internal RowCatalog Complete()
    {
        List<StoredTable> tables = [.. stored.Tables];
        foreach ((StoredTable table, TablePlace place) in own.Tables.Zip(Tables))
        {
            if (place.Tree < 0)
            {
                tables.Add(table);
            }
            else if (place.Shape < 0 && place.Tree - RowVersion.FirstTable is var at)
            {
                tables[at] = tables[at] with { Shapes = [.. place.Shapes, table.Shapes[0]] };
            }
        }

        return stored with { Fields = own.Fields, Tables = [.. tables] };
    }
}
