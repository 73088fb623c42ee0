using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Encodes a <see cref="TextSnapshot"/>'s runs. Most origins are implied, and take two bits.</summary>
/// <param name="tree">The empty tree to read into.</param>
/// <param name="editors">The local index of each editor that the snapshot names.</param>
internal sealed class RunCodec(RunTree tree, List<int> editors)
{
    private const int RecentRuns = 256;

    // The head byte: a length of 1 to 7 (0: a varint follows), the deleted bit, and how each origin is found.
    private const int LengthMask = 0b111;
    private const int Deleted = 0b1000;
    private const int LeftMask = 0b11_0000;
    private const int LeftIsNeighbour = 0b00_0000;
    private const int LeftIsPreviousId = 0b01_0000;
    private const int LeftIsSettled = 0b10_0000;
    private const int LeftFollows = 0b11_0000;
    private const int RightMask = 0b1100_0000;
    private const int RightIsNone = 0b0000_0000;
    private const int RightIsNeighbour = 0b0100_0000;
    private const int RightIsImplied = 0b1000_0000;
    private const int RightFollows = 0b1100_0000;

    /// <summary>The last ID and the right origin of recent runs, by that ID. Most left origins are among them, which
    /// saves searching the tree.</summary>
    private readonly (ulong Last, ulong Right)[] _recent = new (ulong, ulong)[RecentRuns];

    /// <param name="named">Receives the editors in the order of their first use.</param>
    /// <returns>The number of runs.</returns>
    internal static int Write(TextSequence text, EditorTable named, ByteBuffer target)
    {
        (ulong neighbour, int count) = (0, 0);
        for (RunSpot spot = text.Tree.First; !spot.IsNone; spot = spot.Next, count++)
        {
            TextRun run = spot.Run;
            int head = HeadOf(text.Tree, spot, neighbour);
            target.Byte((byte)head);
            WriteId(run.Id, neighbour);
            if ((head & LengthMask) == 0)
            {
                target.Varint(run.Length);
            }

            if ((head & LeftMask) == LeftFollows)
            {
                WriteId(run.Left, run.Id);
            }

            if ((head & RightMask) == RightFollows)
            {
                WriteId(run.Right, run.Id);
            }

            neighbour = run.End - 1;
        }

        return count;

        // Even: a distance from a known ID of the same editor. Odd: an editor, followed by a counter unless it is 0.
        void WriteId(ulong id, ulong known)
        {
            if (id != 0 && CharId.EditorOf(id) == CharId.EditorOf(known))
            {
                target.Varint(Varint.ZigZag((long)id - (long)known) << 1);
                return;
            }

            target.Varint(id == 0 ? 1 : ((ulong)named.Add(text.Editors[CharId.EditorOf(id)]) << 1) | 1);
            if (id != 0)
            {
                target.Varint((ulong)CharId.CounterOf(id));
            }
        }
    }

    internal bool TryRead(ref ByteReader reader, int count, ReadOnlySpan<char> content)
    {
        bool hasPairs = CodePoints.Count(content) != content.Length;
        (ulong neighbour, ulong id, byte head) = (0, 0, 0);
        if (count > 0 && !TryReadStart(ref reader, 0, out head, out id))
        {
            return false;
        }

        for (; count > 0; count--)
        {
            var run = new TextRun { Id = id };
            int kind = head;
            id = 0;
            if (!TryReadRun(ref reader, kind, neighbour, ref run)
                || (count > 1 && !TryReadStart(ref reader, run.End - 1, out head, out id)))
            {
                return false;
            }

            int units = (kind & Deleted) != 0 ? 0 : hasPairs ? CodePoints.UnitsOf(content, run.Length) : run.Length;
            if (units < 0 || units > content.Length)
            {
                return false;
            }

            run.Right = (kind & RightMask) == RightIsNeighbour ? id : run.Right;
            tree.Append(ref run, content[..units]);
            content = content[units..];
            neighbour = run.End - 1;
            _recent[neighbour % RecentRuns] = (neighbour, run.Right);
        }

        return content.IsEmpty && !tree.HasDuplicates();
    }

