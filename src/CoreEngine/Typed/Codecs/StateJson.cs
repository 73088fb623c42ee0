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

    /// <param name="text">A result of <see cref="SortedText"/>. It has the spelling of 0.6.0, and a row does not.
    /// </param>
    internal static bool HasSortedText(JsonElement value, Shape shape, string? text)
    {
        string Normal(string json) => SortedText(JsonElement.Parse(JsonStrings.Normalize(json), JsonTree.Deep), shape);
        return text is not null && (SortedText(value, shape) == text
            || (JsonStrings.HasCodes(text) && Normal(value.GetRawText()) == Normal(text)));
    }

    internal static InvalidDataException DoesNotFit(JsonException error) => new(
        $"The snapshot does not fit this release's state at {error.Path ?? "$"}: {error.Message} "
        + (error.Path is null ? WholeState : "")
        + "Run the release that wrote it, or add a migration to StateMigrations.", error);

    internal static ReadOnlySpan<byte> Migrate(ReadOnlySpan<byte> json, Func<JsonNode?, JsonNode?>[] migrations)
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
    /// <param name="isRewritten">That has changed it, so the shape no longer describes it.</param>
    internal static ReadOnlySpan<byte> Adapt(
        ReadOnlySpan<byte> json, byte[] shape, Shape own, JsonElement initial, Func<JsonNode?, JsonNode?>[] migrations,
        bool isConverted, bool isRewritten)
    {
        // A migration is no excuse, because it may be about something else.
        if (EnumNumbers.FindChange(own, shape) is { } change)
        {
            throw new InvalidDataException($"The snapshot cannot be read, because {change}.");
        }

        // A JSON context stored no structure if it preserved references, and none at all before strict mode.
        Shape stored = Shape.Parse(shape) ?? Shape.Any;
        ReadOnlySpan<byte> original = json;
        json = Migrate(json, migrations);
        if (!isConverted && stored.Kind == Shape.Opaque
            && (shape is [] ? json.StartsWith("{\"$id\":\"1\""u8) : json.IndexOf("{\"$id\":\""u8) >= 0))
        {
            throw new InvalidDataException(
                "The snapshot has the $id members of ReferenceHandler.Preserve. Set ReadsWith in the [Replicated] "
                + "attribute to a method that returns Serializers.CopyReferences for such JSON.");
        }

        if (!isRewritten)
        {
            RequireSameKinds(original, json, stored, own);
        }

        var adapted = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(adapted))
        {
            var root = new JsonCursor(json);
            new Adapter(writer).Write(
                ref root, own, IsBareMap(root, own, stored) ? new(Shape.Map) : stored, initial, former: null);
        }

        return adapted.WrittenSpan;
    }

    internal static void RequireSameKinds(ReadOnlySpan<byte> json, ReadOnlySpan<byte> migrated, Shape stored, Shape own)
    {
        if (KindCheck.InState(json, migrated, stored, own) is { } loss)
        {
            throw new InvalidDataException(
                $"The snapshot cannot be read, because {loss}. Keep the old type, or add a migration to "
                + "StateMigrations that rewrites the member or moves it to another name.");
        }
    }

    /// <summary>The same for a row. An exception's message has only the cause.</summary>
    internal static ReadOnlySpan<byte> AdaptRow(
        ReadOnlySpan<byte> json, Shape stored, Shape own, Func<JsonNode?, JsonNode?>[] migrations)
    {
        ReadOnlySpan<byte> migrated = Migrate(json, migrations);
        if (KindCheck.InState(json, migrated, stored, own) is { } loss)
        {
            throw new InvalidDataException(loss);
        }

        var adapted = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(migrated));
        using (var writer = new Utf8JsonWriter(adapted))
        {
            var root = new JsonCursor(migrated);
            new Adapter(writer) { IsRow = true }.Write(ref root, own, stored, default, former: null);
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

        internal bool IsRow { get; init; }

        /// <param name="initial">The value in this release's initial state, if it has one.</param>
        /// <param name="former">The same for the release that wrote the JSON.</param>
        internal void Write(ref JsonCursor value, Shape own, Shape stored, JsonElement initial, JsonElement? former)
        {
            string? found = (own.Comparer ?? stored.Comparer) is not null && own.IsCollection
                && ComparerMark.TryEnter(ref value, out string? name) ? name : null;
            string? mark = own.Comparer is null || value.Kind == JsonValueKind.Null ? null
                : found ?? own.Comparer.MarkFor(stored.Comparer, _path);
            ComparerMark.Begin(writer, mark);
            WriteUnmarked(ref value, own, stored, initial, former);
            ComparerMark.End(writer, mark);
            ComparerMark.Leave(ref value, found);
        }

        private void WriteUnmarked(
            ref JsonCursor value, Shape own, Shape stored, JsonElement initial, JsonElement? former)
        {
            if (value.Kind == JsonValueKind.Object && own.Kind is Shape.Object or Shape.Map
                && value.CaseIn(own) is { } actual)
            {
                bool isSame = initial.ValueKind == JsonValueKind.Object
                    && new JsonCursor(JsonMarshal.GetRawUtf8Value(initial)).CaseIn(own) == actual
                    && !WasConstructed(value, actual, initial);
                stored = value.CaseIn(stored) ?? Shape.Any;
                writer.WriteStartObject();
                WriteMembers(ref value, actual, stored, isSame ? initial : null, former, own.Discriminator);
                writer.WriteEndObject();
            }
            else if (value.Kind == JsonValueKind.Array && own.IsCollection)
            {
                writer.WriteStartArray();
                while (value.NextItem())
                {
                    Write(ref value, own.Item, stored.Item, default, null);
                }

                writer.WriteEndArray();
            }
            else
            {
                writer.WriteRawValue(value.Take(), skipInputValidation: true);
            }
        }

        /// <summary>Whether a struct that begins as its default has another value. A command has then most likely
        /// constructed it, so its initializers give the missing members.</summary>
        private static bool WasConstructed(JsonCursor value, Shape own, JsonElement initial) =>
            own.Default?.Invoke() is { } blank && blank == SortedText(initial, own)
            && JsonElement.Parse(value.Take(), JsonTree.Deep).EnumerateObject().Any(it =>
                initial.TryGetProperty(it.Name, out JsonElement first) && !JsonElement.DeepEquals(it.Value, first));

        private void WriteMembers(
            ref JsonCursor value, Shape own, Shape stored, JsonElement? initial, JsonElement? former, string tag)
        {
            Dictionary<string, JsonElement>? missing = own.Kind == Shape.Map ? null : initial?.EnumerateObject()
                .ToDictionary(static each => each.Name, static each => each.Value);
            List<string[]>? computed = null;
            while (value.NextMember(out ReadOnlySpan<byte> written))
            {
                string name = JsonCursor.Unescape(written);
                ShapeMember? member = own.Members.GetValueOrDefault(name), old = stored.Members.GetValueOrDefault(name);
                JsonElement first = default;
                _ = missing?.Remove(name, out first);
                JsonElement? earlier = InitialOf(name, old, former);
                _path.Push(own.Kind == Shape.Map ? "[]" : "." + name);
                if (own.Kind == Shape.Map || name == tag || member is not null)
                {
                    writer.WritePropertyName(name);
                    Write(ref value, own.ValueOf(member), stored.ValueOf(old), first, earlier);
                }
                else if (old is null && own.Computed.TryGetValue(name, out string[]? sources))
                {
                    // The codec drops it, unless it is the only copy of a field.
                    (computed ??= []).Add(sources);
                    writer.WritePropertyName(name);
                    writer.WriteRawValue(value.Take(), skipInputValidation: true);
                }
                else
                {
                    RequireUnused(
                        JsonElement.Parse(value.Take(), JsonTree.Deep), old, earlier, stored.Kind == Shape.Map);
                }

                _ = _path.Pop();
            }

            WriteMissing(missing ?? [], own, computed);
        }

        /// <summary>A member of an object that the initial state has starts with its value there. Only the class's own
        /// fields record such objects.</summary>
        private JsonElement? InitialOf(string name, ShapeMember? old, JsonElement? owner) =>
            old is null ? null
            : owner is { ValueKind: JsonValueKind.Object } known && known.TryGetProperty(name, out JsonElement part)
                ? part
            : _path.Count == 0 && old.Initial is { } text ? JsonElement.Parse(text, JsonTree.Deep)
            : null;

        /// <param name="computed">The fields of each computed property that the JSON has. If all are missing, they
        /// stay so, or the codec would take them for stored ones.</param>
        private void WriteMissing(Dictionary<string, JsonElement> missing, Shape own, List<string[]>? computed)
        {
            string[] unstored = [.. computed?.Where(it => it.All(missing.ContainsKey)).SelectMany(it => it) ?? []];
            foreach ((string name, JsonElement first) in missing)
            {
                if (own.Members.GetValueOrDefault(name) is { IsDerived: false } && !unstored.Contains(name))
                {
                    writer.WritePropertyName(name);
                    first.WriteTo(writer);
                }
            }
        }

        private void RequireUnused(JsonElement value, ShapeMember? old, JsonElement? initial, bool isKey)
        {
            // Without a shape, nothing has recorded an initial value.
            bool isUnused = old is null ? !isKey && new JsonTree().Hash(value, Shape.Any) == 0
                : old.IsComputed || HasSortedText(value, old.Shape, initial?.GetRawText() ?? old.Initial);
            if (!isUnused && IsRow)
            {
                throw new InvalidDataException(
                    $"${string.Concat(_path.Reverse())} has data, and the type has no such member");
            }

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
