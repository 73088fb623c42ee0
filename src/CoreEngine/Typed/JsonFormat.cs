using System;
using System.Buffers;
using CoreEngine.Apply;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>A serializer of a replicated class, possibly inside an outbox's format.</summary>
internal interface IJsonFormat<T> : ICommandFormat<T>
{
    /// <summary>Call it once the class's constructor has run.</summary>
    IStateJson ForState() => throw new NotSupportedException("This serializer is not for a state.");

    ISerializer<T> ForReplies(Func<ApplyRules> rules);

    /// <summary>Returns this format with other functions for the part that is JSON.</summary>
    ISerializer<T> With(Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read) =>
        new FunctionFormat<T>((value, writer) => write(value, writer), bytes => (T)read(bytes)!);
}

internal sealed class FunctionFormat<T>(Action<T, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, T> read)
    : ISerializer<T>
{
    public void Serialize(T value, IBufferWriter<byte> writer) => write(value, writer);

    public T Deserialize(ReadOnlySpan<byte> bytes) => read(bytes);
}
