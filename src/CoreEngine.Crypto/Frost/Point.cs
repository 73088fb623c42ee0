using System;
using System.Runtime.CompilerServices;
using CoreEngine.Model;

namespace CoreEngine.Crypto.Frost;

/// <summary>An element of the prime-order subgroup of Ed25519, in its canonical encoding.</summary>
[InlineArray(Bytes)]
internal struct Point
{
    internal const int Bytes = 32;

    private byte _first;

    internal static Point Identity
    {
        get
        {
            Point identity = default;
            identity[0] = 1;
            return identity;
        }
    }

    public static Point operator +(Point left, Point right)
    {
        Point result = default;
        int status = Sodium.AddPoints(result, left, right);
        Invariant.Holds(status == 0);
        return result;
    }

    // Within the subgroup, libsodium reports failure exactly when the product is the identity.
    public static Point operator *(Point point, Scalar scalar)
    {
        Point result = default;
        return Sodium.MultiplyPoint(result, scalar, point) == 0 ? result : Identity;
    }

    /// <summary>Multiplies the generator.</summary>
    internal static Point Of(Scalar scalar)
    {
        Point result = default;
        return Sodium.MultiplyGenerator(result, scalar) == 0 ? result : Identity;
    }

    /// <summary>Reads the first 32 bytes, and rejects the identity and anything outside the subgroup.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> source, out Point point)
    {
        point = default;
        source[..Bytes].CopyTo(point);
        return Sodium.IsValidPoint(point) == 1;
    }

    /// <summary>Reads consecutive points, or returns null if one is invalid.</summary>
    internal static Point[]? ReadAll(ReadOnlySpan<byte> source)
    {
        var points = new Point[source.Length / Bytes];
        for (int index = 0; index < points.Length; index++)
        {
            if (!TryRead(source[(index * Bytes)..], out points[index]))
            {
                return null;
            }
        }

        return points;
    }

    internal readonly bool Is(Point other) => ((ReadOnlySpan<byte>)this).SequenceEqual(other);

    internal readonly byte[] ToArray() => ((ReadOnlySpan<byte>)this).ToArray();
}
