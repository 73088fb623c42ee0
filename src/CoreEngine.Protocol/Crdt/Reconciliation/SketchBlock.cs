using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>A run of coded symbols on the wire: about 13 bytes each.</summary>
/// <remarks>
/// <c>varint first | varint items | varint symbols</c>, then for each symbol <c>u64 sum | u32 check | varint count</c>.
/// A count is the zig-zag difference from its expected value for the set's size, usually one byte.
/// </remarks>
/// <param name="First">Index of the first symbol.</param>
/// <param name="Items">Items in the sender's set.</param>
/// <param name="Symbols">Symbols in the block.</param>
/// <param name="HeadBytes">The length of the header.</param>
internal readonly record struct SketchBlock(int First, int Items, int Symbols, int HeadBytes)
{
    /// <summary>Symbols in one block.</summary>
    internal const int SymbolsMax = 16 * 1024;

    private const int FixedBytes = 12;
    private const int VarintBytesMax = 5;
    private const int SymbolBytesMin = FixedBytes + 1;

    /// <summary>Bytes that suffice for a block of so many symbols.</summary>
    internal static int BytesMax(int symbols) =>
        (3 * VarintBytesMax) + (symbols * (FixedBytes + VarintBytesMax));

    /// <summary>How many symbols to send next: 64, then twice what was sent, so that the round trips grow with the
    /// logarithm of the difference and at most two thirds of the symbols were not needed. Past
    /// <see cref="SymbolsMax"/> a block no longer grows.</summary>
    internal static int SymbolsAfter(int produced) => int.Clamp(2 * int.Min(produced, SymbolsMax), 64, SymbolsMax);

    /// <summary>Writes a block. False when the target is too small.</summary>
    /// <param name="first">Index of the first symbol.</param>
    /// <param name="items">Items in the set that the symbols were made of.</param>
    internal static bool TryWrite(
        Span<byte> target, int first, int items, ReadOnlySpan<CodedSymbol> symbols, out int written)
    {
        Invariant.Holds(symbols.Length is > 0 and <= SymbolsMax);
        written = 0;
        if (target.Length < BytesMax(symbols.Length))
        {
            return false;
        }

        written += Varint.Write(target[written..], (uint)first);
        written += Varint.Write(target[written..], (uint)items);
        written += Varint.Write(target[written..], (uint)symbols.Length);
        for (int i = 0; i < symbols.Length; i++)
        {
            CodedSymbol symbol = symbols[i];
            Invariant.Holds(symbol.Count >= 0 && symbol.Count <= items);
            BinaryPrimitives.WriteUInt64LittleEndian(target[written..], symbol.Sum);
            BinaryPrimitives.WriteUInt32LittleEndian(target[(written + sizeof(ulong))..], symbol.Check);
            written += FixedBytes;
            int distance = symbol.Count - Expected(items, first + i);
            written += Varint.Write(target[written..], unchecked((uint)((distance << 1) ^ (distance >> 31))));
        }

        return true;
    }

    /// <summary>Reads the header, so that the caller can allocate the symbols.</summary>
    /// <returns>False if a limit is exceeded or the bytes are too short for the declared symbols.</returns>
    internal static bool TryReadHead(ReadOnlySpan<byte> source, out SketchBlock block)
    {
        int read = 0;
        block = default;
        if (!TryReadVarint(source, ref read, out uint first)
            || !TryReadVarint(source, ref read, out uint items)
            || !TryReadVarint(source, ref read, out uint symbols)
            || first >= ItemPath.End - SymbolsMax
            || items >= ItemPath.End
            || symbols is 0 or > SymbolsMax
            || symbols * SymbolBytesMin > source.Length - read)
        {
            return false;
        }

        block = new SketchBlock((int)first, (int)items, (int)symbols, read);
        return true;
    }

    /// <summary>Reads the symbols. False when the bytes are not exactly this block.</summary>
    /// <param name="source">The same bytes as the head was read from.</param>
    /// <param name="target">As many as <see cref="Symbols"/>.</param>
    internal bool TryReadSymbols(ReadOnlySpan<byte> source, Span<CodedSymbol> target)
    {
        Invariant.Holds(target.Length == Symbols);
        int read = HeadBytes;
        for (int i = 0; i < target.Length; i++)
        {
            if (source.Length - read < SymbolBytesMin)
            {
                return false;
            }

            ulong sum = BinaryPrimitives.ReadUInt64LittleEndian(source[read..]);
            uint check = BinaryPrimitives.ReadUInt32LittleEndian(source[(read + sizeof(ulong))..]);
            read += FixedBytes;
            if (!TryReadVarint(source, ref read, out uint zigzag))
            {
                return false;
            }

            long count = (long)Expected(Items, First + i) + ((int)(zigzag >> 1) ^ -(int)(zigzag & 1));
            if (count < 0 || count > Items)
            {
                return false;
            }

            target[i] = new CodedSymbol { Sum = sum, Check = check, Count = (int)count };
        }

        return read == source.Length;
    }

    private static int Expected(int items, int index) => (int)(2L * items / (index + 2L));

    /// <summary>Accepts only the shortest form, so that the encoding is canonical.</summary>
    private static bool TryReadVarint(ReadOnlySpan<byte> source, ref int read, out uint value)
    {
        ulong sum = 0;
        value = 0;
        for (int shift = 0; shift < 7 * VarintBytesMax && read < source.Length; shift += 7)
        {
            byte next = source[read++];
            sum |= (ulong)(next & 0x7F) << shift;
            if (next < 0x80)
            {
                value = (uint)ulong.Min(sum, uint.MaxValue);
                return sum <= uint.MaxValue && (next != 0 || shift == 0);
            }
        }

        return false;
    }
}
