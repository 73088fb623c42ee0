using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>The JSON of a collection that names its own comparer: <c>{"$comparer":"Ordinal","$items":[]}</c>.</summary>
/// <remarks>A dictionary's values have one type, so no dictionary looks like this.</remarks>
internal static class ComparerMark
{
    private static readonly JsonSerializerOptions Unescaped =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private static ReadOnlySpan<byte> Comparer => "$comparer"u8;

    private static ReadOnlySpan<byte> Items => "$items"u8;

    /// <summary>The items follow, and then <see cref="End"/>. Neither writes anything without a name.</summary>
    internal static void Begin(Utf8JsonWriter writer, string? name)
    {
        if (name is not null)
        {
            writer.WriteStartObject();
            writer.WriteString(Comparer, name);
            writer.WritePropertyName(Items);
        }
    }

    internal static void End(Utf8JsonWriter writer, string? name)
    {
        if (name is not null)
        {
            writer.WriteEndObject();
        }
    }

    /// <summary>The collection itself, with or without a mark.</summary>
    internal static JsonNode? ItemsOf(JsonNode? node) =>
        node is JsonObject { Count: 2 } mark && mark["$comparer"] is JsonValue
        && mark["$items"] is { } items and not JsonValue
            ? items
            : node;

    /// <summary>The same JSON without any mark, for a reader that has no comparers.</summary>
    internal static byte[] RemoveAll(byte[] json)
    {
        if (json.AsSpan().IndexOf(Comparer) < 0)
        {
            return json;
        }

        var depth = new JsonDocumentOptions { MaxDepth = JsonSink.DepthMaxOf(JsonUse.State) };
        return Encoding.UTF8.GetBytes(Plain(JsonNode.Parse(json, null, depth))!.ToJsonString(Unescaped));

        static JsonNode? Plain(JsonNode? node) => ItemsOf(node) switch
        {
            JsonObject members => new JsonObject(members.Select(it => KeyValuePair.Create(it.Key, Plain(it.Value)))),
            JsonArray items => new JsonArray([.. items.Select(Plain)]),
            var value => value?.DeepClone(),
        };
    }

    /// <summary>Moves from the first token inside an object to the start of the items, if the object is a mark.
    /// </summary>
    internal static string? TryRead(ref Utf8JsonReader reader)
    {
        if (reader.TokenType != JsonTokenType.PropertyName || !reader.ValueTextEquals(Comparer))
        {
            return null;
        }

        Utf8JsonReader ahead = reader;
        string? name = ahead.Read() && ahead.TokenType == JsonTokenType.String ? ahead.GetString() : null;
        if (name is null || !ahead.Read() || ahead.TokenType != JsonTokenType.PropertyName
            || !ahead.ValueTextEquals(Items) || !ahead.Read()
            || ahead.TokenType is not (JsonTokenType.StartArray or JsonTokenType.StartObject))
        {
            return null;
        }

        reader = ahead;
        return name;
    }

    /// <summary>Moves to the items, if the value is a mark. Call <see cref="Leave"/> after them.</summary>
    internal static bool TryEnter(ref JsonCursor value, [NotNullWhen(true)] out string? name)
    {
        name = null;
        if (value.Kind != JsonValueKind.Object)
        {
            return false;
        }

        JsonCursor ahead = value;
        if (!ahead.NextMember(out ReadOnlySpan<byte> first) || !first.SequenceEqual(Comparer)
            || ahead.Kind != JsonValueKind.String)
        {
            return false;
        }

        ReadOnlySpan<byte> text = ahead.Take();
        if (!ahead.NextMember(out ReadOnlySpan<byte> second) || !second.SequenceEqual(Items)
            || ahead.Kind is not (JsonValueKind.Array or JsonValueKind.Object))
        {
            return false;
        }

        name = JsonCursor.Unescape(text[1..^1]);
        value = ahead;
        return true;
    }

    internal static void Leave(ref JsonCursor value, string? name)
    {
        if (name is not null && value.NextMember(out _))
        {
            throw new JsonException("No member may follow $items.");
        }
    }

    /// <summary>Replaces a mark by its items, and returns its name. Returns null for any other value.</summary>
    internal static string? Unwrap(ref JsonElement value)
    {
        var cursor = new JsonCursor(System.Runtime.InteropServices.JsonMarshal.GetRawUtf8Value(value));
        value = TryEnter(ref cursor, out string? name) ? value.GetProperty(Items) : value;
        return name;
    }
}
