using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The difference between a client's version and a replica's state, or another client's copy of one.</summary>
/// <remarks>
/// <c>from vector | to vector | varint timestamp | varint lost actor | removal ranges | entries</c>. It can be joined
/// into any state that includes <see cref="From"/>, any number of times. A replica answers a version of another
/// history with its whole state. The lost actor is then not 0, and the from vector holds only <see cref="Succeeds"/>.
/// </remarks>
internal sealed class StateDelta
{
    /// <summary>Dots whose entries the sender lacks, as inclusive ranges.</summary>
    private readonly List<(ulong First, ulong Last)> _absent = [];

    /// <summary>If not 0, the client has events of this actor that the cluster has lost, so the delta is a whole state
    /// that replaces the client's.</summary>
    private int _lostActor;

    internal VersionVector From { get; } = new();

    internal VersionVector To { get; } = new();

    /// <summary>Names the history that this state replaces, or is 0. It keeps a late delta, or another client's, from
    /// taking a client back to an abandoned history.</summary>
    internal ulong Succeeds { get; private set; }

    /// <summary>No entry has a later timestamp.</summary>
    internal ulong Timestamp { get; private set; }

    /// <summary>New entries, and counters' entries that may have been rewritten.</summary>
    internal DotStore Entries { get; } = new();

