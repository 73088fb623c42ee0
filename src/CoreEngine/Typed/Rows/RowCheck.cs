using System;
using System.IO;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Checks each row as it enters a replica, so that the replica holds none that its release cannot read.
/// </summary>
/// <remarks>A change of the catalog leaves the meaning of existing rows alone, so they are not checked again. Only the
/// thread that may enter the state machine uses this class.</remarks>
internal sealed class RowCheck(RowSchema schema, IRowHost host)
{
    private const string ChangeRemedy = "Keep the stored name with [StoredAs], keep the old type, give a new member a "
        + "default value, or add MigrateEach to StateMigrations";

    private const string MoveRemedy = "Keep the table as it was, and copy its rows to a new one in OnVersionRaised";

    /// <summary>A row has been examined since this was last reset. That may run the application's code.</summary>
    internal bool HasWorked { get; set; }

    /// <summary>Checks the tables of a snapshot. It scans only those in which values decide.</summary>
    /// <exception cref="InvalidDataException">This release cannot read a row whole.</exception>
    internal void RequireAll(RowVersion rows)
    {
        RowMigrations.RequireOrder(rows.Catalog, schema.Own.MigrationHashes);
        RowLayout layout = schema.LayoutOf(rows);
        for (int id = RowVersion.FirstTable; id < rows.Trees.Count; id++)
        {
            RowTree tree = rows.Trees[id];
            RowPlace row = layout.NeedsCheck[id - RowVersion.FirstTable] ? tree.From([]) : default;
            for (; row.Exists; row = tree.Next(row))
            {
                Require(rows, layout, id - RowVersion.FirstTable, row);
            }
        }
    }

    /// <summary>Checks a row that a transaction has just stored.</summary>
    /// <inheritdoc cref="RequireAll" path="/exception"/>
    internal void Stored(RowVersion rows, int id, ReadOnlySpan<byte> key)
    {
        if (id == RowVersion.CatalogTree && rows.Catalog.Version > ((IReleasedMachine)host).Version)
        {
            throw new InvalidDataException(
                $"The group has entered application version {rows.Catalog.Version}, and this release declares "
                + $"{((IReleasedMachine)host).Version}. A version never falls.");
        }

        if (id == RowVersion.CatalogTree)
        {
            RowMigrations.RequireOrder(rows.Catalog, schema.Own.MigrationHashes);
        }

        if (id >= RowVersion.FirstTable && schema.LayoutOf(rows) is var layout
            && layout.NeedsCheck[id - RowVersion.FirstTable])
        {
            Require(rows, layout, id - RowVersion.FirstTable, rows.Tree(id).Find(key));
        }
    }

    private void Require(RowVersion rows, RowLayout layout, int position, RowPlace row)
    {
        string name = rows.Catalog.Tables[position].Name;
        if (layout.Ordinals[position] < 0)
        {
            throw Lacks(name);
        }

        TablePlace place = layout.Tables[layout.Ordinals[position]];
        if (place.Keys is { IsTotal: false } keys && keys.FindLoss(row.Key) is { } change)
        {
            throw new InvalidDataException($"The keys of the table '{name}' have changed: {change}. {MoveRemedy}.");
        }

        var value = new ByteReader(row.Value);
        _ = value.TryVarint(out ulong shape);
        if (place.Conversions![shape] is { IsTotal: false } conversion)
        {
            HasWorked = true;
            if (conversion.FindLoss(value.Rest) is { } loss)
            {
                throw new InvalidDataException(
                    $"The rows of the table '{name}' do not fit this release: {loss}. {ChangeRemedy}.");
            }
        }
    }

    private InvalidDataException Lacks(string table) => new(
        Shape.Parse(schema.Own.Fields.Bytes)!.Members.ContainsKey(table)
            ? $"'{table}' is stored as a table with rows, and this release has a plain field of that name. Keep the "
                + "table, give the field another name, and fill it in OnVersionRaised."
            : $"The table '{table}' has rows, and this release has no such table. If it was renamed, add "
                + $"[StoredAs(\"{table}\")]. To drop it, first clear it in OnVersionRaised.");
}
