using System;
using System.Buffers;
using System.Collections.Generic;
using System.Globalization;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>A type for which System.Text.Json has a converter.</summary>
internal sealed class ScalarCodec<T>(JsonConverter<T> converter) : KeyCodec<T>, IScalarCodec
{
    /// <summary>The converters need an instance, but use none of its metadata.</summary>
    private readonly JsonSerializerOptions _options = new();
    private readonly JsonConverter<T> _converter = new LocalTimeConverter() as JsonConverter<T> ?? converter;

    public string Kind => typeof(T).Name;

    public bool Holds(ReadOnlySpan<byte> token)
    {
        bool isRead = Conversion.TryRead(this, token, out T value);
        if (!isRead || token is not [(byte)'"', ..])
        {
            // Only a floating-point type has a negative zero.
            return isRead && !token.SequenceEqual("-0"u8);
        }

        var again = new ArrayBufferWriter<byte>();
        return JsonSink.Write(again, this, value, JsonUse.Value) is null
            && JsonElement.DeepEquals(JsonElement.Parse(again.WrittenSpan), JsonElement.Parse(token));
    }

    internal override void Write(JsonSink sink, T value)
    {
        if (!typeof(T).IsValueType && value is null)
        {
            sink.Writer.WriteNullValue();
            return;
        }

        if (sink.HasHints && TypeHints.ApplyTo<T>() && TypeHints.TryWrite(sink.Writer, value))
        {
            return;
        }

        if (!typeof(T).IsValueType && sink.IsCompact && value is string text)
        {
            sink.CheckText(text);
            JsonStrings.Write(sink.Writer, text);
        }
        else if (typeof(T) != typeof(byte[]) || value is not byte[] { Length: > 0 } || sink.TryEnter(value))
        {
            _converter.Write(sink.Writer, Storable(sink, value), _options);
        }
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType == JsonTokenType.Null && !typeof(T).IsValueType)
        {
            return default!;
        }

        TypeHints.Check<T>(reader, use);
        T value = _converter.Read(ref reader, typeof(T), _options)!;
        if (typeof(T) == typeof(decimal) && value is decimal number)
        {
            Numbers.RequireExact(number, reader, use);
        }
        else if (typeof(T).IsValueType)
        {
            LocalTimeConverter.RequireOffset<T>(reader);
        }

        return value;
    }

    internal override bool TryRead(ref QuickReader reader, out T value)
    {
        value = default!;
        if (typeof(T) == typeof(string) && reader.IsAt('"'))
        {
            bool isRead = reader.TryString(out string? text);
            value = (T)(object)text!;
            return isRead;
        }

        if ((typeof(T) == typeof(int) || typeof(T) == typeof(long) || typeof(T) == typeof(decimal))
            && reader.TryNumber(out long digits, out int scale))
        {
            value = FromDigits(digits, scale);
            return scale == 0 || typeof(T) == typeof(decimal);
        }

        if (typeof(T) == typeof(bool) && reader.IsAt('t') is var isTrue)
        {
            value = (T)(object)isTrue;
            return reader.TryTake(isTrue ? "true"u8 : "false"u8);
        }

        return (!typeof(T).IsValueType && reader.TryTake("null"u8)) || base.TryRead(ref reader, out value);
    }

    internal override void WriteKey(JsonSink sink, T key)
    {
        if (!(sink.HasHints && TypeHints.ApplyTo<T>() && TypeHints.TryWriteKey(sink.Writer, key)))
        {
            _converter.WriteAsPropertyName(sink.Writer, Storable(sink, key)!, _options);
        }
    }

    internal override T ReadKey(ref Utf8JsonReader reader)
    {
        LocalTimeConverter.RequireOffset<T>(reader);
        return _converter.ReadAsPropertyName(ref reader, typeof(T), _options);
    }

    internal override T Copy(T value, int depth) => value switch
    {
        byte[] bytes => (T)bytes.Clone(),
        ReadOnlyMemory<byte> bytes => (T)(object)new ReadOnlyMemory<byte>(bytes.ToArray()),
        _ => value,
    };

    internal override bool IsImmutable(HashSet<object> seen) =>
        typeof(T) != typeof(byte[]) && typeof(T) != typeof(ReadOnlyMemory<byte>);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        shapes.Get(this, Kind, allowsNull, static _ => { });

    /// <exception cref="OverflowException">It does not fit.</exception>
    private static T FromDigits(long digits, int scale)
    {
        long size = long.Abs(digits);
        return typeof(T) == typeof(int) ? (T)(object)(int)digits
            : typeof(T) == typeof(long) ? (T)(object)digits
            : (T)(object)new decimal(unchecked((int)size), (int)(size >> 32), 0, digits < 0, (byte)scale);
    }

    private static T Storable(JsonSink sink, T value)
    {
        if (typeof(T) == typeof(string))
        {
            sink.CheckText(value as string);
        }
        else if (typeof(T) == typeof(char) && value is char letter)
        {
            sink.CheckText([letter]);
        }
        else if (!typeof(T).IsValueType && value is Uri uri)
        {
            return (T)(object)UriText.Storable(sink, uri);
        }
        else if (typeof(T).IsValueType)
        {
            LocalTimeConverter.CheckZone(sink, value);
        }

        return value;
    }
}

