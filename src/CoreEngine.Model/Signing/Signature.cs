using System;
using System.Runtime.CompilerServices;

namespace CoreEngine.Model.Signing;

/// <summary>An Ed25519 signature, held by value.</summary>
[InlineArray(Bytes)]
internal struct Signature : IEquatable<Signature>
{
    internal const int Bytes = 64;

    private byte _first;

    internal static Signature Read(ReadOnlySpan<byte> source)
    {
        Signature signature = default;
        source[..Bytes].CopyTo(signature);
        return signature;
    }

    public readonly bool Equals(Signature other) => ((ReadOnlySpan<byte>)this).SequenceEqual(other);

    public override readonly bool Equals(object? obj) => obj is Signature other && Equals(other);

    public override readonly int GetHashCode() => BitConverter.ToInt32(this);
}
