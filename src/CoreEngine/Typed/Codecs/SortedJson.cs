using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Rewrites JSON without its computed members, and with members and sets in ordinal UTF-16 order.</summary>
/// <remarks>Replicas of different releases sign these bytes, so they must never change.</remarks>
internal static class SortedJson
{
    internal static void Write(IBufferWriter<byte> output, ReadOnlySpan<byte> json, Shape shape)
    {
        using var writer = new Utf8JsonWriter(output);
        Write(writer, json, shape);
    }

    private static void Write(Utf8JsonWriter writer, ReadOnlySpan<byte> json, Shape shape)
    {
        if (shape.Comparer is not null && new JsonCursor(json) is var value
            && ComparerMark.TryEnter(ref value, out string? mark))
        {
            ComparerMark.Begin(writer, mark);
            WriteUnmarked(writer, value.Take(), shape);
            ComparerMark.End(writer, mark);
        }
        else
        {
            WriteUnmarked(writer, json, shape);
        }
    }

    private static void WriteUnmarked(Utf8JsonWriter writer, ReadOnlySpan<byte> json, Shape shape)
    {
        var value = new JsonCursor(json);
        if (value.Kind == JsonValueKind.Object && shape.Kind != Shape.Opaque)
        {
            WriteObject(writer, json, value.CaseIn(shape) ?? Shape.Any, shape.Discriminator);
        }
        else if (value.Kind != JsonValueKind.Array || !shape.IsCollection)
        {
            writer.WriteRawValue(value.Take(), skipInputValidation: true);
        }
        else if (shape.Kind == Shape.List)
        {
            writer.WriteStartArray();
            while (value.NextItem())
            {
                Write(writer, value.Take(), shape.Item);
            }

            writer.WriteEndArray();
        }
        else
        {
            WriteSet(writer, json, shape.Item);
        }
    }

    private static void WriteObject(Utf8JsonWriter writer, ReadOnlySpan<byte> json, Shape shape, string tag)
    {
        var value = new JsonCursor(json);
        var keys = new ArrayBufferWriter<byte>();
        List<Part> parts = [];
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            string name = JsonCursor.Unescape(written);
            int start = keys.WrittenCount;
            _ = Encoding.UTF8.GetBytes(name, keys);
            parts.Add(new(start, keys.WrittenCount, value.Position, IsFirst: shape.KeepsOrder || name == tag));
            _ = value.Take();
        }

        Sort(parts, keys.WrittenMemory);
        writer.WriteStartObject();
        foreach (Part part in parts)
        {
            string name = Encoding.UTF8.GetString(keys.WrittenSpan[part.KeyStart..part.KeyEnd]);
            if (shape.Members.GetValueOrDefault(name) is var member and not { IsComputed: true })
            {
                writer.WritePropertyName(name);
                Write(writer, new JsonCursor(json[part.Position..]).Take(), shape.ValueOf(member));
            }
        }

        writer.WriteEndObject();
    }

    /// <summary>An item's key is its sorted text.</summary>
    private static void WriteSet(Utf8JsonWriter writer, ReadOnlySpan<byte> json, Shape item)
    {
        var value = new JsonCursor(json);
        var keys = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        List<Part> parts = [];
        while (value.NextItem())
        {
            int start = keys.WrittenCount;
            Write(keys, value.Take(), item);
            parts.Add(new(start, keys.WrittenCount, value.Position, IsFirst: false));
        }

        Sort(parts, keys.WrittenMemory);
        writer.WriteStartArray();
        foreach (Part part in parts)
        {
            writer.WriteRawValue(keys.WrittenSpan[part.KeyStart..part.KeyEnd], skipInputValidation: true);
        }

        writer.WriteEndArray();
    }

    private static void Sort(List<Part> parts, ReadOnlyMemory<byte> keys) => parts.Sort((one, other) =>
    {
        int order = CompareAsUtf16(one.KeyIn(keys.Span), other.KeyIn(keys.Span));
        return order != 0 ? order : one.Position.CompareTo(other.Position);
    });

    private static int CompareAsUtf16(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other)
    {
        // The two encodings differ in order only among the characters from U+E000 on.
        int same = one.CommonPrefixLength(other);
        return one[same..] is [>= 0xEE, ..] && other[same..] is [>= 0xEE, ..]
            ? string.CompareOrdinal(Encoding.UTF8.GetString(one), Encoding.UTF8.GetString(other))
            : one[same..].SequenceCompareTo(other[same..]);
    }

    private readonly record struct Part(int KeyStart, int KeyEnd, int Position, bool IsFirst)
    {
        internal ReadOnlySpan<byte> KeyIn(ReadOnlySpan<byte> keys) => IsFirst ? default : keys[KeyStart..KeyEnd];
    }
}
