using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A round within a leader's term. Terms start at 1; the default is the view of the genesis block.</summary>
internal readonly record struct View(ulong Term, ulong Round)
{
    internal const int Bytes = 16;

    public static bool operator <(View left, View right) =>
        left.Term < right.Term || (left.Term == right.Term && left.Round < right.Round);

    public static bool operator >(View left, View right) => right < left;

    public static bool operator <=(View left, View right) => !(right < left);

    public static bool operator >=(View left, View right) => !(left < right);

    internal static View Read(ReadOnlySpan<byte> source) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(source), BinaryPrimitives.ReadUInt64LittleEndian(source[8..]));

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, Term);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Round);
    }

    /// <summary>The direct successor: no view lies between the two.</summary>
    /// <param name="roundsPerLeader">The length of a term; 0 if unlimited.</param>
    internal View Next(int roundsPerLeader) =>
        Term == 0 || Round + 1 == (ulong)roundsPerLeader ? new(Term + 1, 0) : new(Term, Round + 1);
}
