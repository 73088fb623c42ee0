using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Replaces a text's closed batches with a snapshot that merges later batches as they would.</summary>
/// <remarks>Any replica may do this at any time, as an ordinary change. Closed cuts are totally ordered, so of
/// concurrent snapshots the one of the later cut includes the other, and readers use only that one.</remarks>
internal static class TextCompaction
{
    private const int PartBytes = 192 * 1024;

    /// <summary>What an entry takes in memory besides its value.</summary>
    private const int EntryBytes = 96;
    private const int BatchBytesMin = 16 * 1024;

    /// <summary>The most that a deleted character takes in a snapshot.</summary>
    private const int CharacterBytes = 4;

    /// <summary>Fewer tombstone runs are kept, because an absent editor's edits may name any of them.</summary>
    private const int TombstonesMin = 250_000;

    /// <summary>Whether the closed batches and the content that they delete outweigh the snapshot, which amortizes the
    /// cost of rewriting it, or a reset has left a snapshot behind.</summary>
    internal static bool IsDue(DocumentState state, int row)
    {
        (DotStore store, VersionVector closed, long batches, long snapshots) = (state.Store, state.Closed, 0, 0);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            snapshots += TextRule.IsPart(store, slot) ? store[slot].ValueLength : 0;
            batches += store[slot].ElementLength == TextKey.ShortBytes && closed.Covers(store[slot].Dot)
                ? store[slot].ValueLength + EntryBytes + (CharacterBytes * TextRule.DeletedBy(store.ValueOf(slot)))
                : 0;
        }

        return batches >= long.Max(BatchBytesMin, snapshots) || TextRule.OrphansOf(store, row).Count > 0;
    }

    /// <summary>Picks about one write in every eighth of a text's entries, to amortize <see cref="IsDue"/>.</summary>
    internal static bool IsSampled(in ObjectRow text, int writes) =>
        text.ElementSum % ((text.Entries / 8) + 1) < writes;

    /// <summary>The operations of a compaction, to be committed in order, each as its own change.</summary>
    /// <param name="feed">A complete feed.</param>
    /// <param name="isThorough">Collect tombstones even if there are few, to test collection.</param>
    /// <returns>No operations if there is nothing to do yet.</returns>
    internal static List<(OperationCode Code, byte[] Key, byte[] Value)> Plan(TextFeed feed, bool isThorough = false) =>
        feed.Entries.Exists(entry => entry.IsPart && !feed.IsAnchored(entry.Key))
            ? [(OperationCode.Remove, [], [])]
            : PlanSnapshot(feed, isThorough);

    private static List<(OperationCode, byte[], byte[])> PlanSnapshot(TextFeed feed, bool isThorough)
    {
        var editors = new EditorTable();
        TextSequence earlier = feed.LoadSnapshot(editors, out byte[]? key);
        byte[]? anchor = feed.Entries.Find(static entry => entry.IsAnchor && entry.IsClosed).Value;
        int tombstones = CountTombstones(earlier.Tree);
        bool collects = tombstones >= (isThorough ? 1 : TombstonesMin);
        if (anchor?.Length != TextKey.ShortBytes || (key is not null && TextKey.CutOf(key) >= feed.Cut)
            || !(collects || feed.Entries.Exists(IsClosedBatch)))
        {
            return [];
        }

        // A tombstone stays for one snapshot, because an editor may not have pulled the deletion yet.
        TextSequence text = collects ? feed.LoadSnapshot(editors, out _) : earlier;
        ulong time = ulong.Max(key is null ? 0 : TextKey.TimeOf(key), feed.Merge(text, IsClosedBatch, null));
        bool isIncomplete = HasOpenBatchBefore(feed, text.MissedAt);
        text = collects ? TextCollection.Collect(text, earlier.Tree) : text;
        byte[] snapshot = TextSnapshot.Write(text);

        // An open batch may depend on collected origins, and a closed batch on an open one, because a cut is not
        // causally closed after a restart. Either would change the text, so wait until those batches are closed.
        _ = feed.Merge(text, static entry => !entry.IsClosed, null);
        var differences = new List<TextPatch>();
        TextDiff.Compare(feed.Build(editors, out _).Tree, text.Tree, differences);
        return differences.Count == 0 && !isIncomplete ? Operations(feed, snapshot, anchor, time) : [];
    }

    private static bool IsClosedBatch(TextEntry entry) => entry.IsBatch && entry.IsClosed;

    private static bool HasOpenBatchBefore(TextFeed feed, ulong time) =>
        feed.Entries.Exists(entry => entry.IsBatch && !entry.IsClosed && TextKey.TimeOf(entry.Key) < time);

    private static int CountTombstones(RunTree tree)
    {
        int count = 0;
        for (RunSpot spot = tree.First; !spot.IsNone; spot = spot.Next)
        {
            count += spot.Run.IsDeleted ? 1 : 0;
        }

        return count;
    }

    private static List<(OperationCode, byte[], byte[])> Operations(
        TextFeed feed, byte[] snapshot, byte[] anchor, ulong time)
    {
        var operations = new List<(OperationCode, byte[], byte[])>();
        (ulong hash, int parts) = (StateHash.Of(snapshot, 0), (snapshot.Length + PartBytes - 1) / PartBytes);
        for (int part = 0; part < parts; part++)
        {
            byte[] value = snapshot[(part * PartBytes)..int.Min(snapshot.Length, (part + 1) * PartBytes)];
            operations.Add((OperationCode.Add, TextKey.OfPart(feed.Cut, hash, anchor, time, parts, part), value));
        }

        byte[] first = TextKey.OfPart(feed.Cut, hash, anchor, time, parts, 0);
        List<TextEntry> replaced = feed.Entries.FindAll(
            entry => IsClosedBatch(entry) || (entry.IsPart && entry.Key.AsSpan().SequenceCompareTo(first) < 0));
        for (int next = 0; next < replaced.Count;)
        {
            var keys = new ByteBuffer();
            for (int count = 0; next < replaced.Count && count < CrdtLimits.RemovedDotsMax; count++)
            {
                keys.Bytes(replaced[next++].Key);
            }

            operations.Add((OperationCode.Remove, first, [.. keys.Written]));
        }

        return operations;
    }
}
