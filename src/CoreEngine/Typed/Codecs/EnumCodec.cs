using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>Writes an enum by name, so that its numbers may change. Flags are joined by commas, and a value without a
/// name is its number in a string.</summary>
/// <param name="values">If a number has several names, the first is written. The others are only read.</param>
/// <param name="isNumeric">Writes numbers instead, as a JSON context does. Keys are names even then.</param>
internal sealed class EnumCodec<T>(
    (string Name, T Value)[] values, Func<T, long> toNumber, Func<long, T> fromNumber, bool isFlags, bool isNumeric)
    : KeyCodec<T>
{
    /// <summary>In order of name, so that the order of declaration changes no text.</summary>
    private readonly (string Name, long Number)[] _values =
        [.. values.Select(it => (it.Name, toNumber(it.Value))).OrderBy(static it => it.Name, StringComparer.Ordinal)];

    /// <summary>Without aliases, because a release may point one at another value.</summary>
    private readonly (string Name, long Number)[] _written =
    [
        .. values.Select(it => (it.Name, Number: toNumber(it.Value))).DistinctBy(static it => it.Number)
            .OrderBy(static it => it.Name, StringComparer.Ordinal),
    ];

    internal override void Write(JsonSink sink, T value)
    {
        if (isNumeric)
        {
            sink.Writer.WriteNumberValue(toNumber(value));
            return;
        }

        sink.Writer.WriteStringValue(NameOf(toNumber(value)));
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType != JsonTokenType.Number)
        {
            Expect(reader, JsonTokenType.String);
            return ReadKey(ref reader);
        }

        return isNumeric ? Convert(reader.GetInt64()) : throw new JsonException(
            $"{typeof(T).Name} is stored as a number, as a JSON context writes it. Set KeepsJsonFormat in the "
            + "[Replicated] attribute.");
    }

    internal override void WriteKey(JsonSink sink, T key) => sink.Writer.WritePropertyName(NameOf(toNumber(key)));

    internal override T ReadKey(ref Utf8JsonReader reader)
    {
        foreach ((string name, long number) in _values)
        {
            if (reader.ValueTextEquals(name))
            {
                return fromNumber(number);
            }
        }

        string text = reader.GetString()!;
        return Convert(isFlags ? text.Split(", ").Aggregate(0L, (all, part) => all | Parse(part)) : Parse(text));
    }

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        shapes.Get(this, Shape.Choice, allowsNull, shape => AddCases(shapes, shape, isNumeric));

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => new JsonObject
    {
        ["$enum"] = new JsonObject(_written.Select(static it => KeyValuePair.Create(it.Name, (JsonNode?)it.Number))),
    };

    internal override void WriteOrder(KeyWriter key, T value) => key.Number(toNumber(value));

    internal override T ReadOrder(ref KeyReader key) => fromNumber((long)key.Number());

    internal override Shape DescribeKey(ShapeTable shapes) => AddCases(shapes, new(Shape.Choice), asNumbers: false);

    private static string TextOf(long number) => number.ToString(CultureInfo.InvariantCulture);

    private Shape AddCases(ShapeTable shapes, Shape shape, bool asNumbers)
    {
        foreach ((string name, long number) in _values)
        {
            shape.Cases[asNumbers ? TextOf(number) : name] = Shape.Any;
        }

        shape.IsFlags = isFlags;
        shape.Preferred = string.Join(',', from it in _written
                                           where _values.Count(other => other.Number == it.Number) > 1
                                           select it.Name);
        shape.OwnNumbering = string.Join(',', _values.Select(it => $"{it.Name}={TextOf(it.Number)}"));
        shape.Numbering = asNumbers ? shape.OwnNumbering : "";
        shape.Label = shapes.HasLabels && !asNumbers ? string.Join(',', _values.Select(it => TextOf(it.Number))) : "";
        return shape;
    }

    /// <summary>A combination of flags is stored as its single bits, because a name such as All can gain one.</summary>
    private string NameOf(long wanted)
    {
        List<string>? parts = null;
        long rest = wanted;
        foreach ((string name, long number) in _written)
        {
            if (number == wanted && (!isFlags || long.PopCount(number) <= 1))
            {
                return name;
            }

            if (isFlags && long.PopCount(number) == 1 && (rest & number) != 0)
            {
                (parts ??= []).Add(name);
                rest &= ~number;
            }
        }

        return parts is null ? TextOf(rest) : string.Join(", ", rest == 0 ? parts : [.. parts, TextOf(rest)]);
    }

    private long Parse(string text)
    {
        if (Array.Find(_values, it => it.Name == text) is ({ }, var known))
        {
            return known;
        }

        return long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number)
            ? number
            : throw new JsonException(
                $"{typeof(T).Name} has no value {JsonText.Quote(text)}. If it was renamed, add [StoredAs].");
    }

    private T Convert(long number) => toNumber(fromNumber(number)) == number
        ? fromNumber(number)
        : throw new JsonException($"{TextOf(number)} is outside the range of {typeof(T).Name}.");
}

/// <summary>Text from the input, for a message.</summary>
internal static class JsonText
{
    private const int CharsMax = 64;

    internal static string Quote(string text) =>
        $"'{string.Concat(text.Take(CharsMax).Select(static it => char.IsControl(it) ? '?' : it))}'";
}
