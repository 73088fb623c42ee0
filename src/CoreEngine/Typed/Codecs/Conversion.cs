using System;
using System.Linq;
using System.Text.Json;
using static System.Text.Json.Serialization.Metadata.JsonMetadataServices;

namespace CoreEngine.Typed.Codecs;

/// <summary>A scalar type that can judge the JSON of another.</summary>
internal interface IScalarCodec
{
    /// <summary>See <see cref="Shape.Kind"/>.</summary>
    string Kind { get; }

    /// <summary>Whether the type reads a token without rounding it, and would write a string as the same text.
    /// </summary>
    bool Holds(ReadOnlySpan<byte> token);
}

/// <summary>The one rule for a scalar whose type has changed: it converts only if the new type holds the same value on
/// every machine.</summary>
/// <remarks>It judges values and not types, so a long converts to an int while it fits.</remarks>
internal static class Conversion
{
    private static readonly IScalarCodec[] Codecs =
    [
        .. Scalars.All.OfType<IScalarCodec>(), new ScalarCodec<Uri?>(UriConverter),
        new ScalarCodec<Version?>(VersionConverter),
    ];

    /// <param name="token">JSON that is not null.</param>
    internal static bool IsExact(Shape source, Shape target, ReadOnlySpan<byte> token)
    {
        if (source.Kind == target.Kind || target.Kind == Shape.Opaque)
        {
            return true;
        }

        // Base64 is how bytes are stored, and not what they mean.
        if (IsBinary(source) || IsBinary(target))
        {
            return (IsBinary(source) && IsBinary(target)) || token.SequenceEqual("\"\""u8);
        }

        return target.Kind switch
        {
            _ when source.Kind is nameof(JsonElement) => false,
            Shape.Choice => target.Cases.ContainsKey(JsonElement.Parse(token).ToString()),

            // A local time is written with a zero offset, but is no instant.
            "DateTimeOffset" when token.EndsWith("Z\""u8) => Holds("DateTime", token),
            "DateTimeOffset" when source.Kind is "DateTime" => false,
            "DateTime" when token.EndsWith("00:00\""u8) && token.ContainsAny("+\\"u8) => false,
            "DateTime" when source.Kind is "DateOnly" => true,
            _ => Holds(target.Kind, token),
        };
    }

    /// <param name="name">A dictionary's key as it is written, without the quotes.</param>
    internal static bool IsExactKey(Shape source, Shape target, ReadOnlySpan<byte> name) =>
        source.Kind == target.Kind || source.Kind == Shape.Opaque
        || IsExact(source, target, [(byte)'"', .. name, (byte)'"'])
        || (name is [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..] && Holds(target.Kind, name));

    /// <summary>For <see cref="IScalarCodec.Holds"/>. Returns false if the codec refuses the token.</summary>
    internal static bool TryRead<T>(Codec<T> codec, ReadOnlySpan<byte> token, out T value)
    {
        try
        {
            value = codec.Read(token, JsonUse.Value);
            return true;
        }
        catch (JsonException)
        {
            value = default!;
            return false;
        }
    }

    private static bool IsBinary(Shape shape) => shape.Kind is "Byte[]" or "ReadOnlyMemory`1" or "Memory`1";

    private static bool Holds(string kind, ReadOnlySpan<byte> token) =>
        Array.Find(Codecs, it => it.Kind == kind)?.Holds(token) == true;
}
