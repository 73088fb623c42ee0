using System;
using System.Buffers;
using System.Text.Json;

namespace CoreEngine.TestSupport;

/// <summary>An application's own serializer. Its bytes are opaque to the engine, so a test of shapes, migrations or
/// comparisons needs a replicated class instead.</summary>
public sealed class PlainJson<T>(JsonSerializerOptions? options = null) : ISerializer<T>
{
    public void Serialize(T value, IBufferWriter<byte> writer) =>
        writer.Write(JsonSerializer.SerializeToUtf8Bytes(value, options));

    public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize<T>(bytes, options)!;
}

/// <summary>A typed state machine that uses <see cref="PlainJson{T}"/> for everything.</summary>
public abstract class PlainMachine<TState, TCommand, TReply>(TState initial) : StateMachine<TState, TCommand, TReply>(
    initial, new PlainJson<TState>(), new PlainJson<TCommand>(), new PlainJson<TReply>());
