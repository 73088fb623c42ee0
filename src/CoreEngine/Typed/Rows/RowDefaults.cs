using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Codecs;
using Migration = System.Func<System.Text.Json.Nodes.JsonNode?, System.Text.Json.Nodes.JsonNode?>;

namespace CoreEngine.Typed.Rows;

/// <summary>Gives an old row the defaults with which it was first read, whatever a later release's initializers say.
/// </summary>
/// <remarks>The catalog has these in <see cref="StoredShape.Suppliers"/>. A row reads as if each of those releases had
/// rewritten it, so the migrations that came later see the defaults too.</remarks>
internal static class RowDefaults
{
    /// <summary>The suppliers of a shape once a release has led. Repeating the call changes nothing.</summary>
    internal static StoredShape[] Record(StoredShape stored, StoredShape own)
    {
        if (own.IsSame(stored) || own.Migrations < stored.Migrations || Shape.Parse(own.Bytes) is not { } reader)
        {
            return [];
        }

        // A release that agrees with the last one takes its place, so the list usually has one item.
        StoredShape[] kept = [.. stored.Suppliers.Where(it => it.Migrations <= own.Migrations)];
        kept = kept is [.. var earlier, var last] && !IsOutdated(last, own.Migrations, reader) ? earlier : kept;
        StoredShape before = kept.LastOrDefault(stored);
        bool supplies = before.Migrations < own.Migrations
            ? reader.Reachable().Keys.Any(static it => DefaultsOf(it).Any())
            : reader.PairWith(Shape.Parse(before.Bytes))
                .Any(static pair => DefaultsOf(pair.Own).Any(it => !pair.Other.Members.ContainsKey(it.Key)));
        return supplies ? [.. kept, own] : kept;
    }

    /// <summary>The pending migrations of a shape's rows, with the steps that supply their defaults in between.
    /// </summary>
    internal static Migration[] Interleave(TableCodec table, StoredShape stored)
    {
        RowMigrations migrations = table.Schema.RowMigrations;
        (int done, int last) = (stored.Migrations, migrations.CountOf(table.Name));
        StoredShape[] suppliers = [.. stored.Suppliers.Where(it => it.Migrations <= last)];
        (List<Migration> steps, List<Migration> checks) = ([], []);
        foreach (StoredShape supplier in suppliers.Any(it => IsOutdated(it, last, table.Shape)) ? suppliers : [])
        {
            Shape shape = Shape.Parse(supplier.Bytes) ?? Shape.Any;
            steps.AddRange(migrations.PendingFor(table.Name, done, supplier.Migrations));
            steps.Add(row => Visit(row, shape, shape, Supply));
            checks.Add(row => Visit(row, shape, table.Shape, Fit));
            done = supplier.Migrations;
        }

        return [.. steps, .. migrations.PendingFor(table.Name, done, last), .. checks];
    }

    private static IEnumerable<KeyValuePair<string, ShapeMember>> DefaultsOf(Shape shape) =>
        shape.Members.Where(static it => it.Value.Initial is not null);

    /// <summary>Whether the reader's own defaults could give another row than the supplier's.</summary>
    private static bool IsOutdated(StoredShape supplier, int migrations, Shape reader) =>
        supplier.Migrations < migrations || reader.PairWith(Shape.Parse(supplier.Bytes)).Any(static pair =>
            DefaultsOf(pair.Other).Any(it =>
                pair.Own.Members.TryGetValue(it.Key, out ShapeMember? own) && own.Initial != it.Value.Initial));

    private static void Supply(JsonObject value, string name, ShapeMember supplied, Shape own) =>
        value.TryAdd(name, JsonNode.Parse(supplied.Initial!, null, JsonTree.Deep));

    /// <summary>The row's shape lacks the member, so no other check knows its former type and default.</summary>
    private static void Fit(JsonObject value, string name, ShapeMember supplied, Shape own)
    {
        byte[] json = Encoding.UTF8.GetBytes(supplied.Initial!);
        if (!value.TryGetPropertyValue(name, out JsonNode? found)
            || !JsonNode.DeepEquals(found, JsonNode.Parse(json, null, JsonTree.Deep)))
        {
            return;
        }

        if (!own.Members.TryGetValue(name, out ShapeMember? member))
        {
            _ = value.Remove(name);
        }
        else if (KindCheck.InState(json, json, supplied.Shape, member.Shape) is ['$', .. var loss])
        {
            throw new InvalidDataException($"the former default of {name}{loss}");
        }
    }

    /// <summary>Calls an action for each member that has a default in the supplier's shape, in each object.</summary>
    private static JsonNode? Visit(
        JsonNode? node, Shape supplier, Shape own, Action<JsonObject, string, ShapeMember, Shape> action)
    {
        if (supplier.IsCollection && own.IsCollection)
        {
            JsonNode? items = ComparerMark.ItemsOf(node);
            foreach (JsonNode? item in items as JsonArray ?? (items as JsonObject)?.Select(static it => it.Value) ?? [])
            {
                _ = Visit(item, supplier.Item, own.Item, action);
            }
        }
        else if (node is JsonObject value && CaseOf(value, supplier) is { } former && CaseOf(value, own) is { } current)
        {
            foreach ((string name, ShapeMember member) in former.Members)
            {
                if (member.Initial is not null)
                {
                    action(value, name, member, current);
                }

                _ = Visit(value[name], member.Shape, current.ValueOf(current.Members.GetValueOrDefault(name)), action);
            }
        }

        return node;
    }

    private static Shape? CaseOf(JsonObject value, Shape shape) => shape.Kind != Shape.Object ? null
        : shape.Discriminator is "" || value[shape.Discriminator] is not { } tag ? shape
        : shape.Cases.GetValueOrDefault(tag.ToString());
}
