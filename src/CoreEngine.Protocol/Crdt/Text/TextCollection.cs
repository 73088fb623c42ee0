using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Collects tombstones and origins.</summary>
internal static class TextCollection
{
    /// <summary>How many editors without any character left are remembered, in case they repeat a batch.</summary>
    private const int FormerEditorsMax = 1024;

    /// <summary>Copies a text without tombstones. A run keeps its IDs and position, and gets new origins.</summary>
    /// <remarks>Each run follows its predecessor and names itself as its right origin, which no insertion passes.
    /// Unlike a settled run it can be a right origin, so one surviving origin is enough to place an insertion. The last
    /// character is kept and settled, which sends an insertion that has lost both to the end.</remarks>
    /// <param name="earlier">Only characters that are deleted in this tree too are dropped. It must use the same
    /// editor table.</param>
    internal static TextSequence Collect(TextSequence source, RunTree earlier)
    {
        RunTree tree = source.Tree;
        var target = new TextSequence(source.Editors, new RunTree(tree.Units));
        TextRun run = default;
        for (RunSpot spot = tree.First; !spot.IsNone;)
        {
            (int count, int editor) = (spot.Remaining, CharId.EditorOf(spot.Id));
            long below = long.Max(
                source.CollectedBelow.GetValueOrDefault(editor), target.CollectedBelow.GetValueOrDefault(editor));
            RunSpot before = spot.Run.IsDeleted ? earlier.Find(spot.Id, out count) : default;
            int beforeLast = spot.Remaining - (spot.Next.IsNone ? 1 : 0);
            count = int.Max(1, int.Min(count, beforeLast));
            if (beforeLast > 0 && !before.IsNone && before.Run.IsDeleted)
            {
                below = long.Max(below, CharId.CounterOf(spot.Id) + count);
            }
            else
            {
                (ulong left, ulong right) = beforeLast == 0
                    ? (TextRun.Settled, 0)
                    : (run.Id == 0 ? 0 : run.End - 1, run.End == spot.Id ? run.Right : spot.Id);
                run = new TextRun { Id = spot.Id, Left = left, Right = right, Length = (ushort)count };
                target.Tree.Append(ref run, tree.ContentOf(spot, count));
            }

            target.CollectedBelow[editor] = below;
            spot = spot.Skip(count);
        }

        // Snapshots keep this order, so the editors that have been without characters the longest are dropped.
        int limit = target.CollectedBelow.Count + FormerEditorsMax;
        foreach ((int editor, long below) in source.CollectedBelow)
        {
            _ = below > 0 && target.CollectedBelow.Count < limit && target.CollectedBelow.TryAdd(editor, below);
        }

        return target;
    }

    /// <summary>Finds the characters that a rebuilt text no longer has, not even as tombstones.</summary>
    /// <param name="isCollected">Whether tombstones or origins were collected, as opposed to removed by a user.</param>
    /// <returns>Their IDs, as runs whose right origin is the nearest earlier character that remains.</returns>
    internal static RunTree Lost(RunTree before, TextSequence after, out bool isCollected)
    {
        (var lost, ulong survivor) = (new RunTree(), 0);
        isCollected = false;
        for (RunSpot spot = before.First; !spot.IsNone;)
        {
            RunSpot found = after.Tree.Find(spot.Id, out int count);
            count = int.Min(count, spot.Remaining);
            isCollected |= found.IsNone ? after.HasSeen(spot.Id, 1) : found.Run.IsSettled && !spot.Run.IsSettled;
            if (found.IsNone)
            {
                var run = new TextRun { Id = spot.Id, Right = survivor, Length = (ushort)count };
                lost.Append(ref run, default);
            }

            (survivor, spot) = (found.IsNone ? survivor : spot.Id + (ulong)count - 1, spot.Skip(count));
        }

        return lost;
    }
}
