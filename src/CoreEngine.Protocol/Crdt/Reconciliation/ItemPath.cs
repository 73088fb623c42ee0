using System;
using System.Runtime.CompilerServices;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>The symbols that an item maps to: index 0 always, index i with probability 1 / (1 + i / 2).</summary>
/// <remarks>Uses only correctly rounded IEEE 754 operations, so every machine computes the same path.</remarks>
internal static class ItemPath
{
    /// <summary>An index beyond every symbol.</summary>
    internal const int End = 1 << 30;

    /// <summary>A seeded 64-bit hash. It is a bijection, so no two items collide.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static ulong Hash(ulong item, ulong seed)
    {
        unchecked
        {
            ulong x = item ^ seed;
            x = (x ^ (x >> 32)) * 0xD6E8FEB86659FD93;
            x = (x ^ (x >> 32)) * 0xD6E8FEB86659FD93;
            return x ^ (x >> 32);
        }
    }

    /// <summary>The part of a hash that a symbol keeps.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static uint Check(ulong hash) => unchecked((uint)hash);

    /// <summary>
    /// The generator state at index 0. It is odd, so multiplying by an odd constant never gives zero.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static ulong Start(ulong hash) => hash | 1;

    /// <summary>The item's next index after <paramref name="index"/>.</summary>
    /// <remarks>
    /// From i, the next x indices are all skipped with probability (i+1)(i+2) / ((i+x+1)(i+x+2)), about the square of
    /// (i+1.5) / (i+x+1.5). This is solved for x at a uniform u. The square root does not depend on the index, so the
    /// processor can overlap steps.
    /// </remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static int Next(int index, ref ulong state)
    {
        unchecked
        {
            state *= 0xDA942042E4DD58B5;
            double uniform = ((long)(state >> 11) + 1) * (1.0 / (1L << 53));
            double gap = (index + 1.5) * ((1 / Math.Sqrt(uniform)) - 1);
            return gap < End - index - 1 ? index + 1 + (int)gap : End;
        }
    }
}
