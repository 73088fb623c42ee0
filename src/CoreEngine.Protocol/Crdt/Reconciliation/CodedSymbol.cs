using System.Runtime.CompilerServices;

namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>One coded symbol of a set: all items that map to its index, combined into 16 bytes.</summary>
/// <remarks>
/// Rateless IBLT (Yang, Gilad, Alizadeh, SIGCOMM 2024). The symbols of two sets subtract to the symbols of their
/// difference: what both hold cancels out.
/// </remarks>
internal struct CodedSymbol
{
    /// <summary>The XOR of the items.</summary>
    internal ulong Sum;

    /// <summary>The XOR of 32 bits of each item's hash, which distinguishes one item from several.</summary>
    internal uint Check;

    /// <summary>The number of items; in a difference, theirs minus ours.</summary>
    internal int Count;

    internal readonly bool IsEmpty => Sum == 0 && Check == 0 && Count == 0;

    /// <summary>Adds an item, or removes it if <paramref name="sign"/> is -1.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal void Fold(ulong item, uint check, int sign)
    {
        Sum ^= item;
        Check ^= check;
        Count = unchecked(Count + sign);
    }

    /// <summary>The symbol of the symmetric difference.</summary>
    internal static CodedSymbol Difference(in CodedSymbol theirs, in CodedSymbol ours) => new()
    {
        Sum = theirs.Sum ^ ours.Sum,
        Check = theirs.Check ^ ours.Check,
        Count = unchecked(theirs.Count - ours.Count),
    };
}
