using System;
using System.Buffers;
using System.Linq;
using System.Runtime.CompilerServices;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed;

/// <summary>Applies the rules of JSON commands to values that are stored outside a typed state machine.</summary>
internal sealed class WholeValues<T>(ISerializer<T> strict) : ISerializer<T>
{
    private static readonly ConditionalWeakTable<IJsonFormat<T>, WholeValues<T>> Cache = [];

    internal static WholeValues<T> Of(IJsonFormat<T> format) => Cache.GetValue(format, Create);

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        var bytes = new ArrayBufferWriter<byte>();
        try
        {
            strict.Serialize(value, bytes);
        }
        catch (CommandRefusedException error)
        {
            throw new ArgumentException(error.Message, nameof(value));
        }

        RequireReadable(bytes.WrittenSpan);
        writer.Write(bytes.WrittenSpan);
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => strict.Deserialize(bytes);

    private static WholeValues<T> Create(IJsonFormat<T> format)
    {
        var contract = JsonContract.For(format.Type, JsonUse.Value);
        if (contract.Root.Reachable().Keys.FirstOrDefault(static it => it.DropsUnknown) is { } lossy)
        {
            throw new ArgumentException(
                $"JSON would discard the extension data of {lossy.Type!.Name}. Give that property a public setter.");
        }

        var json = new StrictCommands<object?>(contract, CommandReaders.Any);
        return new(format.With(json.Serialize, json.Deserialize));
    }

    /// <summary>A command is read before it is acknowledged, but nothing else would read a stored value.</summary>
    private void RequireReadable(ReadOnlySpan<byte> value)
    {
        try
        {
            _ = strict.Deserialize(value);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new ArgumentException(
                $"{typeof(T).Name} cannot be read back from its JSON. Check that neither [JsonIgnore] nor the JSON "
                    + $"context leaves out a required member or a constructor argument. Cause: {error.Message}",
                nameof(value),
                error);
        }
    }
}
