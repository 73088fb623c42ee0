using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>A copy of one of a text's entries.</summary>
/// <param name="IsClosed">Every member has it and every change concurrent with it.</param>
internal readonly record struct TextEntry(byte[] Key, byte[] Value, bool IsClosed = false)
{
    internal bool IsAnchor => Key.Length == 0;

    internal bool IsBatch => Key is [TextKey.Batch, ..];

    internal bool IsPart => Key is [TextKey.Part, ..];

    /// <summary>An older build relays a text's entries without validating them.</summary>
    internal bool IsValid => IsAnchor || TextKey.IsValid(Key);

    internal static TextEntry At(DotStore store, int slot, bool isClosed = false) =>
        new([.. store.ElementOf(slot)], [.. store.ValueOf(slot)], isClosed);

    internal static int Compare(TextEntry x, TextEntry y) =>
        x.Key.AsSpan().SequenceCompareTo(y.Key) is not 0 and int order
            ? order
            : x.Value.AsSpan().SequenceCompareTo(y.Value);
}

/// <summary>Which of a text's entries a reader has.</summary>
/// <param name="Vector">The document's version when it last read; null before the first read.</param>
/// <param name="Digest">Identifies the set of entries at that time.</param>
/// <param name="Editor">The reader's editor ID.</param>
/// <param name="Written">The batches that it has stored since.</param>
/// <param name="MissedAt">Its <see cref="TextSequence.MissedAt"/>.</param>
internal readonly record struct TextPosition(
    VersionVector? Vector, ulong Digest, ulong Editor = 0, int Written = 0, ulong MissedAt = 0);

/// <summary>Entries copied out of a document, so that decoding and merging them does not hold it up.</summary>
/// <param name="Entries">In no particular order.</param>
/// <param name="IsComplete">These are all entries. Otherwise batches were only added, and these are the new ones.
/// </param>
/// <param name="Position">Where the next read continues.</param>
/// <param name="Cut">Rises with the closed cut.</param>
internal sealed record TextFeed(List<TextEntry> Entries, bool IsComplete, TextPosition Position, ulong Cut)
{
    /// <param name="row">The text; -1 if it is empty or hidden.</param>
    /// <param name="since">Default to read everything.</param>
    /// <param name="known">The hashes of the keys that the reader has, to use instead of its vector.</param>
    internal static TextFeed Read(
        DocumentState state, int row, TextPosition since = default, HashSet<ulong>? known = null) =>
        TryRead(state, row, since, known) ?? Read(state, row, since with { Vector = null });

    /// <summary>The size of a text's entries, plus that of its largest snapshot before compression.</summary>
    internal static long BytesOf(DotStore store, int row)
    {
        (long entries, long body) = (0, 0);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            bool startsSnapshot = store.ElementOf(slot) is [TextKey.Part, .., 0, 0];
            body = long.Max(body, startsSnapshot ? TextSnapshot.BodyBytesOf(store.ValueOf(slot)) : 0);
            entries += store[slot].Length;
        }

