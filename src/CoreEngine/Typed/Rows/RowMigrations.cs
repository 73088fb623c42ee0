using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Codecs;
using Migration = System.Func<System.Text.Json.Nodes.JsonNode?, System.Text.Json.Nodes.JsonNode?>;

namespace CoreEngine.Typed.Rows;

/// <summary>Assigns each of a class's StateMigrations to one table, or to the other fields.</summary>
/// <remarks>A shape records the number of the last migration for its own rows. So a migration keeps an earlier release
/// only from the rows that it concerns.</remarks>
internal sealed class RowMigrations
{
    private readonly IReadOnlyList<Migration> _all;
    private readonly string[] _tables;

    /// <exception cref="ArgumentException">A migration names nothing that the class has.</exception>
    internal RowMigrations(IReadOnlyList<Migration> all, string[] tables, byte[] fields)
    {
        (_all, _tables) = (all, tables);
        Shape? shape = all.Count == 0 ? null : Shape.Parse(fields);
        for (int at = all.Count - 1; at >= 0 && FieldCount == 0; at--)
        {
            string? root = RootOf(all[at]);
            if (root is null || tables is [] || shape!.Members.ContainsKey(root))
            {
                FieldCount = at + 1;
            }
            else if (!tables.Contains(root) && all[at].Target is ItemMigration { IsOptional: false })
            {
                throw new ArgumentException(
                    $"MigrateEach names '{root}', which is not the stored name of a table or a field. The tables are "
                    + $"{string.Join(", ", tables)}. If it has been removed, end its name with '?'.");
            }
        }
    }

    /// <summary>The number of the last migration of the fields; 0 if there is none.</summary>
    internal int FieldCount { get; }

    /// <summary>The same for a table.</summary>
    internal int CountOf(string table) => _all.Index().Where(it => RootOf(it.Item) == table)
        .Select(static it => it.Index + 1).LastOrDefault();

    /// <summary>Data records only how many migrations it has had, so none may move. One may be edited in its place.
    /// </summary>
    /// <exception cref="InvalidDataException">One has moved, or has another name.</exception>
    internal static void RequireOrder(RowCatalog catalog, uint[] own)
    {
        // A migration that no stored shape has had may be abandoned, as after a rollback.
        int used = catalog.Tables.SelectMany(static it => it.Shapes).Append(catalog.Fields)
            .Max(static it => it.Migrations);
        uint[] stored = [.. catalog.MigrationHashes.Take(used)];
        int same = stored.AsSpan().CommonPrefixLength(own);
        if (same < int.Min(stored.Length, own.Length))
        {
            throw new InvalidDataException(
                $"Item {same + 1} of StateMigrations had another name in an earlier release, so one migration might "
                + "run twice or be skipped. Restore the names and their order, and add new ones only at the end.");
        }
    }

    /// <summary>The release lacks a migration that the rows have had.</summary>
    internal string? FindLack(StoredShape stored) => stored.Migrations <= _all.Count ? null
        : $"they have had {stored.Migrations} state migrations, and this release has {_all.Count}. Never remove one "
            + "from StateMigrations";

    /// <summary>A table's migrations after one number, and up to another. Each takes one row.</summary>
    internal Migration[] PendingFor(string table, int done, int last) =>
    [
        .. _all.Take(last).Skip(done).Where(it => RootOf(it) == table)
            .Select(static it => ((ItemMigration)it.Target!).ForRow()),
    ];

    /// <exception cref="InvalidDataException">The release lacks a migration that the fields have had.</exception>
    internal Migration[] PendingForFields(StoredShape stored) => FindLack(stored) is { } lack
        ? throw new InvalidDataException($"The fields do not fit this release, because {lack}.")
        : stored.Migrations >= FieldCount ? []
        :
        [
            .. _all.Take(FieldCount).Skip(stored.Migrations).Where(it => !_tables.Contains(RootOf(it)))
                .Select(it => it.Target is ItemMigration || _tables is [] ? it : state => RunOnFields(it, state)),
        ];

    private static string? RootOf(Migration migration) => (migration.Target as ItemMigration)?.Root;

    private static JsonNode? RunOnFields(Migration migration, JsonNode? fields)
    {
        try
        {
            return migration(fields);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's code may throw anything.
            throw new InvalidDataException(
                $"A state migration threw: {error.Message} It gets only the fields that are no tables. Change a "
                + "table's rows with MigrateEach, and move data between tables in OnVersionRaised.", error);
        }
    }
}
