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

    /// <summary>Writes what a client lacks of a state. This visits every entry of the document once.</summary>
    /// <param name="root">The document's row; -1 if it is empty.</param>
    /// <param name="succeeds">See <see cref="Succeeds"/>.</param>
    internal static void Write(
        ByteBuffer target, DocumentState state, int root, ClientVersion since, ulong timestamp, ulong succeeds = 0)
    {
        int lostActor = succeeds == 0 ? 0 : 1;
        foreach ((int actor, ActorEnd end) in state.Ends)
        {
            lostActor = end.IsFinal && since.Vector[actor] > ulong.Max(end.Last, state.Vector[actor])
                ? actor
                : lostActor;
        }

        if (lostActor == 0 && since.Vector.Includes(state.Vector))
        {
            WriteEmpty(target, state.Vector);
            return;
        }

        since = lostActor == 0 ? since : new ClientVersion();
        (succeeds == 0 ? since.Vector : new VersionVector { [0] = succeeds }).Write(target);
        state.Vector.Write(target);
        target.Varint(timestamp);
        target.Varint((ulong)lostActor);
        DotStore store = state.Store;
        List<int> sent = WriteAbsent(target, store, SlotsByDot(store, root), since);
        target.Varint((ulong)sent.Count);
        var writer = new StateWriter(store.Objects, root);
        foreach (int slot in sent)
        {
            writer.Write(target, store[slot], DotEntry.Read(store[slot], store.Arena));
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

    /// <summary>Joins the delta into a state that includes <see cref="From"/>. Consumes the delta.</summary>
    internal void JoinInto(DocumentState state)
    {
        if (Replaces(state.Vector) || state.Vector.Length == 0)
        {
            state.Store = Entries;
            state.Vector.CopyFrom(To);
            return;
        }

        DotStore store = state.Store;
        RemoveAbsent(store);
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

        store.Commit();
        state.Vector.Join(To);
    }

    /// <summary>For each range whose hash differs, writes the gaps between the entries in it.</summary>
    /// <returns>The entries to send.</returns>
    private static List<int> WriteAbsent(ByteBuffer target, DotStore store, List<int> slots, ClientVersion since)
    {
        var absent = new List<(ulong First, ulong Last)>();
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
                if (!since.Vector.Covers(entry.Dot)
                    || (differs && ClientChange.IsCounter(store.Objects[entry.Object].Kind)))
                {
                    sent.Add(slots[start]);
                }
            }

            AddGap(absent, differs, previous, range.Last);
            previous = range.Last;
        }

        target.Varint((ulong)absent.Count);
        previous = 0;
        foreach ((ulong first, ulong last) in absent)
        {
            target.Varint(first - previous);
            target.Varint(last - first);
            previous = last;
        }

        return since.Ranges.Count == 0 ? slots : sent;
    }

    private static void AddGap(List<(ulong First, ulong Last)> absent, bool isWanted, ulong after, ulong last)
    {
        if (isWanted && last > after)
        {
            absent.Add((after + 1, last));
        }
    }

    private bool Replaces(VersionVector vector) => _lostActor != 0 && vector[_lostActor] > To[_lostActor];

    /// <summary>Removes what the sender has seen and no longer has.</summary>
    private void RemoveAbsent(DotStore store)
    {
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
