using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>The shapes of one description, which ends the recursion of types that contain themselves.</summary>
internal sealed class ShapeTable(JsonUse use)
{
    private readonly Dictionary<(object, bool), Shape> _shapes = [];

    internal JsonUse Use => use;

    /// <inheritdoc cref="Shape.IsExact"/>
    internal bool IsExact { get; init; }

    /// <summary>Describes commands as 0.6.0 did.</summary>
    internal bool IsFormer { get; init; }

    /// <summary>Whether the shapes have labels and demanded members, which 0.6.0 lacks. Those that decide which hashes
    /// are comparable have none.</summary>
    internal bool HasLabels => IsExact || (use == JsonUse.Command && !IsFormer);

    /// <param name="describe">Adds the parts to a new shape.</param>
    internal Shape Get<T>(Codec<T> codec, string kind, bool allowsNull, Action<Shape> describe)
    {
        if (!_shapes.TryGetValue((codec, allowsNull), out Shape? shape))
        {
            _shapes[(codec, allowsNull)] = shape = new(kind)
            {
                IsNullable = allowsNull,
                IsExact = IsExact,
                IsStack = kind == Shape.List && typeof(T).Name.EndsWith("Stack`1", StringComparison.Ordinal),
            };
            describe(shape);
        }

        return shape;
    }

    /// <summary>The JSON of an initial value, as <see cref="ShapeMember.Initial"/> holds it. Null if it has none.
    /// </summary>
    internal string? Render<T>(Codec<T> codec, Shape shape, Func<T>? initial)
    {
        var json = new ArrayBufferWriter<byte>();
        try
        {
            bool names = IsExact || use != JsonUse.State;
            if (initial is null || JsonSink.Write(json, codec, initial(), use, names) is not null)
            {
                return null;
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // An empty object may lack a required member, and its computed properties may throw anything.
            return null;
        }

        return use == JsonUse.State
            ? StateJson.SortedText(JsonElement.Parse(json.WrittenSpan), shape)
            : Encoding.UTF8.GetString(json.WrittenSpan);
    }
}