        return entries + body;
    }

    /// <summary>Null if the reader cannot continue from its position, and needs a complete feed.</summary>
    internal static TextFeed? TryRead(DocumentState state, int row, TextPosition since, HashSet<ulong>? known = null)
    {
        (DotStore store, VersionVector closed) = (state.Store, state.Closed);
        var entries = new List<TextEntry>();
        (ulong digest, ulong reached, bool isComplete) = (DigestOf(store, row), since.Digest, since.Vector is null);

        // The newest entries come first, so the search ends early unless one was removed.
        int slot = row < 0 ? -1 : store.FirstOf(row);
        for (; slot >= 0 && (isComplete || reached != digest); slot = store[slot].NextInObject)
        {
            ReadOnlySpan<byte> key = store.ElementOf(slot);
            if (isComplete
                || !(key.IsEmpty || (known?.Contains(StateHash.Of(key)) ?? since.Vector!.Covers(store[slot].Dot))))
            {
                reached = unchecked(reached + ((ulong)store[slot].Hash << 32) + 1);
                entries.Add(TextEntry.At(store, slot, closed.Covers(store[slot].Dot)));
            }
        }

        _ = entries.RemoveAll(static entry => !entry.IsValid);
        var position = new TextPosition(new VersionVector(state.Vector), digest, since.Editor);
        return isComplete || (reached == digest && Continues(entries, since))
            ? new TextFeed(entries, isComplete, position, SumOf(closed))
            : null;
    }

    /// <summary>Merges a complete feed. The result depends only on the set of entries.</summary>
    /// <param name="time">The Lamport time of the latest batch.</param>
    internal TextSequence Build(EditorTable editors, out ulong time)
    {
        TextSequence text = LoadSnapshot(editors, out byte[]? key);
        time = ulong.Max(key is null ? 0 : TextKey.TimeOf(key), Merge(text, static _ => true, null));
        return text;
    }

    /// <summary>Loads the snapshot of the latest cut that has all its parts and its anchor.</summary>
    /// <param name="key">The key of its first part; null if there is none, and the text is empty.</param>
    internal TextSequence LoadSnapshot(EditorTable editors, out byte[]? key)
    {
        Entries.Sort(TextEntry.Compare);
        for (int last = Entries.Count - 1; last >= 0 && Entries[last].IsPart; last--)
        {
            key = Entries[last].Key;
            if (key[^1] == 0 && key[^2] == 0 && Assemble(last) is { } bytes
                && TextSnapshot.Read(bytes, editors) is { } text)
            {
                return text;
            }
        }

        key = null;
        return new TextSequence(editors, new RunTree());
    }

    /// <summary>Merges batches in Lamport order, in which each follows all that its editor had seen.</summary>
    /// <returns>The Lamport time of the latest one.</returns>
    internal ulong Merge(TextSequence text, Predicate<TextEntry> isWanted, ICollection<TextPatch>? patches)
    {
        Entries.Sort(TextEntry.Compare);
        (var update, ulong time) = (new TextUpdate(), 0UL);
        foreach (TextEntry entry in Entries)
        {
            if (entry.IsBatch && isWanted(entry) && update.TryRead(entry.Value))
            {
                time = TextKey.TimeOf(entry.Key);
                text.MissedAt = text.Merge(update, patches) ? text.MissedAt : ulong.Max(text.MissedAt, time);
            }
        }

        return time;
    }

    internal bool IsAnchored(byte[] part) =>
        Entries.Exists(entry => entry.IsAnchor && TextKey.AnchorOf(part).SequenceEqual(entry.Value));

    /// <summary>No snapshot has arrived, nothing that the reader stored is gone again, and no batch comes after one
    /// that needed it, as can happen when a replica replays its changes under a new actor.</summary>
    private static bool Continues(List<TextEntry> added, TextPosition since)
    {
        int missing = since.Written;
        foreach (TextEntry entry in added)
        {
            missing -= entry.IsBatch && TextKey.EditorOf(entry.Key) == since.Editor ? 1 : 0;
        }

        return missing <= 0
            && !added.Exists(entry => entry.IsPart || (entry.IsBatch && TextKey.TimeOf(entry.Key) < since.MissedAt));
    }

    /// <summary>The sum of the keys' hashes above their number, plus the anchors' values.</summary>
    private static ulong DigestOf(DotStore store, int row)
    {
        ulong digest = row < 0 ? 0 : ((ulong)store.Objects[row].ElementSum << 32) + (ulong)store.Objects[row].Entries;
        for (int slot = row < 0 ? -1 : store.First(row, default); slot >= 0; slot = store.Next(slot))
        {
            digest = unchecked(digest + StateHash.Of(store.ValueOf(slot)));
        }

        return digest;
    }

    private static ulong SumOf(VersionVector vector)
    {
        ulong sum = 0;
        foreach (ulong sequence in vector.Sequences)
        {
            sum += sequence;
        }

        return sum;
    }

    /// <summary>Joins a snapshot's parts. Replicas that compact the same cut store the same part twice.</summary>
    private byte[]? Assemble(int first)
    {
        byte[] key = Entries[first].Key.AsSpan().ToArray();
        if (!IsAnchored(key))
        {
            return null;
        }

        (var bytes, int parts) = (new List<byte>(), 0);
        for (int i = first; i < Entries.Count && parts < TextKey.PartsOf(key); i++)
        {
            if (key.AsSpan().SequenceEqual(Entries[i].Key))
            {
                bytes.AddRange(Entries[i].Value);
                TextKey.SetPart(key, ++parts);
            }
        }

        return parts == TextKey.PartsOf(key) ? [.. bytes] : null;
    }
}
