using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>A field of an object, or a parameter of a method. Setters return the owner, for structs.</summary>
/// <param name="name">The stored name. If it is empty, this only field's value stands for its owner.</param>
internal abstract class FieldCodec<TOwner>(string name)
{
    internal string Name => name;

    internal byte[] Utf8Name { get; } = Encoding.UTF8.GetBytes(name);

    internal JsonEncodedText EncodedName { get; } = JsonEncodedText.Encode(name);

    /// <summary>What is written before the value.</summary>
    internal byte[] Prefix { get; } = [(byte)'"', .. JsonEncodedText.Encode(name).EncodedUtf8Bytes, .. "\":"u8];

    /// <summary>Commands and replies leave a null or a zero out, as a JSON context did.</summary>
    internal bool OmitsDefault { get; set; }

    /// <summary>The JSON must have it, although 0.6.0 gave it an initial value.</summary>
    internal bool IsDemanded { get; set; }

    /// <summary>For a computed property, a bit for each field that it reads. Null for a field.</summary>
    internal UInt128? Sources { get; set; }

    /// <summary>Its first value depends on a constructor's parameter that is not its own, or on code that the
    /// generator has not seen.</summary>
    internal bool IsDerived { get; set; }

    /// <summary>Computes that value, given the other fields by name. Null if they do not determine it.</summary>
    internal Func<Func<string, object?>, object?>? Derivation { get; set; }

    /// <summary>It is a string, or a value without references.</summary>
    internal abstract bool IsPlainValue { get; }

    internal abstract void Write(JsonSink sink, TOwner owner);

    internal abstract TOwner Read(ref Utf8JsonReader reader, JsonUse use, TOwner owner);

    internal abstract bool TryRead(ref QuickReader reader, ref TOwner owner);

    /// <summary>Sets the value that the field has if the JSON lacks it.</summary>
    internal abstract TOwner Initialize(TOwner owner, List<FieldCodec<TOwner>> all);

    internal abstract object? ValueIn(TOwner owner);

    internal abstract TOwner Copy(TOwner source, TOwner target, int depth);

    internal abstract void Move(TOwner source, TOwner target);

    /// <summary>Whether both hold an equal value, or the same object.</summary>
    internal abstract bool IsSame(TOwner left, TOwner right);

    /// <summary>The same, but false where equal values can be stored differently, as 1.0 and 1.00 are.</summary>
    internal abstract bool IsIdentical(TOwner left, TOwner right);

    /// <inheritdoc cref="Codec{T}.DescribeOrder"/>
    internal abstract JsonNode? DescribeOrder(HashSet<object> outer);

    internal abstract void WriteOrder(KeyWriter key, TOwner owner);

    internal abstract TOwner ReadOrder(ref KeyReader key, TOwner owner);

    internal abstract bool IsImmutable(HashSet<object> seen);

    internal abstract bool IsNull(TOwner owner);

    /// <summary>Whether the value is its type's default, and would be read as that if it were left out.</summary>
    internal abstract bool IsDefault(TOwner owner);

    internal abstract bool HasValue(TOwner owner, JsonElement json);

    /// <param name="addsNull">The field stands for a struct that is nullable here.</param>
    internal abstract ShapeMember Describe(ShapeTable shapes, bool addsNull = false);
}

/// <param name="label">The name in the source, for messages.</param>
/// <param name="initial">Null if the JSON must have the field.</param>
internal sealed class FieldCodec<TOwner, T>(
    string name, string label, Codec<T> codec, Func<TOwner, T> get, Func<TOwner, T, TOwner> set, Func<T>? initial)
    : FieldCodec<TOwner>(name)
{
    internal override bool IsPlainValue =>
        !RuntimeHelpers.IsReferenceOrContainsReferences<T>() || typeof(T) == typeof(string);

    internal override void Write(JsonSink sink, TOwner owner)
    {
        string outer = sink.Member;
        sink.Member = label;
        codec.Write(sink, get(owner));
        sink.Member = outer;
    }

    internal override TOwner Read(ref Utf8JsonReader reader, JsonUse use, TOwner owner)
    {
        try
        {
            return set(owner, codec.Read(ref reader, use));
        }
        catch (Exception error) when (error is JsonException { Path: null } || Codec<T>.IsMalformed(error))
        {
            // Only the innermost field names itself.
            throw new JsonException($"{label} cannot be read: {error.Message}", label, null, null, error);
        }
    }

    internal override bool TryRead(ref QuickReader reader, ref TOwner owner)
    {
        bool isRead = codec.TryRead(ref reader, out T value);
        owner = isRead ? set(owner, value) : owner;
        return isRead;
    }

    internal override object? ValueIn(TOwner owner) => get(owner);

    internal override TOwner Initialize(TOwner owner, List<FieldCodec<TOwner>> all) =>
        initial is not null && !IsDemanded ? set(owner, initial())
        : Derivation is not null ? Derive(owner, all)
        : throw new JsonException(
            $"{label} is missing. Give it a default value that is a constant or null.", label, null, null);

    internal override TOwner Copy(TOwner source, TOwner target, int depth) =>
        set(target, codec.Copy(get(source), depth));

    internal override void Move(TOwner source, TOwner target) => set(target, get(source));

    internal override bool IsSame(TOwner left, TOwner right) => typeof(T).IsValueType || IsPlainValue
        ? EqualityComparer<T>.Default.Equals(get(left), get(right))
        : ReferenceEquals(get(left), get(right));

    internal override bool IsIdentical(TOwner left, TOwner right) => IsSame(left, right)
        && (!typeof(T).IsValueType || typeof(T).IsEnum || default(T) is int or long or bool or Guid or TimeSpan);

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => codec.DescribeOrder(outer);

    internal override void WriteOrder(KeyWriter key, TOwner owner) => codec.WriteOrder(key, get(owner));

    internal override TOwner ReadOrder(ref KeyReader key, TOwner owner) => set(owner, codec.ReadOrder(ref key));

    internal override bool IsImmutable(HashSet<object> seen) => codec.IsImmutable(seen);

    internal override bool IsNull(TOwner owner) => codec.IsNull(get(owner));

    internal override bool IsDefault(TOwner owner) => EqualityComparer<T>.Default.Equals(get(owner), default)
        && (Sources is not null || (initial is not null && EqualityComparer<T>.Default.Equals(initial(), default)));

    internal override bool HasValue(TOwner owner, JsonElement json)
    {
        var own = new ArrayBufferWriter<byte>();
        return JsonSink.Write(own, codec, get(owner), JsonUse.Command) is null
            && JsonElement.DeepEquals(JsonElement.Parse(own.WrittenSpan), json);
    }

    internal override ShapeMember Describe(ShapeTable shapes, bool addsNull = false)
    {
        Shape shape = addsNull ? codec.Describe(shapes, allowsNull: true) : codec.Describe(shapes);
        string? text = shapes.Render(codec, shape, IsDemanded && shapes.HasLabels ? null : initial);
        return new(shape, IsComputed: false, IsRequired: text is null && Derivation is null)
        {
            Initial = text,
            IsDerived = IsDerived,
        };
    }

    private TOwner Derive(TOwner owner, List<FieldCodec<TOwner>> all)
    {
        try
        {
            return set(owner, (T)Derivation!(other => all.Find(it => it.Name == other)!.ValueIn(owner))!);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's initializer may throw anything.
            throw new JsonException(
                $"{label} is missing, and its initializer fails: {error.Message}", label, null, null, error);
        }
    }
}
