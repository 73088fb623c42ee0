using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Administration;

/// <summary>Converts a table's keys to JSON and from an operator's text, with only the catalog's description.</summary>
internal sealed class KeyText(StoredTable table)
{
    private const string EnumMember = "$enum";
    private const string Integer = "Integer";

    private readonly JsonNode _format = Simplify(JsonNode.Parse(table.Key)!);

    /// <summary>The key's format, for a person.</summary>
    internal string Description => Describe(_format);

    private static CultureInfo Culture => CultureInfo.InvariantCulture;

    /// <summary>Returns the bytes that a stored key starts with.</summary>
    /// <param name="text">A scalar as it is; a tuple or record as a JSON array or object.</param>
    /// <param name="isBound">A tuple or record may lack its last parts.</param>
    /// <exception cref="FormatException">The text is no such key.</exception>
    internal byte[] Parse(string text, bool isBound)
    {
        var key = new KeyWriter(table.IgnoresCase);
        try
        {
            if (IsScalar(_format))
            {
                WriteScalar(key, _format, text);
            }
            else
            {
                Write(key, _format, JsonElement.Parse(text), isBound);
            }

            return key.Order.Written.ToArray();
        }
        catch (Exception error) when (error is JsonException or FormatException or OverflowException
            or InvalidOperationException or ArgumentException)
        {
            string form = IsScalar(_format) ? "plain text, without quotes" : "a JSON array or object";
            throw new FormatException(
                $"{JsonText.Quote(text)} is not a key of the table '{table.Name}'. Its keys have the format "
                + $"{Description}. Write one as {form}",
                error);
        }
    }

    internal void Append(StringBuilder json, ReadOnlySpan<byte> stored)
    {
        var key = new KeyReader(stored, table.IgnoresCase);
        Append(json, _format, ref key);
    }

    /// <summary>A struct with one unnamed field is stored as that field.</summary>
    private static JsonNode Simplify(JsonNode format) => format switch
    {
        JsonArray => new JsonArray(Simplify(format[0]!)),
        JsonObject { Count: 1 } only when only[""] is { } inner => Simplify(inner),
        _ when PartsOf(format) is { } parts =>
            new JsonObject(parts.Select(static it => KeyValuePair.Create(it.Key, (JsonNode?)Simplify(it.Value!)))),
        _ => format.DeepClone(),
    };

    /// <returns>Null unless this is a tuple or record.</returns>
    private static JsonObject? PartsOf(JsonNode format) =>
        format is JsonObject parts && !parts.ContainsKey(EnumMember) ? parts : null;

    private static bool IsScalar(JsonNode format) => PartsOf(format is JsonArray ? format[0]! : format) is null;

    private static string Describe(JsonNode format) => format switch
    {
        JsonArray => $"{Describe(format[0]!)} or null",
        _ when PartsOf(format) is { } parts =>
            $"({string.Join(", ", parts.Select(static it => $"{it.Key}: {Describe(it.Value!)}"))})",
        JsonObject => string.Join('|', format[EnumMember]!.AsObject().Select(static it => it.Key)),
        _ => (string)format!,
    };

    private static void Write(KeyWriter key, JsonNode format, JsonElement value, bool isBound)
    {
        bool isNull = value.ValueKind == JsonValueKind.Null;
        if (format is JsonArray)
        {
            key.Order.Byte(isNull ? default : (byte)1);
            if (!isNull)
            {
                Write(key, format[0]!, value, isBound);
            }
        }
        else if (PartsOf(format) is { } parts)
        {
            JsonElement[] values = ValuesOf(parts, value);
            Require(values.Length == parts.Count || (isBound && values.Length < parts.Count));
            for (int at = 0; at < values.Length; at++)
            {
                Write(key, parts.GetAt(at).Value!, values[at], isBound && at == values.Length - 1);
            }
        }
        else if (format is JsonValue && (string)format! == nameof(String))
        {
            key.Text(value.GetString());
        }
        else
        {
            WriteScalar(key, format, value.ValueKind == JsonValueKind.String ? value.GetString()! : value.GetRawText());
        }
    }