    private static int HeadOf(RunTree tree, RunSpot spot, ulong neighbour)
    {
        TextRun run = spot.Run;
        int left = run.IsSettled ? LeftIsSettled
            : run.Left == neighbour ? LeftIsNeighbour
            : run.Left == run.Id - 1 ? LeftIsPreviousId
            : LeftFollows;
        int right = run.Right == 0 ? RightIsNone
            : !spot.Next.IsNone && run.Right == spot.Next.Id ? RightIsNeighbour
            : run.Right == ImpliedRight(tree, run) ? RightIsImplied
            : RightFollows;
        return (run.Length <= LengthMask ? run.Length : 0) | (run.IsDeleted ? Deleted : 0) | left | right;
    }

    /// <summary>The rest of a split run has the right origin of its first part. An insertion into a run has the
    /// character after its left origin.</summary>
    private static ulong ImpliedRight(RunTree tree, in TextRun run) =>
        run.Left == run.Id - 1 && tree.Find(run.Left) is { IsNone: false } first ? first.Run.Right : run.Left + 1;

    private bool IsRecent(ulong id) => _recent[id % RecentRuns].Last == id;

    private bool TryReadStart(ref ByteReader reader, ulong neighbour, out byte head, out ulong id)
    {
        id = 0;
        return reader.TryByte(out head) && TryReadId(ref reader, neighbour, out id) && id != 0;
    }

    private bool TryReadRun(ref ByteReader reader, int head, ulong neighbour, ref TextRun run)
    {
        ulong length = (ulong)(head & LengthMask);
        if (length == 0 && (!reader.TryVarint(out length) || length is 0 or > TextRun.LengthMax))
        {
            return false;
        }

        run.Length = (ushort)length;
        return CharId.CounterOf(run.End) < CharId.CounterMax
            && TryReadLeft(ref reader, head, neighbour, ref run) && TryReadRight(ref reader, head, ref run);
    }

    private bool TryReadLeft(ref ByteReader reader, int head, ulong neighbour, ref TextRun run)
    {
        switch (head & LeftMask)
        {
            case LeftIsSettled:
                run.Left = TextRun.Settled;
                return (head & RightMask) == RightIsNone;
            case LeftIsNeighbour:
                run.Left = neighbour;
                return true;
            case LeftIsPreviousId:
                run.Left = run.Id - 1;
                return IsRecent(run.Left) || tree.Contains(run.Left);
            default:
                return TryReadId(ref reader, run.Id, out run.Left)
                    && (run.Left == 0 || IsRecent(run.Left) || tree.Contains(run.Left));
        }
    }

    /// <summary>A right origin need not exist: it is only ever compared.</summary>
    private bool TryReadRight(ref ByteReader reader, int head, ref TextRun run)
    {
        if ((head & RightMask) == RightIsImplied)
        {
            run.Right = run.Left == run.Id - 1 && IsRecent(run.Left)
                ? _recent[run.Left % RecentRuns].Right
                : ImpliedRight(tree, run);
            return run.Left != 0;
        }

        return (head & RightMask) != RightFollows || TryReadId(ref reader, run.Id, out run.Right);
    }

    private bool TryReadId(ref ByteReader reader, ulong known, out ulong id)
    {
        id = 0;
        if (!reader.TryVarint(out ulong code))
        {
            return false;
        }

        if ((code & 1) == 0)
        {
            long near = CharId.CounterOf(known) + Varint.UnZigZag(code >> 1);
            bool isValid = known != 0 && near is >= 0 and < CharId.CounterMax;
            id = isValid ? CharId.Of(CharId.EditorOf(known), near) : 0;
            return isValid;
        }

        if (code > 1 && code >> 1 <= (ulong)editors.Count && reader.TryVarint(out ulong counter)
            && counter < CharId.CounterMax)
        {
            id = CharId.Of(editors[(int)(code >> 1) - 1], (long)counter);
        }

        return code == 1 || id != 0;
    }
}
