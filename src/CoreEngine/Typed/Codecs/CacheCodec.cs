using System.Collections.Generic;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>A field that GetHashCode fills on first use. It is written and read as empty, because its value holds in
/// one process only. It stays in the JSON, because data of 0.6.0 has it.</summary>
internal sealed class CacheCodec<T>(Codec<T> inner) : Codec<T>
{
    internal override void Write(JsonSink sink, T value) => inner.Write(sink, default!);

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        _ = inner.Read(ref reader, use);
        return default!;
    }

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => inner.DescribeOrder(outer);

    internal override void WriteOrder(KeyWriter key, T value) => inner.WriteOrder(key, default!);

    internal override T ReadOrder(ref KeyReader key) => inner.ReadOrder(ref key);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => inner.Describe(shapes, allowsNull);
}
