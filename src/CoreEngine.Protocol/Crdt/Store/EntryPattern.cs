using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace CoreEngine.Protocol.Crdt;

/// <summary>A vectorized test that a local and a remote entry of one object differ only in dot and value.</summary>
internal readonly struct EntryPattern
{
    private readonly int _object;
    private readonly ulong _shape;
    private readonly Vector256<ulong> _difference;
    private readonly Vector256<ulong> _isSame;

    /// <param name="entry">A local inline entry that sets the pattern.</param>
    /// <param name="next">A remote entry of the same object.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal EntryPattern(in DotEntry entry, in DotEntry next)
    {
        // Shift twice, so that an element of eight bytes gives all ones: a shift by 64 would do nothing.
        int half = unchecked(4 * entry.ElementLength);
        ulong isElement = unchecked(((1UL << half) << half) - 1);
        _object = entry.Object;
        _shape = entry.Shape;
        _difference = Vector256.Create(0, unchecked((ulong)(uint)(entry.Object ^ next.Object)), 0, 0);
        _isSame = Vector256.Create(isElement, ulong.MaxValue, ulong.MaxValue, 0);
    }

    /// <summary>Whether a pair has the pattern's objects, lengths and mark, and equal elements.</summary>
    internal bool Matches(in DotEntry entry, in DotEntry next) =>
        entry.Object == _object && entry.Shape == _shape
        && ((entry.Body ^ next.Body ^ _difference) & _isSame) == Vector256<ulong>.Zero;
}
