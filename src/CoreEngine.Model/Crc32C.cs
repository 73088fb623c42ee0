using System;
using System.Buffers.Binary;
using System.Numerics;

namespace CoreEngine.Model;

/// <summary>The Castagnoli checksum (RFC 3720, appendix B.4), used for all pages, records and frames.</summary>
/// <remarks>Pure; uses the processor's instruction where there is one. Same result on every machine.</remarks>
internal static class Crc32C
{
    /// <summary>Bytes of one of the three lanes: together nearly a page.</summary>
    private const int LaneBytes = 1360;
    private const int BlockBytes = 3 * LaneBytes;

    /// <summary>From this length, copying and then checksumming is faster than doing both word by word.</summary>
    private static readonly int CopyFirstFrom = Crc32CFold.IsSupported ? 2 * Crc32CFold.BytesMin : BlockBytes;

    /// <summary>
    /// For each byte of a CRC, the effect of appending <see cref="LaneBytes"/> zeros. CRCs are linear.
    /// </summary>
    private static readonly uint[] ShiftTable = MakeShiftTable();

    /// <summary>The checksum of <paramref name="bytes"/>, optionally continuing an earlier one.</summary>
    /// <param name="bytes">What to cover.</param>
    /// <param name="previous">The checksum so far; zero to start.</param>
    public static uint Compute(ReadOnlySpan<byte> bytes, uint previous = 0)
    {
        uint crc = ~previous;
        if (bytes.Length >= Crc32CFold.BytesMin)
        {
            crc = Crc32CFold.IsSupported ? Crc32CFold.Take(ref bytes, crc) : TakeBlocks(ref bytes, crc);
        }

        while (bytes.Length >= 8)
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
            bytes = bytes[8..];
        }

        for (int i = 0; i < bytes.Length; i++)
        {
            crc = BitOperations.Crc32C(crc, bytes[i]);
        }

        return ~crc;
    }

    /// <summary>Copies and checksums bytes in one pass, to avoid reading back what was just written.</summary>
    /// <param name="target">Up to seven bytes longer than the source. The excess is cleared.</param>
    /// <param name="crc">The running CRC. Unlike in <see cref="Compute"/>, it and the result are not inverted.</param>
    internal static uint Copy(ReadOnlySpan<byte> source, Span<byte> target, uint crc)
    {
        if (source.Length >= CopyFirstFrom)
        {
            source.CopyTo(target);
            target[source.Length..].Clear();
            return ~Compute(source, ~crc);
        }

        while (source.Length >= 8)
        {
            ulong word = BinaryPrimitives.ReadUInt64LittleEndian(source);
            BinaryPrimitives.WriteUInt64LittleEndian(target, word);
            crc = BitOperations.Crc32C(crc, word);
            source = source[8..];
            target = target[8..];
        }

        target.Clear();
        for (int i = 0; i < source.Length; i++)
        {
            target[i] = source[i];
            crc = BitOperations.Crc32C(crc, source[i]);
        }

        return crc;
    }

    /// <summary>Consumes whole blocks, on processors that cannot fold. The CRC is not inverted.</summary>
    internal static uint TakeBlocks(ref ReadOnlySpan<byte> bytes, uint crc)
    {
        while (bytes.Length >= BlockBytes)
        {
            crc = ComputeBlock(bytes[..BlockBytes], crc);
            bytes = bytes[BlockBytes..];
        }

        return crc;
    }

    /// <summary>
    /// Interleaves three lanes, because the instruction has a latency of three cycles but issues every cycle.
    /// </summary>
    private static uint ComputeBlock(ReadOnlySpan<byte> block, uint crc)
    {
        ReadOnlySpan<byte> first = block[..LaneBytes];
        ReadOnlySpan<byte> second = block.Slice(LaneBytes, LaneBytes);
        ReadOnlySpan<byte> third = block.Slice(2 * LaneBytes, LaneBytes);
        uint two = 0;
        uint three = 0;
        for (int i = 0; i <= LaneBytes - 8; i += 8)
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(first.Slice(i, 8)));
            two = BitOperations.Crc32C(two, BinaryPrimitives.ReadUInt64LittleEndian(second.Slice(i, 8)));
            three = BitOperations.Crc32C(three, BinaryPrimitives.ReadUInt64LittleEndian(third.Slice(i, 8)));
        }

        return Shift(Shift(crc) ^ two) ^ three;
    }

    /// <summary>Extends a CRC by one lane of zeros.</summary>
    private static uint Shift(uint crc)
    {
        ReadOnlySpan<uint> shifts = ShiftTable;
        return shifts[(int)(crc & 0xFF)]
            ^ shifts[(int)(0x100 + ((crc >> 8) & 0xFF))]
            ^ shifts[(int)(0x200 + ((crc >> 16) & 0xFF))]
            ^ shifts[(int)(0x300 + (crc >> 24))];
    }

    private static uint[] MakeShiftTable()
    {
        uint[] shifts = new uint[4 * 256];
        for (int bit = 0; bit < 32; bit++)
        {
            uint crc = 1u << bit;
            for (int i = 0; i < LaneBytes; i += 8)
            {
                crc = BitOperations.Crc32C(crc, 0UL);
            }

            int table = bit / 8 * 256;
            for (int value = 0; value < 256; value++)
            {
                shifts[table + value] ^= ((value >> (bit % 8)) & 1) == 0 ? 0 : crc;
            }
        }

        return shifts;
    }
}