/// <summary>Adds NaN and the infinities, as strings. A division by zero must not fail every later snapshot.</summary>
internal sealed class FloatCodec<T>(Codec<T> finite) : Codec<T>, IScalarCodec
    where T : IFloatingPointIeee754<T>
{
    public string Kind => typeof(T).Name;

    public bool Holds(ReadOnlySpan<byte> token) => Conversion.TryRead(this, token, out _);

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
        reader.TokenType != JsonTokenType.String ? ReadNumber(ref reader, use) : reader.GetString() switch
        {
            "NaN" => T.NaN,
            "Infinity" => T.PositiveInfinity,
            "-Infinity" => T.NegativeInfinity,
            _ => throw new JsonException("The JSON has a string where a number is expected."),
        };

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => finite.Describe(shapes, allowsNull);

    private T ReadNumber(ref Utf8JsonReader reader, JsonUse use)
    {
        T value = finite.Read(ref reader, use);
        Numbers.RequireExact(value, reader, use);
        return value;
    }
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

    internal override bool TryRead(ref QuickReader reader, out T? value)
    {
        value = null;
        if (reader.TryTake("null"u8))
        {
            return true;
        }

        // White space may precede a null, which the inner codec could take for a value.
        if (reader.IsAtSpace || !inner.TryRead(ref reader, out T present))
        {
            return false;
        }

        value = present;
        return true;
    }

    internal override T? Copy(T? value, int depth) => value is { } present ? inner.Copy(present, depth) : null;

    internal override bool IsImmutable(HashSet<object> seen) => inner.IsImmutable(seen);

    internal override JsonNode? DescribeOrder(HashSet<object> outer) =>
        inner.DescribeOrder(outer) is { } present ? new JsonArray(present) : null;

    internal override void WriteOrder(KeyWriter key, T? value)
    {
        key.Order.Byte(value is null ? default : (byte)1);
        if (value is { } present)
        {
            inner.WriteOrder(key, present);
        }
    }

    internal override T? ReadOrder(ref KeyReader key) => key.Take(1)[0] == 0 ? null : inner.ReadOrder(ref key);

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

    internal override bool TryRead(ref QuickReader reader, out T value) => reader.IsAt('n') || reader.IsAtSpace
        ? base.TryRead(ref reader, out value)
        : inner.TryRead(ref reader, out value);

    internal override T Copy(T value, int depth) => inner.Copy(value, depth);

    internal override bool IsImmutable(HashSet<object> seen) => inner.IsImmutable(seen);

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => inner.DescribeOrder(outer);

    internal override void WriteOrder(KeyWriter key, T value) => inner.WriteOrder(key, value);

    internal override T ReadOrder(ref KeyReader key) => inner.ReadOrder(ref key);

    internal override Shape Describe(ShapeTable shapes) =>
        shapes.IsExact ? inner.Describe(shapes, allowsNull: false) : base.Describe(shapes);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        inner.Describe(shapes, allowsNull: shapes.Use != JsonUse.Command);
}
