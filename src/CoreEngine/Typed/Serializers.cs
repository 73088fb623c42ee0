using System;
using System.Buffers;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Apply;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using CoreEngine.Typed.Json;

namespace CoreEngine;

/// <summary>Builds serializers that keep the engine's checks of JSON commands, replies and state.</summary>
public static class Serializers
{
    /// <summary>Returns the JSON serializer of a number, a string, a Boolean, a GUID, a date or a time, which may be
    /// nullable. A type with <see cref="ReplicatedAttribute"/> has its own, named <c>Serializer</c>.</summary>
    /// <exception cref="NotSupportedException">The type is none of these.</exception>
    public static ISerializer<T> For<T>() => Scalars<T>.Serializer ?? throw new NotSupportedException(
        $"{typeof(T)} is not a scalar. Mark a partial record with [Replicated], and use its static Serializer.");

    /// <summary>Turns JSON that was written with <c>ReferenceHandler.Preserve</c> into plain JSON, with a copy for each
    /// reference. It is for <see cref="ReplicatedAttribute.ReadsWith"/>.</summary>
    /// <exception cref="System.Text.Json.JsonException">The JSON is malformed or has a cycle, or the result exceeds
    /// both 16 MiB and 64 times its size.</exception>
    public static ReadOnlySpan<byte> CopyReferences(ReadOnlySpan<byte> json) => ReferenceCopier.Copy(json);

    /// <summary>Returns the serializer that a typed state machine makes from a JSON context.</summary>
    /// <exception cref="ArgumentException">The type is missing, or has fields that JSON would skip.</exception>
    public static ISerializer<T> Json<T>(JsonSerializerContext json) => new JsonFormat<T>(json);

    /// <summary>Puts a format around a serializer, such as a header or compression.</summary>
    /// <param name="inner">If it comes from this class, the result has the same checks.</param>
    /// <param name="wrap">Makes the outer serializer. The engine calls it, on any thread, for each variant of
    /// <paramref name="inner"/> that it needs.</param>
    public static ISerializer<TOuter> Wrap<TInner, TOuter>(
        ISerializer<TInner> inner, Func<ISerializer<TInner>, ISerializer<TOuter>> wrap)
    {
        ArgumentNullException.ThrowIfNull(inner);
        ArgumentNullException.ThrowIfNull(wrap);
        return inner is IJsonFormat<TInner> json ? new Wrapped<TInner, TOuter>(json, wrap) : wrap(inner);
    }

    /// <summary>Turns on the checks of a serializer from this class, for use outside a typed state machine. Any other
    /// serializer is returned unchanged.</summary>
    /// <remarks>Writing throws <see cref="ArgumentException"/> if JSON would change the value. Reading throws
    /// <see cref="System.Text.Json.JsonException"/> for a member that the type cannot hold.</remarks>
    /// <exception cref="ArgumentException">The type has extension data without a public setter.</exception>
    public static ISerializer<T> Whole<T>(ISerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(serializer);
        return serializer is IJsonFormat<T> { Type: not null } json ? WholeValues<T>.Of(json) : serializer;
    }

    private sealed class Wrapped<TInner, TOuter>(
        IJsonFormat<TInner> inner, Func<ISerializer<TInner>, ISerializer<TOuter>> wrap) : IJsonFormat<TOuter>
    {
        private readonly ISerializer<TOuter> _outer = wrap(inner);

        public byte[] Shape => inner.Shape;

        public JsonTypeInfo? Type => inner.Type;

        public Lazy<IStateJson> ForState(object? initial) => inner.ForState(initial);

        public void Serialize(TOuter value, IBufferWriter<byte> writer) => _outer.Serialize(value, writer);

        public TOuter Deserialize(ReadOnlySpan<byte> bytes) => _outer.Deserialize(bytes);

        public ISerializer<TOuter> Strict(CommandReaders readers) => wrap(inner.Strict(readers));

        public ISerializer<TOuter> ForReplies(Func<ApplyRules> rules) => wrap(inner.ForReplies(rules));

        public ISerializer<TOuter> With(
            Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read) =>
            wrap(inner.With(write, read));
    }
}
