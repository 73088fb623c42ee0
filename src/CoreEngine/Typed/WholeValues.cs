using System;
using System.Buffers;
using System.Runtime.CompilerServices;

namespace CoreEngine.Typed;

/// <summary>Applies the rules of JSON commands to values that are stored outside a typed state machine.</summary>
internal sealed class WholeValues<T>(ISerializer<T> strict) : ISerializer<T>
{
    private static readonly ConditionalWeakTable<IJsonFormat<T>, WholeValues<T>> Cache = [];

    internal static WholeValues<T> Of(IJsonFormat<T> format) =>
        Cache.GetValue(format, static json => new(json.Strict(new(json.Shape, []))));

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        try
        {
            strict.Serialize(value, writer);
        }
        catch (CommandRefusedException error)
        {
            throw new ArgumentException(error.Message, nameof(value));
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => strict.Deserialize(bytes);
}
