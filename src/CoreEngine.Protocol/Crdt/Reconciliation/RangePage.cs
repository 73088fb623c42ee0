using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>One side's hashes of a range's children, from which the other side finds those that differ.</summary>
/// <remarks>
/// <c>u64 first | u8 bits | u64 filled</c>, then a <c>u64 hash</c> per nonempty child, lowest first. The smallest range
/// has no hashes, because its children are single dots.
/// </remarks>
internal readonly ref struct RangePage
{
    /// <summary>Bytes of a range: see <see cref="WriteRange"/>.</summary>
    internal const int RangeBytes = sizeof(ulong) + 1;

    private readonly ReadOnlySpan<byte> _hashes;

    private RangePage(DotRange range, ulong filled, ReadOnlySpan<byte> hashes)
    {
        Range = range;
        Filled = filled;
        _hashes = hashes;
    }

    internal DotRange Range { get; }

    /// <summary>One bit per child range or dot, set if the sender has entries in it.</summary>
    internal ulong Filled { get; }

    /// <summary>The maximum size of a page for a range of this size.</summary>
    internal static int BytesMax(int bits) =>
        RangeBytes + sizeof(ulong) + (bits == DotRange.FanBits ? 0 : DotRange.Fan * sizeof(ulong));

    /// <summary>Writes <c>u64 first | u8 bits</c>.</summary>
    internal static void WriteRange(ByteBuffer target, DotRange range)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), range.First);
        target.Byte((byte)range.Bits);
    }

    internal static bool TryReadRange(scoped ref ByteReader source, out DotRange range)
    {
        bool read = source.TryTake(sizeof(ulong), out ReadOnlySpan<byte> first) & source.TryByte(out byte bits);
        range = read ? new DotRange(BinaryPrimitives.ReadUInt64LittleEndian(first), bits) : default;
        return read && range.IsValid;
    }

    internal static void Write(ByteBuffer target, RangeSums sums, DotRange range)
    {
        WriteRange(target, range);
        if (range.Bits == DotRange.FanBits)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), sums.ReadDots(range));
            return;
        }

        Span<RangeSum> children = stackalloc RangeSum[DotRange.Fan];
        sums.Read(range, children);
        ulong filled = 0;
        for (int i = 0; i < children.Length; i++)
        {
            filled |= children[i].Count == 0 ? 0 : 1UL << i;
        }

        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), filled);
        foreach (RangeSum child in children)
        {
            if (child.Count != 0)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), child.Hash);
            }
        }
    }

    internal static bool TryRead(scoped ref ByteReader source, out RangePage page)
    {
        page = default;
        if (!TryReadRange(ref source, out DotRange range)
            || !source.TryTake(sizeof(ulong), out ReadOnlySpan<byte> mask))
        {
            return false;
        }

        ulong filled = BinaryPrimitives.ReadUInt64LittleEndian(mask);
        int hashes = range.Bits == DotRange.FanBits ? 0 : BitOperations.PopCount(filled);
        if ((range.ChildCount < DotRange.Fan && filled >> range.ChildCount != 0)
            || !source.TryTake(hashes * sizeof(ulong), out ReadOnlySpan<byte> bytes))
        {
            return false;
        }

        page = new RangePage(range, filled, bytes);
        return true;
    }

    /// <summary>Whether the sender's content of a child range differs from ours.</summary>
    internal bool Differs(int child, RangeSum ours)
    {
        bool isFilled = ((Filled >> child) & 1) != 0;
        if (!isFilled || ours.Count == 0)
        {
            return isFilled || ours.Count != 0;
        }

        int before = BitOperations.PopCount(Filled & ((1UL << child) - 1));
        return BinaryPrimitives.ReadUInt64LittleEndian(_hashes[(before * sizeof(ulong))..]) != ours.Hash;
    }
}