    /// <summary>The slots of a document's entries, in the order of their dots.</summary>
    /// <param name="root">The document's row; -1 if it is empty.</param>
    internal static List<int> SlotsByDot(DotStore store, int root)
    {
        var slots = new List<int>(root == 0 ? store.Count : 0);
        if (root > 0)
        {
            EntryContent.Collect(store, root, slots);
            _ = slots.RemoveAll(slot => store[slot].Object == root);
            slots.Sort((one, other) => store[one].Dot.CompareTo(store[other].Dot));
        }

        foreach (DotColumn? column in root == 0 ? store.Columns : default)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                slots.AddRange(column!.SlotsOf(block));
            }
        }

        return slots;
    }

    /// <summary>Writes a delta without entries, which only says what its receiver must have.</summary>
    internal static void WriteEmpty(ByteBuffer target, VersionVector required)
    {
        required.Write(target);
        required.Write(target);
        target.Raw([0, 0, 0, 0]);
    }

    /// <summary>Writes what a client lacks of a state.</summary>
    /// <param name="root">The document's row; -1 if it is empty.</param>
    /// <param name="succeeds">See <see cref="Succeeds"/>.</param>
    /// <param name="fits">Tests the memory for the buffer and one copy. If it fails, the delta is incomplete.</param>
    /// <param name="imports">Receives the imports that the delta confirms and that may lack copies.</param>
    internal static void Write(
        ByteBuffer target,
        DocumentState state,
        int root,
        ClientVersion since,
        ulong timestamp,
        ulong succeeds = 0,
        Predicate<long>? fits = null,
        VersionVector? imports = null)
    {
        int lostActor = LostActorOf(state, since.Vector, succeeds);
        if (lostActor == 0 && since.Vector.Includes(state.Vector))
        {
            WriteEmpty(target, state.Vector);
            return;
        }

        since = lostActor == 0 ? since : new ClientVersion();
        DotStore store = state.Store;
        var absent = new List<(ulong First, ulong Last)>();
        List<int> sent = store.Journals?.GetValueOrDefault(root)?.ChangedSince(since) is { } changed
            ? Compare(store, changed, since, absent)
            : Compare(store, root, since, absent);
        if (root != 0 && lostActor == 0 && sent.Count + absent.Count == 0)
        {
            // Only other named documents have changed, and the client must not come to depend on their events.
            WriteEmpty(target, since.Vector);
            return;
        }

        ClientLedger.CoverEntries(state, root, sent, imports);
        (succeeds == 0 ? since.Vector : new VersionVector { [0] = succeeds }).Write(target);
        state.Vector.Write(target);
        target.Varint(timestamp);
        target.Varint((ulong)lostActor);
        target.Varint((ulong)absent.Count);
        for (int i = 0; i < absent.Count; i++)
        {
            target.Varint(absent[i].First - (i == 0 ? 0 : absent[i - 1].Last));
            target.Varint(absent[i].Last - absent[i].First);
        }

        target.Varint((ulong)sent.Count);
        var writer = new StateWriter(store.Objects, root);
        foreach (int slot in TryReserve(target, store, root, sent, fits) ? sent : [])
        {
            writer.Write(target, store[slot], store.BytesOf(store[slot]));
        }
    }

    /// <summary>Reads and validates a delta; null if it is malformed.</summary>
    internal static StateDelta? Parse(scoped ref ByteReader source)
    {
        var delta = new StateDelta();
        if (!delta.From.TryRead(ref source) || !delta.To.TryRead(ref source) || delta.To[0] > Dot.SequenceMax / 2
            || !source.TryVarint(out ulong timestamp) || timestamp > EntryRules.TimestampMax / 4
            || !source.TryVarint(out ulong lostActor) || lostActor > CrdtLimits.ActorsMax)
        {
            return null;
        }

        (delta.Timestamp, delta._lostActor) = (timestamp, (int)lostActor);
        if (lostActor != 0 && delta.From[0] != 0)
        {
            (delta.Succeeds, delta._lostActor) = (delta.From[0], 0);
            delta.From.Clear();
        }

        return delta.TryReadAbsent(ref source) && delta.TryReadEntries(ref source) ? delta : null;
    }

    /// <summary>Whether joining would change a state with this vector.</summary>
    internal bool HasChangesFor(VersionVector vector) => !vector.Includes(To) || Replaces(vector);

    /// <summary>Joins the delta into a state that includes <see cref="From"/>. Consumes the delta, and leaves
    /// the store's transaction open.</summary>
    internal void JoinInto(DocumentState state)
    {
        if (Replaces(state.Vector) || state.Vector.Length == 0)
        {
            state.Store = Entries;
            state.Vector.CopyFrom(To);
            return;
        }

        DotStore store = state.Store;
        RemoveAbsent(store, state.Vector);
        store.BeginCopy(Entries);
        foreach (int slot in SlotsByDot(Entries, 0))
        {
            ref readonly DotEntry entry = ref Entries[slot];
            int mine = store.Find(entry.Dot);
            if (!state.Vector.Covers(entry.Dot))
            {
                store.Copy(Entries, slot);
            }
            else if (mine >= 0 && To[0] > state.Vector[0] && store[mine].Weight != entry.Weight)
            {
                // The sender has folded more resets into this entry.
                _ = store.Remove(entry.Dot);
                store.Copy(Entries, slot);
            }
        }

        state.Vector.Join(To);
    }

    /// <summary>Grows the buffer once, for the entries and the checksum.</summary>
    private static bool TryReserve(ByteBuffer target, DotStore store, int root, List<int> sent, Predicate<long>? fits)
    {
        if (fits is null)
        {
            return true;
        }

        (int start, long bytes) = (target.Length, Varint.BytesMax);
        var writer = new StateWriter(store.Objects, root);
        foreach (int slot in sent)
        {
            writer.Write(target, store[slot], store.BytesOf(store[slot]));
            bytes += target.Length - start;
            target.Truncate(start);
        }

        bool hasSpace = fits(2 * (start + bytes));
        _ = target.Take(hasSpace ? (int)bytes : 0);
        target.Truncate(start);
        return hasSpace;
    }

    private static int LostActorOf(DocumentState state, VersionVector client, ulong succeeds)
    {
        int lostActor = succeeds == 0 ? 0 : 1;
        foreach ((int actor, ActorEnd end) in state.Ends)
        {
            lostActor = end.IsFinal && client[actor] > ulong.Max(end.Last, state.Vector[actor]) ? actor : lostActor;
        }

        return lostActor;
    }

    /// <summary>Divides the dots from a journal into removed ones and the entries to send.</summary>
    private static List<int> Compare(
        DotStore store, SortedSet<ulong> changed, ClientVersion since, List<(ulong First, ulong Last)> absent)
    {
        var sent = new List<int>();
        foreach (ulong dot in changed)
        {
            int slot = store.Find(dot);
            AddGap(absent, slot < 0 && since.Vector.Covers(dot), dot - 1, dot);
            if (slot >= 0 && IsSent(store, slot, since, differs: true))
            {
                sent.Add(slot);
            }
        }

        return sent;
    }

    /// <summary>Scans a document. For each range whose hash differs, the gaps between its entries are absent.</summary>
    /// <returns>The entries to send.</returns>
    private static List<int> Compare(
        DotStore store, int root, ClientVersion since, List<(ulong First, ulong Last)> absent)
    {
        List<int> slots = SlotsByDot(store, root);
        ExportJournal.Start(store, root, slots);
        var sent = new List<int>();
        (int start, ulong previous) = (0, 0);
        foreach (HashedRange range in since.Ranges)
        {
            (int end, ulong hash) = (start, 0);
            for (; end < slots.Count && store[slots[end]].Dot <= range.Last; end++)
            {
                hash = since.Vector.Covers(store[slots[end]].Dot)
                    ? unchecked(hash + ClientVersion.HashOf(store, slots[end]))
                    : hash;
            }

            bool differs = hash != range.Hash;
            for (; start < end; start++)
            {
                ref readonly DotEntry entry = ref store[slots[start]];
                AddGap(absent, differs, previous, entry.Dot - 1);
                previous = entry.Dot;
                if (IsSent(store, slots[start], since, differs))
                {
                    sent.Add(slots[start]);
                }
            }

            AddGap(absent, differs, previous, range.Last);
            previous = range.Last;
        }

        return since.Ranges.Count == 0 ? slots : sent;
    }

    private static bool IsSent(DotStore store, int slot, ClientVersion since, bool differs) =>
        !since.Vector.Covers(store[slot].Dot)
        || (differs && ClientChange.IsCounter(store.Objects[store[slot].Object].Kind));

    private static void AddGap(List<(ulong First, ulong Last)> absent, bool isWanted, ulong after, ulong last)
    {
        if (isWanted && last > after)
        {
            absent.Add((after + 1, last));
        }
    }

    private bool Replaces(VersionVector vector) => _lostActor != 0 && vector[_lostActor] > To[_lostActor];

    /// <summary>Removes what the sender has seen and no longer has.</summary>
    private void RemoveAbsent(DotStore store, VersionVector vector)
    {
        if (From.Includes(vector) && _absent.TrueForAll(static range => range.First == range.Last))
        {
            _absent.ForEach(range => _ = To.Covers(range.First) && store.Remove(range.First));
            return;
        }

        int next = 0;
        foreach (int slot in SlotsByDot(store, 0))
        {
            ulong dot = store[slot].Dot;
            while (next < _absent.Count && _absent[next].Last < dot)
            {
                next++;
            }

            bool isAbsent = From.Covers(dot)
                ? next < _absent.Count && _absent[next].First <= dot
                : Entries.Find(dot) < 0;
            _ = isAbsent && To.Covers(dot) && store.Remove(dot);
        }
    }

    private bool TryReadAbsent(scoped ref ByteReader source)
    {
        bool read = source.TryCount(int.MaxValue, 2, out int count);
        ulong previous = 0;
        for (int i = 0; i < count && read; i++)
        {
            read = source.TryVarint(out ulong gap) & source.TryVarint(out ulong more)
                && gap <= ulong.MaxValue - previous && more <= ulong.MaxValue - previous - gap;
            if (read)
            {
                _absent.Add((previous + gap, previous + gap + more));
                previous += gap + more;
            }
        }

        return read;
    }

    private bool TryReadEntries(scoped ref ByteReader source)
    {
        var reader = new StateReader(Entries);
        bool read = source.TryCount(int.MaxValue, 5, out int count);
        for (int i = 0; i < count && read; i++)
        {
            read = reader.TryRead(ref source);
        }

        reader.End();
        return read && SlotsByDot(Entries, 0).TrueForAll(
            slot => To.Covers(Entries[slot].Dot) && EntryContent.TimestampOf(Entries, slot) <= Timestamp);
    }
}
