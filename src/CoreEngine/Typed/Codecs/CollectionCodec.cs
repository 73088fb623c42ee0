using System;
using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>An array, a list, a set or a dictionary.</summary>
/// <param name="item">An <see cref="IEntryCodec"/> makes it a JSON object.</param>
/// <param name="isRestorable">Whether <paramref name="create"/> gives the same type and comparer.</param>
internal sealed class CollectionCodec<T, TItem>(
    Codec<TItem> item,
    Func<T, IEnumerable<TItem>?> items,
    Func<List<TItem>, T> create,
    Func<T, bool> isRestorable,
    bool isOrdered,
    bool isMutable) : Codec<T>
{
    private const string Changed = "would be read back as another kind of collection, or with another comparer. "
        + "Declare its exact type and name the comparer where it is created, or use an array.";

    private readonly IEntryCodec? _entry = item as IEntryCodec;

    internal override void Write(JsonSink sink, T value)
    {
        if (value is null || items(value) is not { } all)
        {
            WriteNull(sink);
            return;
        }

        // An argument or result that is declared as an interface promises only its items.
        if ((sink.Use == JsonUse.State || !typeof(T).IsInterface) && !isRestorable(value))
        {
            sink.Lose(Changed);
        }

        if (sink.Use == JsonUse.State && value is ReadOnlyCollection<TItem>)
        {
            sink.Lose("holds a view of another list, which a snapshot would separate. Store a copy, or compute it.");
        }

        bool hasIdentity = (isMutable || typeof(T).IsInterface) && value is not Array { Length: 0 };
        if (sink.TryEnter(hasIdentity ? value : null, isView: !isMutable))
        {
            WriteItems(sink, all);
        }
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType == JsonTokenType.Null
            && !(typeof(T).IsValueType && use is JsonUse.Command or JsonUse.OldCommand))
        {
            return default!;
        }

        Expect(reader, _entry is null ? JsonTokenType.StartArray : JsonTokenType.StartObject);
        List<TItem> all = [];
        while (reader.Read() && reader.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject))
        {
            all.Add(item.Read(ref reader, use));
        }

        T value = create(all);
        return isOrdered || use != JsonUse.State || items(value)!.Count() == all.Count
            ? value
            : throw new JsonException("Two of its items are now equal, so one would be lost.");
    }

    internal override T Copy(T value, int depth)
    {
        if (value is null || items(value) is not { } all)
        {
            return value;
        }

        return typeof(T).IsInterface || isRestorable(value)
            ? create([.. all.Select(each => item.Copy(each, Deeper(depth)))])
            : throw new InvalidOperationException($"A {typeof(T)} {Changed}");
    }

    internal override bool IsImmutable(HashSet<object> seen) =>
        !isMutable && !typeof(T).IsInterface && item.IsImmutable(seen);

    internal override bool IsNull(T value) => value is null || items(value) is null;

    internal override Shape Describe(ShapeTable shapes, bool allowsNull)
    {
        string kind = isOrdered ? Shape.List : Shape.Set;
        return shapes.Get(this, _entry is null ? kind : Shape.Map, allowsNull, shape =>
        {
            shape.KeepsOrder = isOrdered;
            (shape.Item, shape.Key) = (item.Describe(shapes), _entry?.DescribeKey(shapes) ?? Shape.Any);
        });
    }

    /// <summary>A default ImmutableArray throws like a null reference.</summary>
    private static void WriteNull(JsonSink sink)
    {
        if (typeof(T).IsValueType && sink.Use == JsonUse.Command)
        {
            sink.Lose("must not be uninitialized.");
        }

        sink.Writer.WriteNullValue();
    }

    private void WriteItems(JsonSink sink, IEnumerable<TItem> all)
    {
        if (_entry is null)
        {
            sink.Writer.WriteStartArray();
        }
        else
        {
            sink.Writer.WriteStartObject();
        }

        foreach (TItem each in all)
        {
            item.Write(sink, each);
        }

        if (_entry is null)
        {
            sink.Writer.WriteEndArray();
        }
        else
        {
            sink.Writer.WriteEndObject();
        }
    }
}

internal interface IEntryCodec
{
    Shape DescribeKey(ShapeTable shapes);
}

/// <summary>A dictionary's entry, as a member of a JSON object.</summary>
internal sealed class EntryCodec<TKey, TValue>(KeyCodec<TKey> keys, Codec<TValue> values)
    : Codec<KeyValuePair<TKey, TValue>>, IEntryCodec
{
    public Shape DescribeKey(ShapeTable shapes) => keys.DescribeKey(shapes);

    internal override void Write(JsonSink sink, KeyValuePair<TKey, TValue> value)
    {
        keys.WriteKey(sink, value.Key);
        values.Write(sink, value.Value);
    }

    internal override KeyValuePair<TKey, TValue> Read(ref Utf8JsonReader reader, JsonUse use)
    {
        TKey key = keys.ReadKey(ref reader);
        _ = reader.Read();
        return new(key, values.Read(ref reader, use));
    }

    internal override KeyValuePair<TKey, TValue> Copy(KeyValuePair<TKey, TValue> value, int depth) =>
        new(value.Key, values.Copy(value.Value, depth));

    internal override bool IsImmutable(HashSet<object> seen) => values.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => values.Describe(shapes);
}
