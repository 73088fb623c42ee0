using System;
using System.Collections.Generic;
using System.Linq;
using System.Numerics;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Decides whether one release reads another's keys as the same values. Thread-safe.</summary>
/// <remarks>Keys are never converted, because their bytes give the rows their order.</remarks>
internal sealed class KeyFit
{
    private const string EnumMember = "$enum";
    private const string Optional = "?";

    private readonly List<Part> _parts = [];

    /// <summary>Why no key can be read, or null.</summary>
    private readonly string? _mismatch;

    internal KeyFit(StoredTable writer, StoredTable reader)
    {
        _mismatch = writer.HasSameKeys(reader) ? null
            : writer.IgnoresCase != reader.IgnoresCase
            ? $"the key was stored {(writer.IgnoresCase ? "ignoring" : "with its")} case, and now has another comparer"
            : Compare(Side.Of(writer), Side.Of(reader), "the key");
        IsTotal = _mismatch is null
            && _parts.TrueForAll(static it => it.Range is null && it.Names.All(static name => name.IsKept));
    }

    /// <summary>Every key fits.</summary>
    internal bool IsTotal { get; }

    /// <returns>The cause, or null.</returns>
    internal string? FindLoss(ReadOnlySpan<byte> stored)
    {
        // The spelling follows the order, and is not needed.
        (string? loss, int at) = (_mismatch, 0);
        var key = new KeyReader(stored, ignoresCase: false);
        for (; loss is null && at < _parts.Count; at++)
        {
            switch (_parts[at].Type)
            {
                case Optional:
                    at += key.Take(1)[0] == 0 ? _parts[at].Inner : 0;
                    break;
                case nameof(String):
                    _ = key.Text();
                    break;
                case nameof(Guid):
                    _ = key.Take(16);
                    break;
                default:
                    loss = _parts[at].FindLoss(key.Number());
                    break;
            }
        }

        return loss;
    }

    private string? Compare(Side writer, Side reader, string path)
    {
        (writer, reader) = (writer.Unwrapped, reader.Unwrapped);
        if (writer.Type != reader.Type)
        {
            return $"{path} was stored as {writer.Type}, and is now {reader.Type}";
        }

        switch (writer.Format)
        {
            case JsonArray:
                int at = _parts.Count;
                _parts.Add(new(Optional, path));
                string? mismatch = Compare(writer.Present, reader.Present, path);
                _parts[at] = _parts[at] with { Inner = _parts.Count - at - 1 };
                return mismatch;
            case JsonObject parts when !parts.ContainsKey(EnumMember):
                return Labels.Differ(writer.Shape, reader.Shape)
                    ? $"{path} was stored as ({writer.Shape.Label}), and is now ({reader.Shape.Label})"
                    : parts.Select(it => Compare(writer[it.Key], reader[it.Key], $"{path}'s {it.Key}"))
                        .FirstOrDefault(static it => it is not null);
            default:
                _parts.Add(Describe(writer, reader, path));
                return null;
        }
    }

    private static Part Describe(Side writer, Side reader, string path) => new(writer.Type, path)
    {
        Range = writer.Shape.Kind == reader.Shape.Kind || IntegerKinds.Widens(writer.Shape.Kind, reader.Shape.Kind)
            ? null
            : IntegerKinds.RangeOf(reader.Shape.Kind),
        Names = writer.Format is JsonObject
            ? [.. writer.Format[EnumMember]!.AsObject().Select(it =>
                (it.Key, (long)it.Value!, (long?)reader.Format[EnumMember]![it.Key] == (long)it.Value!))]
            : [],
    };

    /// <summary>One scalar of a key, or the flag before a nullable part.</summary>
    private sealed record Part(string Type, string Path)
    {
        /// <summary>After a flag: how many parts a null lacks.</summary>
        internal int Inner { get; init; }

        /// <summary>That of the reader's integer, unless it holds all of the writer's.</summary>
        internal (BigInteger Min, BigInteger Max)? Range { get; init; }

        /// <summary>The values of the writer's enum, and whether the reader has each with the same number.</summary>
        internal (string Name, long Number, bool IsKept)[] Names { get; init; } = [];

        internal string? FindLoss(BigInteger number)
        {
            if (Range is { } range && (number < range.Min || number > range.Max))
            {
                return $"{Path} has a number outside the range from {range.Min} to {range.Max}";
            }

            // A number without a name may be a combination of flags.
            string? lost = null;
            foreach ((string name, long value, bool isKept) in Names)
            {
                lost = !isKept && value != 0 && (number & value) == value ? name : lost;
                if (number == value)
                {
                    lost = isKept ? null : name;
                    break;
                }
            }

            return lost is null ? null : $"{Path} has the enum value {lost}, which no longer has that name and number";
        }
    }

    private readonly record struct Side(JsonNode Format, Shape Shape)
    {
        /// <summary>A struct with one unnamed field is stored as that field.</summary>
        internal Side Unwrapped =>
            Format is JsonObject { Count: 1 } only && only[""] is { } inner ? new Side(inner, Shape).Unwrapped : this;

        internal Side Present => new(Format[0]!, Shape);

        internal string Type => Format switch
        {
            JsonArray => $"a nullable {Present.Unwrapped.Type}",
            JsonObject parts when parts.ContainsKey(EnumMember) => "an enum",
            JsonObject parts => $"({string.Join(", ", parts.Select(static it => it.Key))})",
            _ => (string)Format!,
        };

        internal Side this[string name] => new(Format[name]!, Shape.ValueOf(Shape.Members.GetValueOrDefault(name)));

        internal static Side Of(StoredTable table) =>
            new(JsonNode.Parse(table.Key)!, Shape.Parse(table.KeyShape) ?? Shape.Any);
    }
}
