using System;
using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Writes JSON with one writer for each thread.</summary>
internal static class JsonOutput
{
    /// <summary>Keeps an idle writer from holding on to a large buffer. Nothing is written to it.</summary>
    private static readonly ArrayBufferWriter<byte> Idle = new();

    [ThreadStatic]
    private static Utf8JsonWriter? _writer;

    internal static void Write<T>(IBufferWriter<byte> output, T value, JsonTypeInfo type) =>
        Write(output, (value, type), static (writer, what) =>
        {
            if (what.type is JsonTypeInfo<T> typed)
            {
                JsonSerializer.Serialize(writer, what.value, typed);
                return;
            }

            JsonSerializer.Serialize(writer, what.value, what.type);
        });

    internal static void Write<T>(IBufferWriter<byte> output, T value, Action<Utf8JsonWriter, T> write)
    {
        Utf8JsonWriter writer = _writer ?? new(output);
        _writer = null;
        writer.Reset(output);
        write(writer, value);
        writer.Flush();
        writer.Reset(Idle);
        _writer = writer;
    }

    /// <summary>Like all writes here, it ignores the context's encoder and indentation.</summary>
    internal static byte[] ToBytes(object? value, JsonTypeInfo type)
    {
        var json = new ArrayBufferWriter<byte>();
        Write(json, value, type);
        return json.WrittenSpan.ToArray();
    }

    /// <summary>For a collection inside a recursive type, System.Text.Json otherwise uses the generated writer even if
    /// the item's contract was changed.</summary>
    internal static JsonTypeInfo WithoutGeneratedCode(JsonTypeInfo type, Action<JsonTypeInfo>? modify = null)
    {
        modify += static part => part.OriginatingResolver = null;
        var options = new JsonSerializerOptions(type.Options)
        {
            TypeInfoResolver = type.Options.TypeInfoResolver!.WithAddedModifier(modify),
        };
        options.MakeReadOnly();
        return options.GetTypeInfo(type.Type);
    }

    /// <summary>Writes a value, and returns the first part of it that the JSON does not have, with the remedy.
    /// </summary>
    internal static string? WriteAndInspect<T>(
        IBufferWriter<byte> output, T value, JsonTypeInfo type, JsonContract contract)
    {
        if (output is StateBuffer state)
        {
            int offset = state.Length;
            WriteValue(state, value, type, contract);
            return Inspector.FindLoss(value, contract, state.From(offset));
        }

        ArrayBufferWriter<byte> buffer = output as ArrayBufferWriter<byte> ?? new();
        int start = buffer.WrittenCount;
        WriteValue(buffer, value, type, contract);
        if (buffer != output)
        {
            output.Write(buffer.WrittenSpan);
        }

        return Inspector.FindLoss(value, contract, buffer.WrittenSpan[start..]);
    }

    /// <summary>Returns the first part of a value that differs after reading what will be sent, with the remedy.
    /// </summary>
    internal static string? ReadBack<T>(
        T value, ReadOnlySpan<byte> whole, ReadOnlySpan<byte> sent, JsonTypeInfo type, JsonContract contract)
    {
        try
        {
            return Compare(whole, contract.Read<T>(sent), type, contract);
        }
        catch (Exception error) when (UnserializableException.IsCausedByValue(error))
        {
            throw new UnserializableException(value, contract, error);
        }
    }

    /// <summary>Returns the first part of a value's JSON that its copy does not have, with the remedy.</summary>
    internal static string? Compare(ReadOnlySpan<byte> json, object? copy, JsonTypeInfo type, JsonContract contract) =>
        JsonTree.FindLoss(json, copy, contract, type: type) ?? Inspector.FindLoss(copy, contract, []);

    private static void WriteValue<T>(IBufferWriter<byte> output, T value, JsonTypeInfo type, JsonContract contract)
    {
        try
        {
            Write(output, value, type);
        }
        catch (Exception error) when (UnserializableException.IsCausedByValue(error))
        {
            throw new UnserializableException(value, contract, error);
        }
    }
}
