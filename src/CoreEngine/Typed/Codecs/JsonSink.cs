using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Receives the JSON of one value, and records the first part that it cannot carry.</summary>
/// <remarks>The JSON stays well formed after such a loss, because a state is hashed all the same.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the writer holds only managed memory")]
internal sealed class JsonSink
{
    internal const string TooDeep = "is nested too deeply, or has a cycle. Refer to other objects by their keys.";

    /// <summary>Keeps an idle writer from holding on to a large buffer. Nothing is written to it.</summary>
    private static readonly ArrayBufferWriter<byte> Idle = new();

    [ThreadStatic]
    private static JsonSink? _unused;

    /// <summary>The objects of a state, and whether each was held as a read-only view.</summary>
    private Dictionary<object, bool>? _seen;
    private string? _loss;

    internal Utf8JsonWriter Writer { get; } = new(Idle, new JsonWriterOptions { SkipValidation = true });

    internal JsonUse Use { get; set; }

    internal bool HasLoss => _loss is not null;

    /// <summary>The JSON has a <see cref="ComparerMark"/>.</summary>
    internal bool HasMarks { get; set; }

    /// <summary>The JSON only orders the items of a collection.</summary>
    internal bool IsSortKey { get; private set; }

    /// <summary>False if a replica of 0.6.0 may read the JSON, which needs the fields of a static instance.</summary>
    internal bool NamesInstances { get; private set; } = true;

    /// <summary>The JSON is stored without a shape, so it gets <see cref="TypeHints"/>.</summary>
    internal bool HasHints { get; private set; }

    /// <summary>String values have the spelling of <see cref="JsonStrings"/>. Otherwise they have that of 0.6.0, as
    /// names always do.</summary>
    internal bool IsCompact { get; private set; }

    /// <summary>The member that is being written, for messages.</summary>
    internal string Member { get; set; } = "";

    /// <summary>A state may nest more deeply than a command, because it stores the commands' arguments.</summary>
    internal static int DepthMaxOf(JsonUse use) => use == JsonUse.State ? 256 : 64;

    /// <returns>What the JSON lacks, with the remedy, or null.</returns>
    internal static string? Write<T>(
        IBufferWriter<byte> output, Codec<T> codec, T value, JsonUse use, bool namesInstances = true,
        bool isCompact = false, bool hasHints = false) => Write(
        output, codec, value, use, out _, namesInstances: namesInstances, isCompact: isCompact, hasHints: hasHints);

    /// <param name="seen">The mutable objects of other rows, to which those of this one are added.</param>
    /// <exception cref="UnserializableException">The JSON would lack a part.</exception>
    internal static void WriteRow<T>(
        IBufferWriter<byte> output, Codec<T> codec, T value, string label, Dictionary<object, bool> seen)
    {
        if (Write(output, codec, value, JsonUse.State, out _, isCompact: true, row: (label, seen)) is { } loss)
        {
            throw new UnserializableException(loss);
        }
    }

    internal static string? Write<T>(
        IBufferWriter<byte> output, Codec<T> codec, T value, JsonUse use, out bool hasMarks, bool isSortKey = false,
        bool namesInstances = true, bool isCompact = false, bool hasHints = false,
        (string? Label, Dictionary<object, bool>? Seen) row = default)
    {
        JsonSink sink = _unused ?? new();
        _unused = null;
        (sink.Use, sink.Member, sink._loss, sink._seen) = (use, row.Label ?? "The value", null, row.Seen);
        (sink.HasMarks, sink.IsSortKey, sink.NamesInstances) = (false, isSortKey, namesInstances);
        (sink.IsCompact, sink.HasHints) = (isCompact, hasHints);
        sink.Writer.Reset(output);
        codec.Write(sink, value);
        sink.Writer.Flush();
        sink.Writer.Reset(Idle);
        sink._seen = null;
        _unused = sink;
        hasMarks = sink.HasMarks;
        return sink._loss;
    }

    internal void Lose(string cause) => _loss ??= $"{Member} {cause}";

    /// <summary>Call it before an object or a collection. If it returns false, it has written null instead.</summary>
    /// <param name="identity">The value, if later commands could tell it from a copy.</param>
    /// <param name="isView">It cannot be changed from here, so only its other holders matter.</param>
    internal bool TryEnter(object? identity, bool isView = false)
    {
        if (Writer.CurrentDepth >= DepthMaxOf(Use))
        {
            Lose(TooDeep);
        }

        if (Use == JsonUse.State && identity is not null
            && !(_seen ??= new(ReferenceEqualityComparer.Instance)).TryAdd(identity, isView)
            && !(isView && _seen[identity]))
        {
            Lose("holds an object that the state also has elsewhere, and a snapshot would restore two copies. Keep it "
                + "in one place and refer to it by its key, or use immutable records and collections.");
        }

        if (_loss is not null)
        {
            Writer.WriteNullValue();
        }

        return _loss is null;
    }

    /// <summary>The writer would replace half of a surrogate pair.</summary>
    /// <remarks>It may in a reply that follows a change which cannot be undone.</remarks>
    internal void CheckText(ReadOnlySpan<char> text)
    {
        while (text.IndexOfAnyInRange('\uD800', '\uDFFF') is >= 0 and var at
            && (Use != JsonUse.Reply || Rows.RowTransaction.Current is not null))
        {
            if (at + 1 == text.Length || !char.IsSurrogatePair(text[at], text[at + 1]))
            {
                Lose("has half of a surrogate pair. Cut text only between characters.");
                return;
            }

            text = text[(at + 2)..];
        }
    }
}
