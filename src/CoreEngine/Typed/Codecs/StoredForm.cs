using System;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>The application's conversions between stored bytes and its JSON. The default converts nothing.</summary>
/// <param name="Reads">See <see cref="ReplicatedAttribute.ReadsWith"/>.</param>
/// <param name="Type">What the bytes hold.</param>
/// <param name="Writes">See <see cref="ReplicatedAttribute.WritesCommandsWith"/>.</param>
internal readonly record struct StoredForm(
    Func<ReadOnlySpan<byte>, Type, ReadOnlySpan<byte>>? Reads,
    Type Type,
    Func<ReadOnlySpan<byte>, ReadOnlySpan<byte>>? Writes = null)
{
    /// <exception cref="JsonException">The conversion threw.</exception>
    internal ReadOnlySpan<byte> ToJson(ReadOnlySpan<byte> stored)
    {
        try
        {
            return Reads is null ? stored : Reads(stored, Type);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's code may throw anything.
            throw new JsonException($"The method that ReadsWith names threw: {error.Message}", error);
        }
    }
}
