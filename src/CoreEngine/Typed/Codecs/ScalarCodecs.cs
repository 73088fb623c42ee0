using System;
using System.Collections.Generic;
using System.Globalization;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace CoreEngine.Typed.Codecs;

/// <summary>A type for which System.Text.Json has a converter.</summary>
internal sealed class ScalarCodec<T>(JsonConverter<T> converter) : KeyCodec<T>
{
    /// <summary>The converters need an instance, but use none of its metadata.</summary>
    private readonly JsonSerializerOptions _options = new();
    private readonly JsonConverter<T> _converter = new LocalTimeConverter() as JsonConverter<T> ?? converter;

    internal override void Write(JsonSink sink, T value)
    {
        if (!typeof(T).IsValueType && value is null)
        {
            sink.Writer.WriteNullValue();
        }
        else if (typeof(T) != typeof(byte[]) || value is not byte[] { Length: > 0 } || sink.TryEnter(value))
        {
            CheckText(sink, value);
            _converter.Write(sink.Writer, value, _options);
        }
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use) =>
        reader.TokenType == JsonTokenType.Null && !typeof(T).IsValueType
            ? default!
            : _converter.Read(ref reader, typeof(T), _options)!;

    internal override void WriteKey(JsonSink sink, T key)
    {
        CheckText(sink, key);
        _converter.WriteAsPropertyName(sink.Writer, key!, _options);
    }

    internal override T ReadKey(ref Utf8JsonReader reader) =>
        _converter.ReadAsPropertyName(ref reader, typeof(T), _options);

    internal override T Copy(T value, int depth) => value switch
    {
        byte[] bytes => (T)bytes.Clone(),
        ReadOnlyMemory<byte> bytes => (T)(object)new ReadOnlyMemory<byte>(bytes.ToArray()),
        _ => value,
    };

    internal override bool IsImmutable(HashSet<object> seen) =>
        typeof(T) != typeof(byte[]) && typeof(T) != typeof(ReadOnlyMemory<byte>);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        shapes.Get(this, typeof(T).Name, allowsNull, static _ => { });

    private static void CheckText(JsonSink sink, T value)
    {
        if (typeof(T) == typeof(string))
        {
            sink.CheckText(value as string);
        }
        else if (typeof(T) == typeof(char) && value is char letter)
        {
            sink.CheckText([letter]);
        }
    }
}

/// <summary>Adds NaN and the infinities, as strings. A division by zero must not fail every later snapshot.</summary>
internal sealed class FloatCodec<T>(Codec<T> finite) : Codec<T>
    where T : IFloatingPointIeee754<T>
{
    internal override void Write(JsonSink sink, T value)
    {
        if (T.IsFinite(value))
        {
            finite.Write(sink, value);
            return;
        }

        sink.Writer.WriteStringValue(value.ToString(null, CultureInfo.InvariantCulture));
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use) =>
        reader.TokenType != JsonTokenType.String ? finite.Read(ref reader, use) : reader.GetString() switch
        {
            "NaN" => T.NaN,
            "Infinity" => T.PositiveInfinity,
            "-Infinity" => T.NegativeInfinity,
            _ => throw new JsonException("The JSON has a string where a number is expected."),
        };

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => finite.Describe(shapes, allowsNull);
}

internal sealed class NullableCodec<T>(Codec<T> inner) : Codec<T?>
    where T : struct
{
    internal override void Write(JsonSink sink, T? value)
    {
        if (value is { } present)
        {
            if (inner is ObjectCodec<T> && inner.IsNull(present))
            {
                sink.Lose("has a struct whose only field is null, and would be read back as null.");
            }

            inner.Write(sink, present);
            return;
        }

        sink.Writer.WriteNullValue();
    }

    internal override T? Read(ref Utf8JsonReader reader, JsonUse use) =>
        reader.TokenType == JsonTokenType.Null ? null : inner.Read(ref reader, use);

    internal override T? Copy(T? value, int depth) => value is { } present ? inner.Copy(present, depth) : null;

    internal override bool IsImmutable(HashSet<object> seen) => inner.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => inner.Describe(shapes, true);
}

/// <summary>Keeps null from an argument that is not declared nullable, where it would stop the group.</summary>
/// <remarks>A state and a reply carry whatever they hold.</remarks>
internal sealed class NotNullCodec<T>(Codec<T> inner) : Codec<T>
    where T : class
{
    internal override void Write(JsonSink sink, T value)
    {
        if (value is null && sink.Use == JsonUse.Command)
        {
            sink.Lose("must not be null.");
        }

        inner.Write(sink, value!);
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use) =>
        reader.TokenType == JsonTokenType.Null && use is JsonUse.Command or JsonUse.OldCommand
            ? throw new JsonException("The value is null, but is not declared nullable.")
            : inner.Read(ref reader, use);

    internal override T Copy(T value, int depth) => inner.Copy(value, depth);

    internal override bool IsImmutable(HashSet<object> seen) => inner.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        inner.Describe(shapes, allowsNull: shapes.Use != JsonUse.Command);
}
