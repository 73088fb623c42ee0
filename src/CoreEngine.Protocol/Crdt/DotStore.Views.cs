using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Changes that can be taken back, and removed entries that somebody still reads.</summary>
internal sealed partial class DotStore
{
    /// <summary>What was changed since <see cref="Keep"/>: places of added entries, and the complements of places of
    /// removed ones.</summary>
    private readonly List<int> _changes = [];

    /// <summary>Removed entries that views need, the oldest removal first.</summary>
    private readonly Queue<int> _retired = new();
    private readonly List<StateView> _views = [];
    private uint _epoch = 1;

    /// <summary>Entries that are removed and kept for views.</summary>
    internal int RetiredCount => _retired.Count;

    /// <summary>Views that are open.</summary>
    internal int ViewCount => _views.Count;

    /// <summary>Entries added and removed since <see cref="Keep"/>: an added one's place, a removed one's complement.
    /// The removed ones can still be read.</summary>
    internal IReadOnlyList<int> Changes => _changes;

    /// <summary>The changes so far stay.</summary>
    internal void Keep()
    {
        foreach (int change in _changes)
        {
            if (change < 0)
            {
                Retire(~change);
            }
        }

        _changes.Clear();
    }

    /// <summary>The changes since <see cref="Keep"/> never were.</summary>
    internal void TakeBack()
    {
        for (int i = _changes.Count - 1; i >= 0; i--)
        {
            int change = _changes[i];
            if (change < 0)
            {
                Link(~change);
            }
            else
            {
                Unlink(change);
                FreeSlot(change);
            }
        }

        _changes.Clear();
    }

    /// <summary>Opens a view of the state as it is now. It costs nothing but the entries removed while it is open.
    /// </summary>
    /// <param name="vector">What the state reflects; copied.</param>
    internal StateView Open(VersionVector vector)
    {
        Invariant.Holds(_changes.Count == 0);
        _epoch++;
        var view = new StateView(this, _epoch, new VersionVector(vector), _entries, _used);
        _views.Add(view);
        return view;
    }

    /// <summary>Nobody reads the view any more. This takes constant time and changes no entry or object.</summary>
    internal void Close(StateView view)
    {
        bool removed = _views.Remove(view);
        Invariant.Holds(removed);
    }

    /// <summary>Frees the removed entries that no open view needs.</summary>
    internal void FreeRetired()
    {
        uint oldest = uint.MaxValue;
        foreach (StateView open in _views)
        {
            oldest = uint.Min(oldest, open.Epoch);
        }

        while (_retired.TryPeek(out int slot) && _entries[slot].Removed < oldest)
        {
            _ = _retired.Dequeue();
            FreeSlot(slot);
        }
    }

    /// <summary>Calls for folding: the dots of entries with a mark, some of them gone by now.</summary>
    internal List<ulong> Marked { get; } = [];

    private void NoteMark(ulong dot)
    {
        if (Marked.Count == Marked.Capacity && Marked.Count >= 64)
        {
            Marked.RemoveAll(marked => Find(marked) < 0);
        }

        Marked.Add(dot);
    }

    private void Retire(int slot)
    {
        if (_views.Count == 0)
        {
            FreeSlot(slot);
            return;
        }

        _entries[slot].Removed = _epoch;
        _retired.Enqueue(slot);
    }
}

/// <summary>
/// A state as it was at one moment, while the store goes on: entries do not change, and those removed since are kept.
/// </summary>
/// <remarks>
/// Reading may run on another thread than the one that changes the store. A place that is free at the opening may be
/// filled meanwhile: its dot is then not covered by <see cref="Vector"/>. Close it by <see cref="DotStore.Close"/> on
/// the store's thread.
/// </remarks>
internal sealed class StateView
{
    private readonly DotStore _store;
    private readonly DotEntry[] _entries;

    internal StateView(DotStore store, uint epoch, VersionVector vector, DotEntry[] entries, int slotCount)
    {
        _store = store;
        _entries = entries;
        Epoch = epoch;
        Vector = vector;
        SlotCount = slotCount;
    }

    /// <summary>Rises with every view of the store.</summary>
    internal uint Epoch { get; }

    /// <summary>What the view reflects.</summary>
    internal VersionVector Vector { get; }

    /// <summary>Places to go through.</summary>
    internal int SlotCount { get; }

    /// <summary>An entry, if the place holds one of this view.</summary>
    internal bool TryRead(int slot, out DotEntry entry)
    {
        entry = _entries[slot];
        return entry.Dot != 0 && Vector.Covers(entry.Dot) && (entry.Removed == 0 || entry.Removed >= Epoch);
    }

    /// <summary>Element and value of an entry of this view; those of a short one stand in it.</summary>
    internal ReadOnlySpan<byte> BytesOf(in DotEntry entry) => DotEntry.Read(entry, _store.Arena);
}
