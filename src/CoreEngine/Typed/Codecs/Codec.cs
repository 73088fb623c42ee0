using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Model;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>Writes, reads, copies and describes one type of a replicated class, without reflection. Thread-safe.
/// </summary>
/// <remarks>The source generator composes these. So the rules of the format are here, and not in its templates.
/// </remarks>
internal abstract class Codec<T> : ISerializer<T>, IBoxable
{
    Type IBoxable.Type => typeof(T);

    Codec<object?> IBoxable.Box() => new BoxedCodec<T>(this);

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        // A state machine that uses this serializer must write the bytes of earlier releases.
        if (JsonSink.Write(writer, this, value, JsonUse.Value, hasHints: LocalTimeConverter.IsCaller) is { } loss)
        {
            throw new ArgumentException(loss, nameof(value));
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => Read(bytes, JsonUse.Value);

    /// <exception cref="JsonException">The bytes are not one whole value of this type.</exception>
    internal T Read(ReadOnlySpan<byte> bytes, JsonUse use)
    {
        if (use == JsonUse.Command && bytes.Length > Limits.EntryBytesMax)
        {
            throw new JsonException($"The call has {bytes.Length} bytes, and the limit is {Limits.EntryBytesMax}.");
        }

        return TryReadQuickly(bytes, use, out T value) ? value : ReadTokens(bytes, use);
    }

    /// <returns>False if only <see cref="ReadTokens"/> can judge the bytes.</returns>
    internal bool TryReadQuickly(ReadOnlySpan<byte> bytes, JsonUse use, out T value)
    {
        var reader = new QuickReader(bytes, use);
        try
        {
            return TryRead(ref reader, out value) && reader.IsAtEnd;
        }
        catch (Exception error) when (error is JsonException || IsMalformed(error))
        {
            // The second reading fails too, and names the member.
            value = default!;
            return false;
        }
    }

    /// <inheritdoc cref="Read(ReadOnlySpan{byte}, JsonUse)"/>
    internal T ReadTokens(ReadOnlySpan<byte> bytes, JsonUse use)
    {
        var reader = new Utf8JsonReader(bytes, new JsonReaderOptions { MaxDepth = JsonSink.DepthMaxOf(use) });
        try
        {
            _ = reader.Read();
            T value = Read(ref reader, use);
            return reader.Read() ? throw new JsonException("The value is followed by more JSON.") : value;
        }
        catch (Exception error) when (IsMalformed(error))
        {
            // The reader and the collections have their own types of exception.
            throw new JsonException(error.Message, error);
        }
    }

    internal abstract void Write(JsonSink sink, T value);

    /// <summary>Begins on the value's first token, and ends on its last.</summary>
    internal abstract T Read(ref Utf8JsonReader reader, JsonUse use);

    /// <summary>Gives the value that the tokens would, or false. The reader is then unusable.</summary>
    internal virtual bool TryRead(ref QuickReader reader, out T value)
    {
        value = reader.ReadTokens(this);
        return true;
    }

    /// <summary>Returns a value that shares nothing mutable with this one.</summary>
    /// <exception cref="InvalidOperationException">The value could not be written either.</exception>
    internal virtual T Copy(T value, int depth) => value;

    /// <summary>Whether nothing that a value holds can change. In doubt, it can.</summary>
    /// <param name="seen">The codecs that are being asked, which ends the recursion.</param>
    internal virtual bool IsImmutable(HashSet<object> seen) => true;

    /// <summary>Whether every value can stand for its copy, so that it has no field that could change, stored or not.
    /// </summary>
    internal bool CanShare() => IObjectCodec.IsLikeItsCopy(IsImmutable) && Immutability.IsProvenAlways(typeof(T));

    /// <summary>Whether the value's JSON is null.</summary>
    internal virtual bool IsNull(T value) => value is null;

    internal virtual Shape Describe(ShapeTable shapes) => Describe(shapes, allowsNull: !typeof(T).IsValueType);

    internal abstract Shape Describe(ShapeTable shapes, bool allowsNull);

    /// <summary>The type as a table's key, in the form of <see cref="StoredTable.Key"/>. Null if it has no exact order.
    /// </summary>
    /// <param name="outer">The codecs that contain this one.</param>
    internal virtual JsonNode? DescribeOrder(HashSet<object> outer) => RowKeys.Describe(typeof(T));

    internal virtual void WriteOrder(KeyWriter key, T value) => RowKeys.Write(key, value);

    internal virtual T ReadOrder(ref KeyReader key) => RowKeys.Read<T>(ref key);

    internal static bool IsMalformed(Exception error) =>
        error is InvalidOperationException or FormatException or ArgumentException or OverflowException;

    private protected static void Expect(in Utf8JsonReader reader, JsonTokenType expected)
    {
        if (reader.TokenType != expected)
        {
            throw new JsonException($"The JSON has {reader.TokenType} where {expected} is expected.");
        }
    }

    private protected static int Deeper(int depth) => depth < JsonSink.DepthMaxOf(JsonUse.Reply)
        ? depth + 1
        : throw new InvalidOperationException($"{typeof(T).Name} {JsonSink.TooDeep}");
}

/// <summary>A type whose values can be the names in a JSON object.</summary>
internal abstract class KeyCodec<T> : Codec<T>
{
    internal abstract void WriteKey(JsonSink sink, T key);

    internal abstract T ReadKey(ref Utf8JsonReader reader);

    internal virtual Shape DescribeKey(ShapeTable shapes) => Describe(shapes);
}
