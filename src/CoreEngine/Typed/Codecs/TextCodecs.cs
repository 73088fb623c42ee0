using System;
using System.Buffers;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Unicode;

namespace CoreEngine.Typed.Codecs;

/// <summary>A framework type that is stored as its own text.</summary>
internal sealed class TextCodec<T>(Func<T, string> format, Func<string, T> parse) : Codec<T>, IScalarCodec
{
    public string Kind => typeof(T).Name;

    public bool Holds(ReadOnlySpan<byte> token) => Conversion.TryRead(this, token, out _);

    internal override void Write(JsonSink sink, T value) =>
        sink.Writer.WriteStringValue(value is null ? null : format(value));

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType == JsonTokenType.Null && !typeof(T).IsValueType)
        {
            return default!;
        }

        // Another spelling may depend on the machine, as the interface's name in fe80::1%eth0 does.
        Expect(reader, JsonTokenType.String);
        string text = reader.GetString()!;
        T value = parse(text);
        return format(value) == text
            ? value
            : throw new JsonException($"{JsonText.Quote(text)} is not the usual text of a {typeof(T).Name}.");
    }

    internal override T Copy(T value, int depth) =>
        typeof(T).IsValueType || value is null ? value : parse(format(value));

    internal override bool IsImmutable(HashSet<object> seen) => typeof(T).IsValueType;

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        shapes.Get(this, Kind, allowsNull, static _ => { });
}

internal static class TextCodecs
{
    internal static TextCodec<BigInteger> BigIntegers { get; } = new(
        static it => it.ToString(CultureInfo.InvariantCulture),
        static it => BigInteger.Parse(it, CultureInfo.InvariantCulture));

    internal static TextCodec<IPAddress> Addresses { get; } = new(static it => it.ToString(), IPAddress.Parse);
}

/// <summary>Stores a JsonElement as a string that holds its text, which is empty for the default value.</summary>
/// <remarks>As nested JSON, it would be sorted, hashed without its order, and searched for discriminators.</remarks>
internal sealed class JsonElementCodec : Codec<JsonElement>
{
    private static readonly SearchValues<byte> Controls =
        SearchValues.Create([.. Enumerable.Range(0, ' ').Except(['\t', '\n', '\r']).Select(static it => (byte)it)]);

    private static JsonDocumentOptions Lenient =>
        JsonTree.Deep with { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip };

    internal override void Write(JsonSink sink, JsonElement value)
    {
        ReadOnlySpan<byte> text = [];
        try
        {
            text = value.ValueKind == JsonValueKind.Undefined ? [] : JsonMarshal.GetRawUtf8Value(value);
            if (text.Length > Lenient.MaxDepth && text.Count((byte)'[') + text.Count((byte)'{') > Lenient.MaxDepth)
            {
                _ = JsonElement.Parse(text, Lenient);
            }
        }
        catch (ObjectDisposedException)
        {
            sink.Lose("belongs to a JsonDocument that has been disposed. Keep a result of Clone().");
        }
        catch (JsonException)
        {
            sink.Lose($"has JSON with more than {Lenient.MaxDepth} levels.");
        }

        if (!Utf8.IsValid(text))
        {
            sink.Lose("has JSON that is not valid UTF-8.");
            text = [];
        }

        WriteQuoted(sink.Writer, text);
    }

    internal override JsonElement Read(ref Utf8JsonReader reader, JsonUse use)
    {
        Expect(reader, JsonTokenType.String);
        try
        {
            return reader.GetString() is { Length: > 0 } text ? JsonElement.Parse(text, Lenient) : default;
        }
        catch (JsonException error)
        {
            throw new JsonException($"The string does not hold JSON: {error.Message}", error);
        }
    }

    internal override JsonElement Copy(JsonElement value, int depth) =>
        value.ValueKind == JsonValueKind.Undefined ? value : value.Clone();

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        shapes.Get(this, nameof(JsonElement), allowsNull, static _ => { });

    /// <summary>The writer would take six bytes for each quote, and so double the size of most JSON.</summary>
    private static void WriteQuoted(Utf8JsonWriter writer, ReadOnlySpan<byte> text)
    {
        // Only a comment can have a control character.
        if (text.ContainsAny(Controls))
        {
            writer.WriteStringValue(text);
            return;
        }

        byte[] quoted = ArrayPool<byte>.Shared.Rent((2 * text.Length) + 2);
        int length = 0;
        quoted[length++] = (byte)'"';
        foreach (byte next in text)
        {
            int escape = next is < (byte)' ' or (byte)'"' or (byte)'\\' ? "\"\\\n\r\t"u8.IndexOf(next) : -1;
            if (escape >= 0)
            {
                quoted[length++] = (byte)'\\';
            }

            quoted[length++] = escape < 0 ? next : "\"\\nrt"u8[escape];
        }

        quoted[length++] = (byte)'"';
        writer.WriteRawValue(quoted.AsSpan(0, length), skipInputValidation: true);
        ArrayPool<byte>.Shared.Return(quoted);
    }
}
