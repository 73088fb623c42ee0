using System;
using System.Collections.Generic;
using System.IO;
using System.Text.Json.Nodes;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>The tables and other fields of one instance of a transactional class, in this release.</summary>
internal sealed class RowSchema
{
    internal RowSchema()
    {
        Direct = new(this, isQuery: false);
        Direct.Begin(new());
    }

    internal List<TableCodec> Tables { get; } = [];

    internal IFieldRow Fields { get; private set; } = null!;

    internal IReadOnlyList<Func<JsonNode?, JsonNode?>> Migrations { get; private set; } = [];

    /// <inheritdoc cref="RowCatalog.MigrationHashes"/>
    internal uint[] MigrationHashes { get; init; } = [];

    internal RowMigrations RowMigrations =>
        field ??= new(Migrations, [.. Tables.ConvertAll(static it => it.Name)], Fields.Shape);

    /// <summary>What this release writes.</summary>
    internal RowCatalog Own => field ??= new(
        0,
        new(RowMigrations.FieldCount, Fields.Shape),
        [.. Tables.ConvertAll(it => it.Describe(RowMigrations.CountOf(it.Name)))])
    {
        MigrationHashes = MigrationHashes.Length >= Migrations.Count ? MigrationHashes[..Migrations.Count] : [],
    };

    /// <summary>Holds the rows until the instance joins a group: those of its constructor, and of a unit test.
    /// </summary>
    internal RowTransaction? Direct { get; private set; }

    /// <summary>Shows the snapshot that an instance without a group has read, as a feed's consumer does.</summary>
    internal RowTransaction? Restored { get; private set; }

    /// <summary>The tables' rows at that time, with <see cref="Own"/> as their layout. Never changed.</summary>
    internal RowVersion Initial { get; private set; } = null!;

    /// <summary>Takes the name of an alarm of the class that has run, and whether it has changed the rows.</summary>
    internal Action<string, bool, RowVersion>? AlarmExecuted { get; set; }

    /// <summary>The tables that a deterministic class's snapshot gave, until the first transaction.</summary>
    internal RowVersion? Imported { get; set; }

    /// <summary>Call it after the class's constructor. Repeating the call changes nothing.</summary>
    /// <exception cref="ArgumentException">The initial state cannot be stored.</exception>
    internal void Seal(IFieldRow fields, IReadOnlyList<Func<JsonNode?, JsonNode?>> migrations)
    {
        Restored = null;
        if (Direct is not { } direct)
        {
            return;
        }

        try
        {
            direct.WriteTables(new ByteBuffer());
        }
        catch (Codecs.UnserializableException error)
        {
            throw new ArgumentException(error.Message, error);
        }

        _ = direct.Rows.Tree(RowVersion.FirstTable + Tables.Count - 1);
        (Initial, Direct, Fields, Migrations) = (direct.Rows, null, fields, migrations);
        if (Own.ToBytes().Length is > Release.RowsBytesMax and int bytes)
        {
            throw new ArgumentException(
                $"The class's stored types and initial values take {bytes} bytes to describe, and a replica can "
                + $"announce {Release.RowsBytesMax}. Make a large initial value static, or assign it in a command.");
        }
    }

    /// <summary>A table's rows in a version that nobody changes.</summary>
    internal RowTree TreeOf(RowVersion rows, int ordinal, out TablePlace place) =>
        (place = LayoutOf(rows).Tables[ordinal]).Tree < 0 ? Initial.Trees[RowVersion.FirstTable + ordinal]
        : place.Tree < rows.Trees.Count ? rows.Trees[place.Tree]
        : new();

    internal void Show(RowVersion rows) => (Restored = new(this, isQuery: true)).Begin(rows);

    internal RowLayout LayoutOf(RowVersion rows) => rows.Layout ??= new(this, rows.Catalog);

    /// <exception cref="InvalidDataException">This release cannot read them whole.</exception>
    internal object FieldsOf(RowVersion rows) => rows.Fields ??= ReadFields(rows);

    private object ReadFields(RowVersion rows)
    {
        StoredShape stored = rows.Catalog.Fields;
        try
        {
            ReadOnlySpan<byte> json = rows.Tree(RowVersion.FieldTree).Find([]).Value;
            return Fields.Read(json, stored.Bytes, RowMigrations.PendingForFields(stored));
        }
        catch (InvalidDataException error) when (FindFormerField(stored, error) is { } table)
        {
            throw new InvalidDataException(
                $"'{table}' is stored as a plain field with data, and this release has a table of that name. Keep the "
                + "field, give the table another name, and fill it in OnVersionRaised.", error);
        }
        catch (Exception error) when (error is not (InvalidDataException or OutOfMemoryException))
        {
            // The application's code may throw anything.
            throw new InvalidDataException($"A state migration threw {error.GetType().Name}: {error.Message}", error);
        }
    }

    private string? FindFormerField(StoredShape stored, InvalidDataException error) => Tables.Find(it =>
        Codecs.Shape.Parse(stored.Bytes)?.Members.ContainsKey(it.Name) == true
        && error.Message.Contains($"$.{it.Name},", StringComparison.Ordinal))?.Name;
}