    /// <summary>The values of the first parts, in the key's order.</summary>
    private static JsonElement[] ValuesOf(JsonObject parts, JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.Array)
        {
            return [.. value.EnumerateArray()];
        }

        Require(value.GetPropertyCount() <= parts.Count);
        return
        [
            .. parts.Take(value.GetPropertyCount())
                .Select(it => value.TryGetProperty(it.Key, out JsonElement part) ? part : throw new FormatException()),
        ];
    }

    private static void WriteScalar(KeyWriter key, JsonNode format, string text)
    {
        if (format is JsonArray)
        {
            // A table has no null as a whole key.
            key.Order.Byte(1);
            WriteScalar(key, format[0]!, text);
        }
        else if (format is JsonObject)
        {
            key.Number(text.Split(',', StringSplitOptions.TrimEntries).Aggregate(
                0L, (all, name) => all | ((long?)format[EnumMember]![name] ?? long.Parse(name, Culture))));
        }
        else if ((string)format! == nameof(String))
        {
            key.Text(text);
        }
        else
        {
            RowKeys.Write(key, ParseScalar((string)format!, text));
        }
    }

    /// <remarks>No value depends on the time zone of the machine that parses it.</remarks>
    private static object ParseScalar(string type, string text) => type switch
    {
        nameof(Guid) => Guid.Parse(text),
        nameof(Char) => char.Parse(text),
        nameof(Boolean) => bool.Parse(text),
        nameof(Decimal) => decimal.Parse(text, NumberStyles.Float, Culture),
        nameof(DateTime) => DateTime.Parse(text, Culture, DateTimeStyles.AdjustToUniversal),
        nameof(DateTimeOffset) => DateTimeOffset.Parse(text, Culture, DateTimeStyles.AssumeUniversal),
        nameof(DateOnly) => DateOnly.Parse(text, Culture),
        nameof(TimeOnly) => TimeOnly.Parse(text, Culture),
        nameof(TimeSpan) => TimeSpan.Parse(text, Culture),
        _ => BigInteger.Parse(text, Culture),
    };

    private static void Require(bool holds)
    {
        if (!holds)
        {
            throw new FormatException();
        }
    }

    private static void Append(StringBuilder json, JsonNode format, ref KeyReader key)
    {
        if (format is JsonArray)
        {
            if (key.Take(1)[0] == 0)
            {
                _ = json.Append("null");
                return;
            }

            Append(json, format[0]!, ref key);
        }
        else if (PartsOf(format) is { } parts)
        {
            char separator = '{';
            foreach ((string name, JsonNode? part) in parts)
            {
                Append(json.Append(separator).Append(JsonText.Quote(name)).Append(':'), part!, ref key);
                separator = ',';
            }

            _ = json.Append('}');
        }
        else
        {
            _ = json.Append(format is JsonObject
                ? ReadEnum(format[EnumMember]!.AsObject(), (long)key.Number())
                : ReadScalar((string)format!, ref key));
        }
    }

    private static string ReadEnum(JsonObject numbers, long number) =>
        numbers.FirstOrDefault(it => (long)it.Value! == number).Key is { } name
            ? JsonText.Quote(name)
            : number.ToString(Culture);

    private static string ReadScalar(string type, ref KeyReader key) => type switch
    {
        nameof(String) => key.Text() is { } text ? JsonText.Quote(text) : "null",
        nameof(Guid) => $"\"{RowKeys.Read<Guid>(ref key)}\"",
        Integer => key.Number().ToString(Culture),
        _ => JsonOf(RowKeys.ReadOther(ref key, type)),
    };

    /// <remarks>A local time is stored without its offset, so it is shown without one.</remarks>
    private static string JsonOf(object value) => value switch
    {
        bool flag => flag ? "true" : "false",
        char letter => JsonText.Quote($"{letter}"),
        decimal number => number.ToString(Culture),
        DateTime { Kind: DateTimeKind.Local } time => JsonOf(new DateTime(time.Ticks)),
        TimeSpan span => $"\"{span}\"",
        _ => $"\"{((IFormattable)value).ToString("O", Culture)}\"",
    };
}
