using System;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Sums changes to a digest in four 32-bit parts, and defers the carries until the end.</summary>
internal struct WeightSum
{
    private Vector256<ulong> _parts;

    /// <summary>The sum modulo 2^128.</summary>
    internal readonly UInt128 Total
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => unchecked(
            Extend(_parts[0]) + (Extend(_parts[1]) << 32) + (Extend(_parts[2]) << 64) + (Extend(_parts[3]) << 96));
    }

    /// <summary>Adds the weight in one <see cref="DotEntry.Head"/> and subtracts another's, under 2^31 times.</summary>
    internal void Add(Vector256<ulong> added, Vector256<ulong> removed) =>
        _parts += Vector256.WidenLower(added.AsUInt32()) - Vector256.WidenLower(removed.AsUInt32());

    private static UInt128 Extend(ulong part) => unchecked((UInt128)(Int128)(long)part);
}
