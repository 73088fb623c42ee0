using System;
using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace CoreEngine.Typed.Rows;

/// <summary>For each key of a <see cref="RowPage"/>, the four bytes after the prefix that all share.</summary>
/// <remarks>A lower head means a lower key, so a search reads only the keys with an equal head. Each key that it read
/// would probably miss the CPU's cache.</remarks>
[InlineArray(RowPage.Slots)]
internal struct KeyHeads
{
    private uint _first;

    /// <param name="rest">A key without the prefix.</param>
    internal static uint Of(ReadOnlySpan<byte> rest)
    {
        if (BinaryPrimitives.TryReadUInt32BigEndian(rest, out uint head))
        {
            return head;
        }

        for (int at = 0; at < rest.Length; at++)
        {
            head |= (uint)rest[at] << (24 - (8 * at));
        }

        return head;
    }

    /// <summary>Where the slots with a head start and end, within a range of slots.</summary>
    internal readonly (int Start, int End) Find(uint head, int first, int count)
    {
        ReadOnlySpan<uint> heads = this;
        (Vector256<uint> wanted, ulong lower, ulong higher) = (Vector256.Create(head), 0, 0);
        for (int at = 0; at < RowPage.Slots; at += Vector256<uint>.Count)
        {
            var some = Vector256.Create(heads[at..]);
            lower |= (ulong)Vector256.LessThan(some, wanted).ExtractMostSignificantBits() << at;
            higher |= (ulong)Vector256.GreaterThan(some, wanted).ExtractMostSignificantBits() << at;
        }

        ulong range = ((1UL << count) - 1) >> first << first;
        return (first + BitOperations.PopCount(lower & range), count - BitOperations.PopCount(higher & range));
    }
}
