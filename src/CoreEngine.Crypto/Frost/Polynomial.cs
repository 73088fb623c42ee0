using System;
using System.Linq;

namespace CoreEngine.Crypto.Frost;

/// <summary>Verifiable secret sharing (RFC 9591, appendix C). The first coefficient is the secret.</summary>
internal static class Polynomial
{
    internal const int ProofBytes = Point.Bytes + Scalar.Bytes;

    internal static Point[] Commit(Scalar[] coefficients) => Array.ConvertAll(coefficients, Point.Of);

    /// <summary>Returns a replica's secret share.</summary>
    internal static Scalar Evaluate(Scalar[] coefficients, uint replica) =>
        Enumerable.Reverse(coefficients).Aggregate((sum, next) => (sum * Scalar.From(replica)) + next);

    /// <summary>Returns the public key of a replica's share.</summary>
    internal static Point Evaluate(Point[] commitment, uint replica) =>
        Enumerable.Reverse(commitment).Aggregate((sum, next) => (sum * Scalar.From(replica)) + next);

    internal static bool IsShare(Point[] commitment, uint replica, Scalar share) =>
        Point.Of(share).Is(Evaluate(commitment, replica));

    internal static Point[] Add(Point[] left, Point[] right) => [.. left.Zip(right, static (a, b) => a + b)];

    /// <summary>Proves knowledge of the secret, so that a participant cannot cancel the others' secrets.</summary>
    internal static byte[] Prove(uint replica, Scalar secret, Scalar nonce)
    {
        Point announcement = Point.Of(nonce);
        return [.. announcement, .. (nonce + (secret * Challenge(replica, Point.Of(secret), announcement))).ToArray()];
    }

    internal static bool IsProof(uint replica, Point key, ReadOnlySpan<byte> proof) =>
        Point.TryRead(proof, out Point announcement)
        && Scalar.TryRead(proof[Point.Bytes..], out Scalar response)
        && Point.Of(response).Is(announcement + (key * Challenge(replica, key, announcement)));

    private static Scalar Challenge(uint replica, Point key, Point announcement) => Scalar.Hash(
        [.. SigningPackage.Context, .. "dkg"u8, .. Scalar.From(replica).ToArray(), .. key, .. announcement]);
}
