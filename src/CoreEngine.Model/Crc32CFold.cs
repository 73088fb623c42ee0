using System;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace CoreEngine.Model;

/// <summary><see cref="Crc32C"/> for long spans, using 256-bit or 512-bit carry-less multiplication.</summary>
/// <remarks>
/// Folding (Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ", Intel 2009) replaces a
/// register of the message by a later one with the same remainder. Bits are reflected, which shifts each product by one
/// bit, so the exponents of the constants are reduced by one.
/// </remarks>
internal static class Crc32CFold
{
    /// <summary>Shorter spans are not worth it.</summary>
    internal const int BytesMin = NarrowBytes;

    private const int Registers = 4;
    private const int NarrowBytes = Registers * 32;
    private const int WideBytes = Registers * 64;

    /// <summary>From this length, the wide registers make up for their longer final reduction.</summary>
    private const int WideFrom = 2 * WideBytes;

    private static readonly Vector128<ulong> ByNarrow = FoldConstants(NarrowBytes);
    private static readonly Vector128<ulong> ByWide = FoldConstants(WideBytes);
    private static readonly Vector128<ulong> ByNarrowRegister = FoldConstants(NarrowBytes / Registers);
    private static readonly Vector128<ulong> ByWideRegister = FoldConstants(WideBytes / Registers);

    internal static bool IsSupported => Pclmulqdq.V256.IsSupported;

    internal static bool IsWideSupported => Pclmulqdq.V512.IsSupported;

    /// <summary>Consumes whole strides of at least <see cref="BytesMin"/> bytes. The CRC is not inverted.</summary>
    internal static uint Take(ref ReadOnlySpan<byte> bytes, uint crc) =>
        IsWideSupported && bytes.Length >= WideFrom ? TakeWide(ref bytes, crc) : TakeNarrow(ref bytes, crc);

    /// <inheritdoc cref="Take"/>
    internal static uint TakeNarrow(ref ReadOnlySpan<byte> bytes, uint crc)
    {
        ReadOnlySpan<byte> rest = bytes;
        Vector256<ulong> first = Narrow(rest, 0) ^ Vector256.CreateScalar((ulong)crc);
        Vector256<ulong> second = Narrow(rest, 1);
        Vector256<ulong> third = Narrow(rest, 2);
        Vector256<ulong> fourth = Narrow(rest, 3);
        rest = rest[NarrowBytes..];
        var by = Vector256.Create(ByNarrow, ByNarrow);
        while (rest.Length >= NarrowBytes)
        {
            first = Fold(first, by, Narrow(rest, 0));
            second = Fold(second, by, Narrow(rest, 1));
            third = Fold(third, by, Narrow(rest, 2));
            fourth = Fold(fourth, by, Narrow(rest, 3));
            rest = rest[NarrowBytes..];
        }

        bytes = rest;
        by = Vector256.Create(ByNarrowRegister, ByNarrowRegister);
        first = Fold(Fold(Fold(first, by, second), by, third), by, fourth);
        return Reduce(first.GetUpper(), Reduce(first.GetLower(), 0));
    }

    /// <inheritdoc cref="Take"/>
    /// <remarks>At least <see cref="WideBytes"/>.</remarks>
    internal static uint TakeWide(ref ReadOnlySpan<byte> bytes, uint crc)
    {
        ReadOnlySpan<byte> rest = bytes;
        Vector512<ulong> first = Wide(rest, 0) ^ Vector512.CreateScalar((ulong)crc);
        Vector512<ulong> second = Wide(rest, 1);
        Vector512<ulong> third = Wide(rest, 2);
        Vector512<ulong> fourth = Wide(rest, 3);
        rest = rest[WideBytes..];
        Vector512<ulong> by = Broadcast(ByWide);
        while (rest.Length >= WideBytes)
        {
            first = Fold(first, by, Wide(rest, 0));
            second = Fold(second, by, Wide(rest, 1));
            third = Fold(third, by, Wide(rest, 2));
            fourth = Fold(fourth, by, Wide(rest, 3));
            rest = rest[WideBytes..];
        }

        bytes = rest;
        by = Broadcast(ByWideRegister);
        first = Fold(Fold(Fold(first, by, second), by, third), by, fourth);
        (Vector256<ulong> low, Vector256<ulong> high) = (first.GetLower(), first.GetUpper());
        crc = Reduce(low.GetUpper(), Reduce(low.GetLower(), 0));
        return Reduce(high.GetUpper(), Reduce(high.GetLower(), crc));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> Fold(Vector256<ulong> register, Vector256<ulong> by, Vector256<ulong> next) =>
        Pclmulqdq.V256.CarrylessMultiply(register, by, 0x00) ^ Pclmulqdq.V256.CarrylessMultiply(register, by, 0x11)
        ^ next;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector512<ulong> Fold(Vector512<ulong> register, Vector512<ulong> by, Vector512<ulong> next) =>
        Pclmulqdq.V512.CarrylessMultiply(register, by, 0x00) ^ Pclmulqdq.V512.CarrylessMultiply(register, by, 0x11)
        ^ next;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> Narrow(ReadOnlySpan<byte> bytes, int register) =>
        Vector256.Create(bytes.Slice(register * 32, 32)).AsUInt64();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector512<ulong> Wide(ReadOnlySpan<byte> bytes, int register) =>
        Vector512.Create(bytes.Slice(register * 64, 64)).AsUInt64();

    private static Vector512<ulong> Broadcast(Vector128<ulong> factor)
    {
        var half = Vector256.Create(factor, factor);
        return Vector512.Create(half, half);
    }

    private static uint Reduce(Vector128<ulong> register, uint crc) =>
        BitOperations.Crc32C(BitOperations.Crc32C(crc, register[0]), register[1]);

    /// <summary>The constants that fold a register's first and second word forward by this many bytes.</summary>
    private static Vector128<ulong> FoldConstants(int bytes) =>
        Vector128.Create(PowerOfX((bytes * 8) + 63), PowerOfX((bytes * 8) - 1));

    /// <summary>The remainder of x to the power, reflected, in the upper half of a word.</summary>
    private static ulong PowerOfX(int power)
    {
        const uint Polynomial = 0x82F63B78;
        uint remainder = 0x80000000;
        for (int i = 0; i < power; i++)
        {
            remainder = (remainder >> 1) ^ ((remainder & 1) == 0 ? 0 : Polynomial);
        }

        return (ulong)remainder << 32;
    }
}
