using System.Collections.Generic;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Something that a discriminator names: a subclass or a method.</summary>
internal interface ICase
{
    byte[] Utf8Name { get; }
}

/// <summary>The first member of an object that can have several types.</summary>
internal static class Discriminator
{
    internal const string Name = "$type";

    internal static System.ReadOnlySpan<byte> Utf8Name => "$type"u8;

    /// <summary>Moves from the start of an object to its discriminator's value, if it has one.</summary>
    internal static bool TryRead(ref Utf8JsonReader reader)
    {
        Utf8JsonReader ahead = reader;
        if (reader.TokenType != JsonTokenType.StartObject || !ahead.Read()
            || ahead.TokenType != JsonTokenType.PropertyName || !ahead.ValueTextEquals(Utf8Name))
        {
            return false;
        }

        reader = ahead;
        return reader.Read();
    }

    internal static T Find<T>(List<T> cases, ref Utf8JsonReader reader)
        where T : ICase
    {
        foreach (T each in cases)
        {
            if (each.Utf8Name is not [] && reader.ValueTextEquals(each.Utf8Name))
            {
                return each;
            }
        }

        throw new JsonException(
            $"This release has no {JsonText.Quote(reader.GetString() ?? "")}. If it was renamed, add [StoredAs].");
    }
}

/// <summary>A subclass where its base type is declared.</summary>
internal abstract class CaseCodec<TBase>(string name) : ICase
{
    public byte[] Utf8Name { get; } = Encoding.UTF8.GetBytes(name);

    internal string Name => name;

    /// <inheritdoc cref="Shape.Label"/>
    internal abstract string Label { get; }

    internal abstract bool Matches(TBase value);

    internal abstract void Write(JsonSink sink, TBase value);

    internal abstract TBase ReadFields(ref Utf8JsonReader reader, JsonUse use);

    internal abstract TBase Copy(TBase value, int depth);

    internal abstract bool IsImmutable(HashSet<object> seen);

    internal abstract Shape Describe(ShapeTable shapes);
}

internal sealed class CaseCodec<TBase, T>(string name, ObjectCodec<T> codec) : CaseCodec<TBase>(name)
    where T : TBase
{
    internal override string Label => codec.Label;

    internal override bool Matches(TBase value) => value!.GetType() == typeof(T);

    internal override void Write(JsonSink sink, TBase value) => codec.Write(sink, (T)value!, Name);

    internal override TBase ReadFields(ref Utf8JsonReader reader, JsonUse use) => codec.ReadFields(ref reader, use);

    internal override TBase Copy(TBase value, int depth) => codec.Copy((T)value!, depth);

    internal override bool IsImmutable(HashSet<object> seen) => codec.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes) => codec.Describe(shapes);
}
