using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Checks and sorts the JSON of a state, and reads the JSON that another release wrote.</summary>
internal sealed class StateJson : IStateJson
{
    private readonly Dictionary<(Type, string), KeyComparer> _comparers = [];
    private readonly JsonElement _initial;

    internal StateJson(JsonTypeInfo type, object? initial)
    {
        Contract = JsonContract.For(type, JsonUse.State);
        byte[]? json = JsonContract.Attempt(() =>
        {
            _ = new Inspector(Contract, checksText: false, _comparers).Inspect(initial);
            return JsonSerializer.SerializeToUtf8Bytes(initial, Contract.Writing);
        });
        _initial = json is null ? default : JsonElement.Parse(json, JsonTree.Deep);
        Contract = _comparers.Count == 0 ? Contract : new(type, JsonUse.State, _comparers);
        Links = new(Contract);
        ShapeBytes = Contract.Shape.ToBytes();
        Defaults = HashInitialNames(_initial, Contract.Shape);
        foreach ((string name, ShapeMember member) in
            Contract.Shape.Reachable().Keys.SelectMany(static shape => shape.Members))
        {
            bool counts = member.Source!.HasInitializer && member.Initial is not (null or ['{', ..])
                && !JsonTree.IsEmpty(member.Initial);
            Defaults = unchecked(Defaults + (counts ? JsonTree.Hash(name + member.Initial) : 0));
        }
    }

    internal JsonContract Contract { get; }

    internal StateLinks Links { get; }

    public Shape Shape => Contract.Shape;

    public byte[] ShapeBytes { get; }

    public ulong Defaults { get; }

    public bool KeepsReferences => Contract.KeepsReferences;

    internal static string SortedText(JsonElement value, Shape shape)
    {
        var text = new ArrayBufferWriter<byte>();
        SortedJson.Write(text, JsonMarshal.GetRawUtf8Value(value), shape);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }

    public string? Write(object? state, IBufferWriter<byte> output, bool isOld, out string links)
    {
        string? loss =
            JsonOutput.WriteAndInspect(output, state, isOld ? Contract.Original : Contract.Writing, Contract);
        links = loss is null ? Links.Find(state) : "";
        return loss;
    }

    public void WriteSorted(object? state, IBufferWriter<byte> output, ArrayBufferWriter<byte> json)
    {
        json.ResetWrittenCount();
        JsonOutput.Write(json, state, Contract.Reading);
        SortedJson.Write(output, json.WrittenSpan, Contract.Shape);
    }

    public object? ReadBack(ReadOnlySpan<byte> json, string links, bool isOld)
    {
        object? copy = isOld ? JsonSerializer.Deserialize(json, Contract.Original) : Contract.Read<object?>(json);
        copy = Links.Restore(copy, links);
        string? loss = JsonTree.FindLoss(json, copy, Contract, isOld)
            ?? (isOld ? null : Inspector.FindLoss(copy, Contract, [])) ?? Links.FindLoss(copy, links);
        return loss is null ? copy : throw new InvalidDataException(loss);
    }

    /// <summary>Whether a stored shape is this release's, with or without the names of enums.</summary>
    public bool IsOwn(ReadOnlySpan<byte> shape) =>
        shape.SequenceEqual(ShapeBytes) || shape.SequenceEqual(Contract.Shape.ToBytes(hasNumbering: false));

    public object? Restore(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, string links)
    {
        object? value = Links.Restore(Restore(json, shape, migrations), links);
        return migrations is [] ? value : Links.RequireUnmoved(value, links);
    }

    internal static InvalidDataException DoesNotFit(JsonException error) => new(
        $"The snapshot does not fit this release's state at {error.Path}: {error.Message} "
        + "Run the release that wrote it, or add a migration to StateMigrations.", error);

    /// <param name="shape">The writer's shape, which is empty for 0.2.0.</param>
    internal object? Restore(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations)
    {
        if (migrations is [] && IsOwn(shape))
        {
            return Contract.Read<object?>(json);
        }

        JsonContract contract = shape is [] ? new(Contract.Original, JsonUse.OldState, _comparers) : Contract;
        ReadOnlySpan<byte> adapted = Adapt(json, shape, contract.Shape, _initial, migrations);
        try
        {
            return contract.Read<object?>(adapted);
        }
        catch (JsonException error)
        {
            throw DoesNotFit(error);
        }
    }

