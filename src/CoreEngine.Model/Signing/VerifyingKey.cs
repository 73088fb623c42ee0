using System;

namespace CoreEngine.Model.Signing;

/// <summary>An Ed25519 public key (RFC 8032), held by value.</summary>
public readonly record struct VerifyingKey
{
    /// <summary>The size of the binary form.</summary>
    public const int Bytes = 32;

    private readonly Digest _bytes;

    private VerifyingKey(Digest bytes) => _bytes = bytes;

    /// <summary>Reads the binary form. The key is validated when it is added to a group.</summary>
    /// <param name="source">At least <see cref="Bytes"/> bytes.</param>
    public static VerifyingKey Read(ReadOnlySpan<byte> source) => new(Digest.Read(source));

    /// <summary>Writes the binary form.</summary>
    /// <param name="target">At least <see cref="Bytes"/> bytes.</param>
    public void Write(Span<byte> target) => _bytes.Write(target);

    /// <summary>Returns 64 hexadecimal digits.</summary>
    public override string ToString() => _bytes.ToString();
}
