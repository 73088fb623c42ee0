namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>An aligned range of dots: all dots, 1 to 4,096 actors, or part of one actor's sequences.</summary>
/// <remarks>A range splits into 64 of the next size, the whole into 16.</remarks>
/// <param name="First">The lowest dot: its low <paramref name="Bits"/> bits are zero.</param>
/// <param name="Bits">Size: the range holds 2^Bits dots; 64 is the whole, else a multiple of 6 from 6 to 60.</param>
internal readonly record struct DotRange(ulong First, int Bits)
{
    /// <summary>The maximum number of child ranges.</summary>
    internal const int Fan = 64;

    internal const int FanBits = 6;

    internal const int WholeBits = 64;

    /// <summary>Bits of the largest range below the whole.</summary>
    internal const int WidestBits = 60;

    internal static DotRange Whole => new(0, WholeBits);

    internal int ChildBits => Bits == WholeBits ? WidestBits : Bits - FanBits;

    internal int ChildCount => Bits == WholeBits ? 1 << (WholeBits - WidestBits) : Fan;

    /// <summary>Highest dot of the range.</summary>
    internal ulong Last => Bits == WholeBits ? ulong.MaxValue : First | ((1UL << Bits) - 1);

    /// <summary>Whether the size is allowed and the first dot is aligned.</summary>
    internal bool IsValid => Bits == WholeBits
        ? First == 0
        : Bits is >= FanBits and <= WidestBits && Bits % FanBits == 0 && (First & ((1UL << Bits) - 1)) == 0;

    internal DotRange Child(int index) => new(First | ((ulong)index << ChildBits), ChildBits);
}
