using System;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using CoreEngine.Model;

namespace CoreEngine.Crypto.Frost;

/// <summary>An integer modulo the order of the Ed25519 group. The arithmetic runs in constant time.</summary>
[InlineArray(Bytes)]
internal struct Scalar
{
    internal const int Bytes = 32;

    private byte _first;

    public static Scalar operator +(Scalar left, Scalar right)
    {
        Scalar result = default;
        Sodium.Add(result, left, right);
        return result;
    }

    public static Scalar operator -(Scalar left, Scalar right)
    {
        Scalar result = default;
        Sodium.Subtract(result, left, right);
        return result;
    }

    public static Scalar operator *(Scalar left, Scalar right)
    {
        Scalar result = default;
        Sodium.Multiply(result, left, right);
        return result;
    }

    public static Scalar operator /(Scalar left, Scalar right)
    {
        Scalar inverse = default;
        int status = Sodium.Invert(inverse, right);
        Invariant.Holds(status == 0);
        return left * inverse;
    }

    internal static Scalar From(uint value)
    {
        Scalar result = default;
        BinaryPrimitives.WriteUInt32LittleEndian(result, value);
        return result;
    }

    internal static Scalar Random() => Hash(RandomNumberGenerator.GetBytes(2 * Bytes));

    /// <summary>Reduces the SHA-512 of the input, then erases the input because it may hold a secret.</summary>
    internal static Scalar Hash(Span<byte> input)
    {
        Span<byte> hash = stackalloc byte[2 * Bytes];
        SHA512.HashData(input, hash);
        CryptographicOperations.ZeroMemory(input);
        return ReduceAndErase(hash);
    }

    /// <summary>Reads the first 32 bytes, and rejects a value that is not reduced.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out Scalar scalar)
    {
        Span<byte> wide = stackalloc byte[2 * Bytes];
        source[..Bytes].CopyTo(wide);
        scalar = ReduceAndErase(wide);
        return CryptographicOperations.FixedTimeEquals(scalar, source[..Bytes]);
    }

    internal readonly byte[] ToArray() => ((ReadOnlySpan<byte>)this).ToArray();

    private static Scalar ReduceAndErase(Span<byte> wide)
    {
        Scalar result = default;
        Sodium.Reduce(result, wide);
        CryptographicOperations.ZeroMemory(wide);
        return result;
    }
}
