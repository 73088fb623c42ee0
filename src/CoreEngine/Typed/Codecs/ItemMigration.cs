using System;
using System.Buffers;
using System.IO;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>Migrates the items of one collection, and parses only one at a time.</summary>
/// <param name="path">The members that lead to the collection.</param>
internal sealed class ItemMigration(string[] path, Func<JsonNode?, JsonNode?> migrate)
{
    /// <summary>The field or table in which it changes something. Null if the state itself is the collection.</summary>
    internal string? Root => path is [var first, ..] ? first.TrimEnd('?') : null;

    /// <summary>The state may lack the root.</summary>
    internal bool IsOptional => path is [[.., '?'], ..];

    /// <summary>The same migration for one row of the table that it names.</summary>
    internal Func<JsonNode?, JsonNode?> ForRow() => path is [_] ? migrate : new ItemMigration(path[1..], migrate).Apply;

    internal static Func<JsonNode?, JsonNode?> Of(string path, Func<JsonNode?, JsonNode?> migrate)
    {
        ArgumentNullException.ThrowIfNull(path);
        ArgumentNullException.ThrowIfNull(migrate);
        return new ItemMigration(path.Split('.', StringSplitOptions.RemoveEmptyEntries), migrate).Apply;
    }

    /// <summary>Runs any migration on a state's text.</summary>
    internal static ReadOnlySpan<byte> Run(Func<JsonNode?, JsonNode?> migration, ReadOnlySpan<byte> json)
    {
        var output = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(output))
        {
            if (migration.Target is ItemMigration each)
            {
                var root = new JsonCursor(json);
                each.Write(writer, ref root, depth: 0);
            }
            else
            {
                WriteMigrated(writer, json, migration);
            }
        }

        return output.WrittenSpan;
    }

    /// <summary>The same on a tree, for an application that calls the migration itself.</summary>
    internal JsonNode? Apply(JsonNode? state)
    {
        var json = new ArrayBufferWriter<byte>();
        JsonOutput.Write(json, state, WriteNode);
        return JsonNode.Parse(Run(Apply, json.WrittenSpan), null, JsonTree.Deep);
    }

    private static void WriteNode(Utf8JsonWriter writer, JsonNode? node)
    {
        if (node is null)
        {
            writer.WriteNullValue();
        }
        else
        {
            node.WriteTo(writer);
        }
    }

    private static void WriteMigrated(
        Utf8JsonWriter writer, ReadOnlySpan<byte> json, Func<JsonNode?, JsonNode?> migration) =>
        WriteNode(writer, migration(JsonNode.Parse(json, null, JsonTree.Deep)));

    private void Write(Utf8JsonWriter writer, ref JsonCursor value, int depth)
    {
        _ = ComparerMark.TryEnter(ref value, out string? mark);
        ComparerMark.Begin(writer, mark);
        WriteUnmarked(writer, ref value, depth);
        ComparerMark.End(writer, mark);
        ComparerMark.Leave(ref value, mark);
    }

    private void WriteUnmarked(Utf8JsonWriter writer, ref JsonCursor value, int depth)
    {
        if (value.Kind == JsonValueKind.Null)
        {
            writer.WriteNullValue();
        }
        else if (value.Kind == JsonValueKind.Object)
        {
            WriteMembers(writer, ref value, depth);
        }
        else if (value.Kind == JsonValueKind.Array && depth == path.Length)
        {
            writer.WriteStartArray();
            while (value.NextItem())
            {
                WriteMigrated(writer, value.Take(), migrate);
            }

            writer.WriteEndArray();
        }
        else
        {
            throw NotFound();
        }
    }

    private void WriteMembers(Utf8JsonWriter writer, ref JsonCursor value, int depth)
    {
        bool isFound = depth == path.Length;
        writer.WriteStartObject();
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            string name = JsonCursor.Unescape(written);
            writer.WritePropertyName(name);
            if (depth == path.Length)
            {
                WriteMigrated(writer, value.Take(), migrate);
            }
            else if (name == path[depth] || name == path[depth].TrimEnd('?'))
            {
                isFound = true;
                Write(writer, ref value, depth + 1);
            }
            else
            {
                writer.WriteRawValue(value.Take(), skipInputValidation: true);
            }
        }

        writer.WriteEndObject();
        if (!isFound && !path[depth].EndsWith('?'))
        {
            throw NotFound();
        }
    }

    private InvalidDataException NotFound() => new(
        $"The snapshot has no collection at $.{string.Join('.', path)}. Give MigrateEach the names as they are in the "
        + "JSON, and end one with '?' if older snapshots lack it.");
}
