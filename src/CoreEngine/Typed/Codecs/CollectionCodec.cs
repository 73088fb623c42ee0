using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>An array, a list, a set or a dictionary.</summary>
/// <param name="item">An <see cref="IEntryCodec"/> makes it a JSON object.</param>
/// <param name="isRestorable">Whether <paramref name="create"/> gives the same class.</param>
internal sealed class CollectionCodec<T, TItem>(
    Codec<TItem> item,
    Func<T, IEnumerable<TItem>?> items,
    Func<List<TItem>, T> create,
    Func<T, bool> isRestorable,
    bool isOrdered,
    bool isMutable) : Codec<T>
{
    private const string Changed =
        "would be read back as another kind of collection. Declare its exact type, or use an array.";

    private const string Unnamed = "has a comparer that could not be found again. Use a StringComparer, or keep it in "
        + "a static field that the replicated class can use.";

    private readonly IEntryCodec? _entry = item as IEntryCodec;
    private bool? _sharesItems;
    private bool? _isShared;

    /// <summary>Null for a collection without a comparer. Set before the first use.</summary>
    internal CollectionComparers<T, TItem>? Comparers { get; set; }

    /// <summary>Whether a value's order differs in each process. Set before the first use.</summary>
    internal Func<T, bool>? IsShuffled { get; set; }

    /// <summary>For a member that declares its comparer: the codec of the other members with this type.</summary>
    private CollectionCodec<T, TItem>? Undeclared { get; init; }

    internal CollectionCodec<T, TItem> Declare() => new(item, items, create, isRestorable, isOrdered, isMutable)
    {
        Comparers = Comparers,
        IsShuffled = IsShuffled,
        Undeclared = this,
    };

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
        string? mark = MarkOf(sink, value);
        ComparerMark.Begin(sink.Writer, mark);
        if (sink.TryEnter(hasIdentity ? value : null, isView: !isMutable))
        {
            bool sorts = sink is { Use: JsonUse.Command, IsSortKey: false } && IsShuffled?.Invoke(value) == true;
            WriteItems(sink, sorts ? Sorted(all) : all);
        }

        ComparerMark.End(sink.Writer, mark);
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType == JsonTokenType.Null
            && !(typeof(T).IsValueType && use is JsonUse.Command or JsonUse.OldCommand))
        {
            return default!;
        }

        // Logs of 0.6.0 have commands with equal items. KindCheck finds those that a changed type would merge.
        T value = ReadItems(ref reader, use, out int count);
        bool mayMerge = use is JsonUse.Command or JsonUse.OldCommand || (use == JsonUse.Reply && typeof(T).IsInterface);
        return isOrdered || mayMerge || items(value)!.Count() == count
            ? value
            : throw new JsonException("Two of its items are now equal, so one would be lost.");
    }

    internal override bool TryRead(ref QuickReader reader, out T value)
    {
        if (_entry is not null || Comparers is not null || !isOrdered || !reader.TryEnter('['))
        {
            return base.TryRead(ref reader, out value);
        }

        (List<TItem> all, value) = ([], default!);
        while (!reader.TryLeave(']'))
        {
            if ((all.Count > 0 && !reader.TryTake(',')) || !item.TryRead(ref reader, out TItem each))
            {
                return false;
            }

            all.Add(each);
        }

        value = create(all);
        return true;
    }

    internal override T Copy(T value, int depth)
    {
        if (value is null || (_isShared ??= CanShare()) || items(value) is not { } all)
        {
            return value;
        }

        if (typeof(T) == typeof(TItem[]) && (_sharesItems ??= item.CanShare()))
        {
            return (T)(object)new ReadOnlySpan<TItem>((TItem[])(object)value).ToArray();
        }

        List<TItem> copies = typeof(T).IsInterface || isRestorable(value)
            ? new(all)
            : throw new InvalidOperationException($"A {typeof(T)} {Changed}");
        if (!(_sharesItems ??= item.CanShare()))
        {
            for (int at = 0; at < copies.Count; at++)
            {
                copies[at] = item.Copy(copies[at], Deeper(depth));
            }
        }

        return Comparers is null ? create(copies) : Comparers.CreateLike(copies, value);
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
            shape.Merges = isOrdered ? null : Merges;
            shape.Comparer = Comparers?.Describe(shapes.Use, isDeclared: Undeclared is not null);
            shape.Twin = Undeclared?.Describe(shapes, allowsNull);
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

    private T ReadItems(ref Utf8JsonReader reader, JsonUse use, out int count)
    {
        List<TItem> all = [];
        string? mark = EnterItems(ref reader);
        while (reader.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject))
        {
            all.Add(item.Read(ref reader, use));
            _ = reader.Read();
        }

        if (mark is not null && reader.Read())
        {
            Expect(reader, JsonTokenType.EndObject);
        }

        // Such a value names every comparer but the default, so this release's guess does not count.
        mark ??= use == JsonUse.Value && Undeclared is null ? ComparerNames.Default : null;
        count = all.Count;
        return Comparers is null ? create(all) : Comparers.Create(all, mark);
    }

    private bool Merges(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        try
        {
            return reader.Read() && items(ReadItems(ref reader, JsonUse.Command, out int count))!.Count() < count;
        }
        catch (Exception error) when (error is JsonException || IsMalformed(error))
        {
            // Reading the whole command fails too, and names the member.
            return false;
        }
    }

    private string? MarkOf(JsonSink sink, T value)
    {
        if (Comparers is null)
        {
            return null;
        }

        // A reply that 0.6.0 may also have computed must have its bytes, which name no comparer.
        string? usual = Comparers.Names.UsualName;
        string? name = sink is { Use: JsonUse.Reply, NamesInstances: false } && typeof(T).IsInterface
            ? usual
            : Comparers.NameOf(value);
        if (name is null)
        {
            sink.Lose(Unnamed);
        }

        // No shape is stored with these, and a later release may find another usual comparer.
        bool isGuessed =
            sink.Use is JsonUse.Command or JsonUse.Value && Undeclared is null && usual != ComparerNames.Default;
        bool isMarked = name != usual || isGuessed;
        sink.HasMarks |= isMarked;
        return isMarked ? name : null;
    }

    /// <summary>A retry from another process must have the same bytes.</summary>
    private IEnumerable<TItem> Sorted(IEnumerable<TItem> all)
    {
        var json = new ArrayBufferWriter<byte>();
        List<(TItem Item, Range Text)> sorted = [];
        foreach (TItem each in all)
        {
            int start = json.WrittenCount;
            _ = JsonSink.Write(json, item, each, JsonUse.Command, out _, isSortKey: true);
            sorted.Add((each, start..json.WrittenCount));
        }

        sorted.Sort((one, other) => json.WrittenSpan[one.Text].SequenceCompareTo(json.WrittenSpan[other.Text]));
        return sorted.Select(static it => it.Item);
    }

    /// <summary>Moves to the first item or the end, and returns the comparer that the JSON names, or null.</summary>
    private string? EnterItems(ref Utf8JsonReader reader)
    {
        JsonTokenType start = _entry is null ? JsonTokenType.StartArray : JsonTokenType.StartObject;
        string? mark = null;
        if (Comparers is not null && reader.TokenType == JsonTokenType.StartObject && reader.Read()
            && (mark = ComparerMark.TryRead(ref reader)) is null)
        {
            return _entry is not null ? null : throw new JsonException("The JSON has an object instead of an array.");
        }

        Expect(reader, start);
        _ = reader.Read();
        return mark;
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
        TypeHints.Check<TKey>(reader, use);
        TKey key = keys.ReadKey(ref reader);
        _ = reader.Read();
        return new(key, values.Read(ref reader, use));
    }

    internal override KeyValuePair<TKey, TValue> Copy(KeyValuePair<TKey, TValue> value, int depth) =>
        new(value.Key, values.Copy(value.Value, depth));

    internal override bool IsImmutable(HashSet<object> seen) => values.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => values.Describe(shapes);
}
