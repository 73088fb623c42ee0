using System;
using CoreEngine.Hosting.Caching;
using Google.Protobuf;

namespace CoreEngine.Clients.Wire;

/// <summary>Converts to and from the protocol's byte strings.</summary>
internal static class Bytes
{
    /// <summary>Makes no copy, so nothing may change the bytes afterwards.</summary>
    internal static ByteString Share(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    internal static ByteString OfText(string text)
    {
        byte[] units = new byte[text.Length * sizeof(char)];
        CacheKey.WriteText(text, units);
        return Share(units);
    }

    internal static string ToText(ByteString units) => units.Length % sizeof(char) == 0
        ? CacheKey.ReadText(units.Span)
        : throw new ArgumentException("A key or tag is not UTF-16.", nameof(units));
}
