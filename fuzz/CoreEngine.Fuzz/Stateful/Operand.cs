namespace CoreEngine.Fuzz.Stateful;

/// <summary>Expands one input byte to a number that is small or near a power of two.</summary>
internal readonly record struct Operand(byte Code)
{
    private static readonly int[] Powers = [8, 10, 12, 16, 20, 24, 31, 32, 48, 56, 62, 63];

    /// <summary>The code as a signed byte, except that 128 to 223 select eight values around each power.</summary>
    internal long Signed => unchecked(
        Code is >= 128 and < 224 ? (1L << Powers[(Code - 128) / 8]) + (Code % 8) - 4 : (sbyte)Code);

    internal ulong Unsigned => unchecked((ulong)Signed);

    internal int Signed32 => unchecked((int)Signed);

    internal uint Unsigned32 => unchecked((uint)Signed);

    /// <summary>Small values count tenths of a second, and the others ticks.</summary>
    internal System.TimeSpan Duration => new(Code < 128 ? Signed * 1_000_000 : Signed);

    /// <summary>A buffer length of up to a little over 1 MiB.</summary>
    internal int Length => Signed is >= 0 and < 1 << 21 ? (int)Signed : 0;

    internal bool Bit(int index) => ((Code >> index) & 1) != 0;
}
