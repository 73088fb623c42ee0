using System;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>A character's ID: a 24-bit editor index, starting at 1, and a 40-bit counter. 0 is no character.</summary>
/// <remarks>Counters count code points, so no ID can name half of a surrogate pair.</remarks>
internal static class CharId
{
    internal const int EditorsMax = (1 << 23) - 1;

    /// <summary>Leaves room for a run after the highest counter.</summary>
    internal const long CounterMax = 1L << (CounterBits - 1);

    private const int CounterBits = 40;

    internal static ulong Of(int editor, long counter) => ((ulong)editor << CounterBits) | (ulong)counter;

    internal static int EditorOf(ulong id) => (int)(id >> CounterBits);

    internal static long CounterOf(ulong id) => (long)(id & ((1UL << CounterBits) - 1));
}

/// <summary>Adjacent characters with consecutive IDs, each the left origin of the next. 32 bytes.</summary>
internal struct TextRun
{
    /// <summary>Bounds the scan for surrogate pairs, and the work that a few encoded bytes can cause.</summary>
    internal const int LengthMax = 1024;

    /// <summary>The <see cref="Left"/> of a run whose origins have been collected.</summary>
    internal const ulong Settled = ulong.MaxValue;

    /// <summary>The ID of the first character.</summary>
    public ulong Id;

    /// <summary>The character after which the first one was inserted; 0 for the start.</summary>
    public ulong Left;

    /// <summary>The character before which all were inserted; 0 for the next settled one, or the end.</summary>
    public ulong Right;

    /// <summary>Where the content starts in the tree's buffer.</summary>
    public int Content;

    /// <summary>The number of code points, including deleted ones.</summary>
    public ushort Length;

    /// <summary>The number of UTF-16 code units; 0 if the run is deleted.</summary>
    public ushort Units;

    public readonly bool IsDeleted => Units == 0;

    public readonly bool IsSettled => Left == Settled;

    /// <summary>Whether no insertion passes the run. See <see cref="TextCollection.Collect"/>.</summary>
    public readonly bool IsWall => IsSettled || Right == Id;

    /// <summary>The number of visible code points.</summary>
    public readonly int Points => Math.Min(Length, Units);

    /// <summary>The ID after the last one.</summary>
    public readonly ulong End => Id + Length;

    /// <summary>The left origin of the character at an offset.</summary>
    public readonly ulong LeftAt(int offset) => offset == 0 || IsSettled ? Left : Id + (ulong)offset - 1;

    /// <summary>Whether the run that follows can be merged into this one without losing information.</summary>
    public readonly bool IsContinuedBy(in TextRun next) =>
        End == next.Id && next.Left == LeftAt(Length) && next.Right == Right && Length + next.Length <= LengthMax
        && (IsDeleted ? next.IsDeleted : !next.IsDeleted && Content + Units == next.Content);
}

/// <summary>A character in a <see cref="RunTree"/>, or the gap before it. Any change invalidates it.</summary>
/// <param name="Leaf">Null if there is no such character.</param>
/// <param name="Index">The run in the leaf. A gap may have the leaf's count.</param>
/// <param name="Offset">Code points from the start of the run.</param>
internal readonly record struct RunSpot(RunNode Leaf, int Index, int Offset = 0)
{
    internal bool IsNone => Leaf is null;

    internal ref TextRun Run => ref Leaf.Runs[Index];

    internal ulong Id => Run.Id + (ulong)Offset;

    /// <summary>The code points from here to the end of the run.</summary>
    internal int Remaining => Run.Length - Offset;

    /// <summary>The run that follows this gap.</summary>
    internal RunSpot Following => Index < Leaf.Count ? this : new(Leaf.Next!, 0);

    /// <summary>The start of the next run.</summary>
    internal RunSpot Next => new RunSpot(Leaf, Index + 1).Following;

    /// <summary>The position some code points further. The caller must not skip more than remain in the run.</summary>
    internal RunSpot Skip(int count) => count == Remaining ? Next : this with { Offset = Offset + count };

    /// <summary>Compares document order. A missing character comes first.</summary>
    internal int CompareTo(RunSpot other)
    {
        if (IsNone || other.IsNone)
        {
            return other.IsNone.CompareTo(IsNone);
        }

        if (Leaf == other.Leaf)
        {
            return Index != other.Index ? Index - other.Index : Offset - other.Offset;
        }

        (RunNode mine, RunNode theirs) = (Leaf, other.Leaf);
        while (mine.Parent != theirs.Parent)
        {
            (mine, theirs) = (mine.Parent!, theirs.Parent!);
        }

        return mine.Slot - theirs.Slot;
    }
}
