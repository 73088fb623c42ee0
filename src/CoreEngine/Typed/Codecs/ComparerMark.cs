using System;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>The JSON of a collection that names its own comparer: <c>{"$comparer":"Ordinal","$items":[]}</c>.</summary>
/// <remarks>A dictionary's values have one type, so no dictionary looks like this.</remarks>
internal static class ComparerMark
{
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

    internal static bool MayBeIn(ReadOnlySpan<byte> json) => json.IndexOf(Comparer) >= 0;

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
