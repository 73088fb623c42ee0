using System;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace CoreEngine.Protocol.Time;

/// <summary>The canonical bit encoding of an <see cref="IntervalTreeClock"/>.</summary>
/// <remarks>
/// Lowest bit first. The ID: <c>0</c> if empty, else <c>1</c> and a part. A part: two bits (0 whole, 1 left half, 2
/// right half, 3 both), then those halves' parts. Events: <c>0</c> and a number, or <c>1</c>, a number and two halves.
/// A number n is the Elias gamma code (1975) of n + 1: one zero per bit below its highest, a one, then those bits. The
/// last byte is padded with zeros.
/// </remarks>
internal static class IntervalTreeCodec
{
    /// <summary>The highest event count accepted, which leaves headroom against overflow.</summary>
    private const ulong EventsMax = 1UL << 62;

    internal static bool TryWrite(IdTree id, EventTree events, Span<byte> target, out int written)
    {
        var writer = new BitWriter(target);
        writer.Write(id == IdTree.None ? 0U : 1U, 1);
        if (id != IdTree.None)
        {
            Write(ref writer, id);
        }

        Write(ref writer, events);
        written = writer.IsWhole ? (writer.Count + 7) / 8 : 0;
        return writer.IsWhole;
    }

    internal static bool TryRead(
        ReadOnlySpan<byte> source, [NotNullWhen(true)] out IdTree? id, [NotNullWhen(true)] out EventTree? events)
    {
        var reader = new BitReader(source);
        id = reader.Read(1) == 0 ? IdTree.None : ReadPart(ref reader, IntervalTreeClock.DepthMax);
        events = id is null ? null : ReadEvents(ref reader, IntervalTreeClock.DepthMax, EventsMax);
        return events is not null && reader.IsAtEnd;
    }

    private static void Write(ref BitWriter writer, IdTree part)
    {
        if (part == IdTree.Whole)
        {
            writer.Write(0, 2);
            return;
        }

        writer.Write((part.Left == IdTree.None ? 0U : 1U) | (part.Right == IdTree.None ? 0U : 2U), 2);
        if (part.Left != IdTree.None)
        {
            Write(ref writer, part.Left);
        }

        if (part.Right != IdTree.None)
        {
            Write(ref writer, part.Right);
        }
    }

    private static void Write(ref BitWriter writer, EventTree events)
    {
        writer.Write(events.IsLeaf ? 0U : 1U, 1);
        int low = BitOperations.Log2(events.Value + 1);
        writer.Write(0, low);
        writer.Write(1, 1);
        writer.Write((events.Value + 1) & ~(1UL << low), low);
        if (!events.IsLeaf)
        {
            Write(ref writer, events.Left);
            Write(ref writer, events.Right);
        }
    }

    private static IdTree? ReadPart(ref BitReader reader, int depth)
    {
        ulong halves = reader.Read(2);
        if (halves == 0 || depth == 0 || !reader.IsValid)
        {
            return halves == 0 && reader.IsValid ? IdTree.Whole : null;
        }

        IdTree? left = (halves & 1) == 0 ? IdTree.None : ReadPart(ref reader, depth - 1);
        IdTree? right = left is null || (halves & 2) == 0 ? IdTree.None : ReadPart(ref reader, depth - 1);
        bool isNormal = left is not null && right is not null && !(left == IdTree.Whole && right == IdTree.Whole);
        return isNormal ? IdTree.Of(left!, right!) : null;
    }

    private static EventTree? ReadEvents(ref BitReader reader, int depth, ulong most)
    {
        bool isLeaf = reader.Read(1) == 0;
        if (!TryReadNumber(ref reader, out ulong value) || value > most)
        {
            return null;
        }

        if (isLeaf || depth == 0)
        {
            return isLeaf ? EventTree.Leaf(value) : null;
        }

        return ReadEvents(ref reader, depth - 1, most - value) is EventTree left
            && ReadEvents(ref reader, depth - 1, most - value) is EventTree right
            && ulong.Min(left.Value, right.Value) == 0
            && !(left.IsLeaf && right.IsLeaf && left.Value == right.Value)
            ? EventTree.Of(value, left, right)
            : null;
    }

    private static bool TryReadNumber(ref BitReader reader, out ulong value)
    {
        int low = 0;
        while (reader.IsValid && reader.Read(1) == 0)
        {
            low++;
        }

        bool isValid = reader.IsValid && low <= BitOperations.Log2(EventsMax);
        value = isValid ? ((1UL << low) | reader.Read(low)) - 1 : 0;
        return isValid && reader.IsValid;
    }

    /// <summary>Writes bits; past the end it only counts.</summary>
    private ref struct BitWriter(Span<byte> target)
    {
        private readonly Span<byte> _target = target;

        internal int Count { get; private set; }

        internal readonly bool IsWhole => Count <= 8 * _target.Length;

        internal void Write(ulong bits, int count)
        {
            for (int i = 0; i < count; i++, Count++)
            {
                if (Count < 8 * _target.Length)
                {
                    int before = Count % 8 == 0 ? 0 : _target[Count / 8];
                    _target[Count / 8] = (byte)(before | ((int)((bits >> i) & 1) << (Count % 8)));
                }
            }
        }
    }

    /// <summary>Reads bits. Past the end it returns zeros and becomes invalid.</summary>
    private ref struct BitReader(ReadOnlySpan<byte> source)
    {
        private readonly ReadOnlySpan<byte> _source = source;
        private int _count;

        internal readonly bool IsValid => _count <= 8 * _source.Length;

        /// <summary>Nothing follows but the zeros that fill the last byte.</summary>
        internal readonly bool IsAtEnd =>
            IsValid && (_count + 7) / 8 == _source.Length && (_count % 8 == 0 || _source[^1] >> (_count % 8) == 0);

        internal ulong Read(int count)
        {
            ulong bits = 0;
            for (int i = 0; i < count; i++, _count++)
            {
                ulong bit = _count < 8 * _source.Length ? ((ulong)_source[_count / 8] >> (_count % 8)) & 1 : 0;
                bits |= bit << i;
            }

            return bits;
        }
    }
}
