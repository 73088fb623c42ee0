using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Collects tombstones and origins.</summary>
internal static class TextCollection
{
    /// <summary>How many editors without any character left are remembered, in case they repeat a batch.</summary>
    private const int FormerEditorsMax = 1024;

    /// <summary>Copies a text with every run settled: a run keeps its IDs and position but loses its origins.</summary>
    /// <param name="earlier">Only characters that are deleted in this tree too are dropped. It must use the same
    /// editor table.</param>
    internal static TextSequence Settle(TextSequence source, RunTree earlier)
    {
        RunTree tree = source.Tree;
        var target = new TextSequence(source.Editors, new RunTree(tree.Units));
        for (RunSpot spot = tree.First; !spot.IsNone;)
        {
            (int count, int editor) = (spot.Remaining, CharId.EditorOf(spot.Id));
            long below = long.Max(
                source.CollectedBelow.GetValueOrDefault(editor), target.CollectedBelow.GetValueOrDefault(editor));
            RunSpot before = spot.Run.IsDeleted ? earlier.Find(spot.Id, out count) : default;
            count = int.Min(count, spot.Remaining);
            if (!before.IsNone && before.Run.IsDeleted)
            {
                below = long.Max(below, CharId.CounterOf(spot.Id) + count);
            }
            else
            {
                var run = new TextRun { Id = spot.Id, Left = TextRun.Settled, Length = (ushort)count };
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
}
