using System;
using System.Buffers;
using CoreEngine.Apply;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine;

/// <summary>Serializers for a store's scalar values, and help with JSON in earlier formats.</summary>
public static class Serializers
{
    /// <summary>Returns the JSON serializer of a number, a string, a Boolean, a GUID, a date or a time, which may be
    /// nullable. A type with <see cref="ReplicatedAttribute"/> has its own serializer, named <c>Serializer</c>.
    /// </summary>
    /// <exception cref="NotSupportedException">The type is none of these.</exception>
    public static ISerializer<T> For<T>() => Scalars<T>.Serializer ?? throw new NotSupportedException(
        $"{typeof(T)} is not a scalar. Mark a partial record with [Replicated], and use its static Serializer. "
        + "To store an enum or a collection, make it the only field of such a record struct, with [StoredAs(\"\")].");

    /// <summary>Turns JSON that was written with <c>ReferenceHandler.Preserve</c> into plain JSON, with a copy for each
    /// reference. It is for <see cref="ReplicatedAttribute.ReadsWith"/>.</summary>
    /// <exception cref="System.Text.Json.JsonException">The JSON is malformed or has a cycle, or the result exceeds
    /// both 16 MiB and 64 times its size.</exception>
    public static ReadOnlySpan<byte> CopyReferences(ReadOnlySpan<byte> json) => ReferenceCopier.Copy(json);

    /// <summary>Puts a format around a serializer, such as a header.</summary>
    /// <param name="inner">If it is a replicated class's, the result has the same variants.</param>
    /// <param name="wrap">Makes the outer serializer. The engine calls it, on any thread, for each variant of
    /// <paramref name="inner"/> that it needs.</param>
    internal static ISerializer<TOuter> Wrap<TInner, TOuter>(
        ISerializer<TInner> inner, Func<ISerializer<TInner>, ISerializer<TOuter>> wrap) =>
        inner is IJsonFormat<TInner> json ? new Wrapped<TInner, TOuter>(json, wrap) : wrap(inner);

    private sealed class Wrapped<TInner, TOuter>(
        IJsonFormat<TInner> inner, Func<ISerializer<TInner>, ISerializer<TOuter>> wrap) : IJsonFormat<TOuter>
    {
        private readonly ISerializer<TOuter> _outer = wrap(inner);

        public byte[] Shape => inner.Shape;

        public IStateJson ForState() => inner.ForState();

        public void Serialize(TOuter value, IBufferWriter<byte> writer) => _outer.Serialize(value, writer);

        public TOuter Deserialize(ReadOnlySpan<byte> bytes) => _outer.Deserialize(bytes);

        public ISerializer<TOuter> Strict(CommandReaders readers) => wrap(inner.Strict(readers));

        public ISerializer<TOuter> ForReplies(Func<ApplyRules> rules) => wrap(inner.ForReplies(rules));

        public ISerializer<TOuter> With(
            Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read) =>
            wrap(inner.With(write, read));
    }
}
