using System;
using System.Collections.Generic;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>A codec for code that learns a field's type only at run time.</summary>
internal interface IBoxable
{
    Type Type { get; }

    Codec<object?> Box();
}

internal sealed class BoxedCodec<T>(Codec<T> inner) : Codec<object?>
{
    internal override void Write(JsonSink sink, object? value) => inner.Write(sink, (T)value!);

    internal override object? Read(ref Utf8JsonReader reader, JsonUse use) => inner.Read(ref reader, use);

    internal override object? Copy(object? value, int depth) => inner.Copy((T)value!, depth);

    internal override bool IsImmutable(HashSet<object> seen) => inner.IsImmutable(seen);

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => inner.DescribeOrder(outer);

    internal override void WriteOrder(KeyWriter key, object? value) => inner.WriteOrder(key, (T)value!);

    internal override object? ReadOrder(ref KeyReader key) => inner.ReadOrder(ref key);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => inner.Describe(shapes);
}