    private static ulong HashInitialNames(JsonElement initial, Shape shape) =>
        initial.ValueKind != JsonValueKind.Object || shape.Kind != Shape.Object ? 0 : initial.EnumerateObject()
            .Where(member => new JsonTree().Hash(member, shape) != 0)
            .Aggregate(0UL, (hash, member) => hash ^ JsonTree.Mix(JsonTree.Hash(member.Name), HashInitialNames(
                member.Value, shape.Members.GetValueOrDefault(member.Name)?.Shape ?? Shape.Any)));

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
    internal static ReadOnlySpan<byte> Adapt(
        ReadOnlySpan<byte> json, byte[] shape, Shape own, JsonElement initial, Func<JsonNode?, JsonNode?>[] migrations)
    {
        // A migration is no excuse, because it may be about something else.
        if (EnumNumbers.FindChange(own, shape) is { } change)
        {
            throw new InvalidDataException($"The snapshot cannot be read, because {change}.");
        }

        json = Migrate(json, migrations);
        var adapted = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(adapted))
        {
            var root = new JsonCursor(json);
            new Adapter(writer, shape is []).Write(ref root, own, Shape.Parse(shape) ?? Shape.Any, initial);
        }

        return adapted.WrittenSpan;
    }

    /// <summary>Drops the unknown members that hold no data, and takes missing ones from the initial state.</summary>
    /// <param name="isOld">0.2.0 wrote the JSON, and may have omitted null and default values.</param>
    private sealed class Adapter(Utf8JsonWriter writer, bool isOld)
    {
        private readonly Stack<string> _path = [];

        internal void Write(ref JsonCursor value, Shape own, Shape stored, JsonElement initial)
        {
            if (value.Kind == JsonValueKind.Object && own.Kind is Shape.Object or Shape.Map
                && value.CaseIn(own) is { } actual)
            {
                bool isSame = initial.ValueKind == JsonValueKind.Object && own.CaseOf(initial) == actual;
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
                .ToDictionary(static each => each.Name, static each => each.Value, own.Members.Comparer);
            while (value.NextMember(out ReadOnlySpan<byte> written))
            {
                string name = JsonCursor.Unescape(written);
                ShapeMember? member = own.Members.GetValueOrDefault(name), old = stored.Members.GetValueOrDefault(name);
                JsonElement first = default;
                _ = missing?.Remove(name, out first);
                _path.Push(own.Kind == Shape.Map ? "[]" : "." + name);
                if (own.Kind == Shape.Map || name == tag || Reads(own, member, old))
                {
                    writer.WritePropertyName(name);
                    Write(ref value, own.ValueOf(member), stored.ValueOf(old), first);
                }
                else if (member is null || old is not null)
                {
                    RequireUnused(JsonElement.Parse(value.Take(), JsonTree.Deep), old);
                }
                else
                {
                    _ = value.Take();
                }

                _ = _path.Pop();
            }

            WriteMissing(missing ?? [], own);
        }

        /// <summary>Extension data without a setter would discard a member that the writer declared.</summary>
        private static bool Reads(Shape own, ShapeMember? member, ShapeMember? old)
        {
            if (member is not null)
            {
                return !member.IsComputed;
            }

            return own.DropsUnknown ? old is null : own.IsOpen;
        }

        private void WriteMissing(Dictionary<string, JsonElement> missing, Shape own)
        {
            foreach ((string name, JsonElement first) in missing)
            {
                if (own.Members.GetValueOrDefault(name) is { IsComputed: false } member
                    && member.Source is not { IsRandom: true } && !(isOld && member.Source is { IsOmittable: true }))
                {
                    writer.WritePropertyName(name);
                    first.WriteTo(writer);
                }
            }
        }

        private void RequireUnused(JsonElement value, ShapeMember? old)
        {
            bool isEmpty = new JsonTree().Hash(value, old?.Shape ?? Shape.Any) == 0;
            bool isUnused = old is null ? isEmpty : old.IsComputed || SortedText(value, old.Shape) == old.Initial
                || (isEmpty && JsonTree.IsComposite(value)
                    && (old.Initial is "null" || old.Shape.Kind == Shape.Object));
            if (!isUnused)
            {
                throw new InvalidDataException(
                    $"The snapshot has data in ${string.Concat(_path.Reverse())}, and this release's state has no "
                    + "such member. Keep the stored name with [StoredAs] or [JsonPropertyName], add a migration to "
                    + "StateMigrations, or run the release that wrote it.");
            }
        }
    }
}
