using System.Text.Json;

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

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => inner.Describe(shapes, allowsNull);
}
