using System;
using System.Security.Cryptography;
using CoreEngine.Model;

namespace CoreEngine.Crypto.Frost;

/// <summary>A signer's secret nonce pair (RFC 9591, 5.1).</summary>
/// <remarks>Reusing a nonce reveals the share. A nonce is therefore random, never stored, and erased on use.</remarks>
internal sealed class Nonce
{
    internal const int RandomBytes = 64;

    private Scalar _hiding;
    private Scalar _binding;
    private bool _isUsed;

    /// <param name="random">Fresh random bytes. They are erased.</param>
    internal Nonce(uint replica, Scalar share, Span<byte> random)
    {
        Invariant.Holds(random.Length == RandomBytes);
        _hiding = Derive(share, random[..32]);
        _binding = Derive(share, random[32..]);
        CryptographicOperations.ZeroMemory(random);
        Commitment = new Commitment(replica, Point.Of(_hiding), Point.Of(_binding));
    }

    internal Commitment Commitment { get; }

    /// <summary>Returns the nonce's part of a signature share. May be called once.</summary>
    internal Scalar Consume(Scalar bindingFactor)
    {
        Invariant.Holds(!_isUsed);
        _isUsed = true;
        Scalar value = _hiding + (_binding * bindingFactor);
        CryptographicOperations.ZeroMemory(_hiding);
        CryptographicOperations.ZeroMemory(_binding);
        return value;
    }

    private static Scalar Derive(Scalar share, ReadOnlySpan<byte> random) =>
        Scalar.Hash([.. SigningPackage.Context, .. "nonce"u8, .. random, .. (ReadOnlySpan<byte>)share]);
}

/// <summary>The public half of a <see cref="Nonce"/>.</summary>
internal sealed class Commitment(uint replica, Point hiding, Point binding)
{
    internal const int Bytes = 2 * Point.Bytes;

    internal uint Replica => replica;

    internal static Commitment? Read(uint replica, ReadOnlySpan<byte> source) =>
        Point.ReadAll(source[..Bytes]) is { } points ? new Commitment(replica, points[0], points[1]) : null;

    internal Point Bind(Scalar bindingFactor) => hiding + (binding * bindingFactor);

    internal byte[] ToArray() => [.. hiding, .. binding];
}
