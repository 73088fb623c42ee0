using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The entries that a document has gained and lost since an export scanned it.</summary>
/// <remarks>It is a cache in memory. It is dropped once it is half as long as the document was, so the scan that
/// starts the next one costs a constant for each change.</remarks>
internal sealed class ExportJournal(int lengthMax)
{
    /// <summary>A smaller document is scanned every time.</summary>
    private const int EntriesMin = 128;

    private readonly int _lengthMax = lengthMax;

    /// <summary>Each change, with the hash of the document before it.</summary>
    private readonly List<(ulong Dot, ulong Before)> _changes = [];

    /// <summary>The sum of <see cref="ClientVersion.HashOf"/> over the document's entries.</summary>
    private ulong _hash;

    /// <summary>Starts a document's journal, unless it has one.</summary>
    internal static void Start(DotStore store, int root, List<int> slots)
    {
        var journal = new ExportJournal(slots.Count / 2);
        if (slots.Count >= EntriesMin && (store.Journals ??= []).TryAdd(root, journal))
        {
            slots.ForEach(slot => journal._hash = unchecked(journal._hash + ClientVersion.HashOf(store, slot)));
        }
    }

    /// <param name="sign">1 if the entry was added, and -1 if it is removed.</param>
    internal static void OnChanged(DotStore store, int slot, int sign)
    {
        for (int row = store[slot].Object; row != 0 && store.Journals is { Count: > 0 } journals;)
        {
            row = store.Objects[row].Parent;
            if (journals.TryGetValue(row, out ExportJournal? journal))
            {
                journal._changes.Add((store[slot].Dot, journal._hash));
                journal._hash = unchecked(journal._hash + ((ulong)sign * ClientVersion.HashOf(store, slot)));
                _ = journal._changes.Count > journal._lengthMax && journals.Remove(row);
            }
        }
    }

    /// <summary>The dots that changed since the document had a client's entries; null if it never had them.</summary>
    internal SortedSet<ulong>? ChangedSince(ClientVersion since)
    {
        ulong wanted = 0;
        since.Ranges.ForEach(range => wanted = unchecked(wanted + range.Hash));
        int start = wanted == _hash ? _changes.Count : _changes.FindLastIndex(change => change.Before == wanted);
        return start < 0 ? null : [.. _changes[start..].ConvertAll(static change => change.Dot)];
    }
}
