using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>Reads the JSON of a state that another release wrote.</summary>
internal static class StateJson
{
    private const string WholeState =
        "If the snapshot is from a JSON context, keep its whole state in one field with [StoredAs(\"\")]. ";

    internal static string SortedText(JsonElement value, Shape shape)
    {
        var text = new ArrayBufferWriter<byte>();
        SortedJson.Write(text, JsonMarshal.GetRawUtf8Value(value), shape);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }

    internal static InvalidDataException DoesNotFit(JsonException error) => new(
        $"The snapshot does not fit this release's state at {error.Path ?? "$"}: {error.Message} "
        + (error.Path is null ? WholeState : "")
        + "Run the release that wrote it, or add a migration to StateMigrations.", error);

    private static ReadOnlySpan<byte> Migrate(ReadOnlySpan<byte> json, Func<JsonNode?, JsonNode?>[] migrations)
    {
        while (migrations is not [])
        {
            // Consecutive migrations of the whole state pass on one tree, whose nodes may hold .NET values.
            Func<JsonNode?, JsonNode?>[] whole = [.. migrations.TakeWhile(static it => it.Target is not ItemMigration)];
            try
            {
                json = ItemMigration.Run(
                    whole is [] ? migrations[0] : root => whole.Aggregate(root, static (node, next) => next(node)),
                    json);
            }
            catch (OutOfMemoryException error) when (whole is not [])
            {
                throw new InvalidDataException(
                    $"A migration has no memory for the tree of a state of {json.Length >> 20} MiB. The snapshot is "
                    + "intact. List MigrateEach directly in StateMigrations, or raise the heap limit.", error);
            }

            migrations = migrations[int.Max(whole.Length, 1)..];
        }

        return json;
    }

    /// <summary>Rewrites the JSON of another release for this one.</summary>
    /// <param name="isConverted">The application's ReadsWith has seen it.</param>
    internal static ReadOnlySpan<byte> Adapt(
        ReadOnlySpan<byte> json, byte[] shape, Shape own, JsonElement initial, Func<JsonNode?, JsonNode?>[] migrations,
        bool isConverted)
    {
        // A migration is no excuse, because it may be about something else.
        if (EnumNumbers.FindChange(own, shape) is { } change)
        {
            throw new InvalidDataException($"The snapshot cannot be read, because {change}.");
        }

        // A JSON context stored no structure if it preserved references, and none at all before strict mode.
        Shape stored = Shape.Parse(shape) ?? Shape.Any;
        json = Migrate(json, migrations);
        if (!isConverted && stored.Kind == Shape.Opaque
            && (shape is [] ? json.StartsWith("{\"$id\":\"1\""u8) : json.IndexOf("{\"$id\":\""u8) >= 0))
        {
            throw new InvalidDataException(
                "The snapshot has the $id members of ReferenceHandler.Preserve. Set ReadsWith in the [Replicated] "
                + "attribute to a method that returns Serializers.CopyReferences for such JSON.");
        }

        var adapted = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(adapted))
        {
            var root = new JsonCursor(json);
            new Adapter(writer).Write(ref root, own, IsBareMap(root, own, stored) ? new(Shape.Map) : stored, initial);
        }

        return adapted.WrittenSpan;
    }

    /// <summary>Without a stored structure, JSON that lacks a class's only field, a dictionary, is taken for that
    /// dictionary. Its keys are data, whatever their values.</summary>
    private static bool IsBareMap(JsonCursor root, Shape own, Shape stored)
    {
        bool isBare = stored.Kind == Shape.Opaque && root.Kind == JsonValueKind.Object && own.Members.Count == 1
            && own.Members.GetAt(0).Value.Shape.Kind == Shape.Map;
        while (isBare && root.NextMember(out ReadOnlySpan<byte> name))
        {
            isBare = !own.Members.ContainsKey(JsonCursor.Unescape(name));
            _ = root.Take();
        }

        return isBare;
    }

    /// <summary>Drops the unknown members that hold no data, and takes missing ones from the initial state.</summary>
    private sealed class Adapter(Utf8JsonWriter writer)
    {
        private readonly Stack<string> _path = [];

        internal void Write(ref JsonCursor value, Shape own, Shape stored, JsonElement initial)
        {
            if (value.Kind == JsonValueKind.Object && own.Kind is Shape.Object or Shape.Map
                && value.CaseIn(own) is { } actual)
            {
                bool isSame = initial.ValueKind == JsonValueKind.Object
                    && new JsonCursor(JsonMarshal.GetRawUtf8Value(initial)).CaseIn(own) == actual;
                stored = value.CaseIn(stored) ?? Shape.Any;
                writer.WriteStartObject();
                WriteMembers(ref value, actual, stored, isSame ? initial : null, own.Discriminator);
                writer.WriteEndObject();
            }
            else if (value.Kind == JsonValueKind.Array && own.IsCollection)
            {
                writer.WriteStartArray();
                while (value.NextItem())
                {
                    Write(ref value, own.Item, stored.Item, default);
                }

                writer.WriteEndArray();
            }
            else
            {
                writer.WriteRawValue(value.Take(), skipInputValidation: true);
            }
        }

        private void WriteMembers(ref JsonCursor value, Shape own, Shape stored, JsonElement? initial, string tag)
        {
            Dictionary<string, JsonElement>? missing = own.Kind == Shape.Map ? null : initial?.EnumerateObject()
                .ToDictionary(static each => each.Name, static each => each.Value);
            while (value.NextMember(out ReadOnlySpan<byte> written))
            {
                string name = JsonCursor.Unescape(written);
                ShapeMember? member = own.Members.GetValueOrDefault(name), old = stored.Members.GetValueOrDefault(name);
                JsonElement first = default;
                _ = missing?.Remove(name, out first);
                _path.Push(own.Kind == Shape.Map ? "[]" : "." + name);
                if (own.Kind == Shape.Map || name == tag || member is not null)
                {
                    writer.WritePropertyName(name);
                    Write(ref value, own.ValueOf(member), stored.ValueOf(old), first);
                }
                else if (old is null && own.Computed.Contains(name))
                {
                    // The codec drops it, unless it is the only copy of a field.
                    writer.WritePropertyName(name);
                    writer.WriteRawValue(value.Take(), skipInputValidation: true);
                }
                else
                {
                    RequireUnused(JsonElement.Parse(value.Take(), JsonTree.Deep), old, stored.Kind == Shape.Map);
                }

                _ = _path.Pop();
            }

            WriteMissing(missing ?? [], own);
        }

        private void WriteMissing(Dictionary<string, JsonElement> missing, Shape own)
        {
            foreach ((string name, JsonElement first) in missing)
            {
                if (own.Members.ContainsKey(name))
                {
                    writer.WritePropertyName(name);
                    first.WriteTo(writer);
                }
            }
        }

        private void RequireUnused(JsonElement value, ShapeMember? old, bool isKey)
        {
            bool isEmpty = new JsonTree().Hash(value, old?.Shape ?? Shape.Any) == 0;
            bool isUnused = old is null ? isEmpty && !isKey
                : old.IsComputed || SortedText(value, old.Shape) == old.Initial
                || (isEmpty && JsonTree.IsComposite(value)
                    && (old.Initial is "null" || old.Shape.Kind == Shape.Object));
            if (!isUnused)
            {
                throw new InvalidDataException(
                    $"The snapshot has data in ${string.Concat(_path.Reverse())}, and this release's state has no "
                    + "such member. " + (_path.Count == 1 ? WholeState : "")
                    + "Keep the stored name with [StoredAs], add a migration to StateMigrations, or run "
                    + "the release that wrote it.");
            }
        }
    }
}
