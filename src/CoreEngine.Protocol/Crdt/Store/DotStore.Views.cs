using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Rollback of uncommitted changes, and point-in-time views.</summary>
internal sealed partial class DotStore
{
    /// <summary>
    /// The undo log since <see cref="Commit"/>: an added entry's slot, or a removed one's complement.
    /// </summary>
    private readonly List<int> _changes = [];

    /// <summary>The slots of removed entries that are kept for views, oldest removal first.</summary>
    private readonly Queue<int> _retired = new();

    /// <summary>
    /// The open views. While there is one, no entry is updated in place and removed entries are kept.
    /// </summary>
    private readonly List<StateView> _views = [];

    /// <summary>The epoch of the newest view; 1 before the first, so that 0 can mean a live entry.</summary>
    private uint _epoch = 1;

    /// <summary>Entries that are removed and kept for views.</summary>
    internal int RetiredCount => _retired.Count;

    internal int ViewCount => _views.Count;

    /// <summary>The undo log, <see cref="_changes"/>. The removed entries in it can still be read.</summary>
    internal IReadOnlyList<int> Changes => _changes;

    /// <summary>Makes the changes so far final.</summary>
    internal void Commit()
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

    /// <summary>Undoes the changes since <see cref="Commit"/>.</summary>
    internal void RollBack()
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

    /// <summary>Opens a view of the current state. Its only cost is keeping the entries removed meanwhile.</summary>
    /// <param name="vector">The events that the state reflects; copied.</param>
    internal StateView Open(VersionVector vector)
    {
        Invariant.Holds(_changes.Count == 0);
        _epoch++;
        var view = new StateView(this, _epoch, new VersionVector(vector), _entries, _used);
        _views.Add(view);
        return view;
    }

    /// <summary>Closes a view that is no longer read. Takes constant time and changes no entry or object.</summary>
    internal void Close(StateView view)
    {
        bool removed = _views.Remove(view);
        Invariant.Holds(removed);
        if (_isAbandoned)
        {
            Abandon();
        }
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

    /// <summary>The dots of the tombstones to fold at a closed cut. May include dots that were removed since.</summary>
    internal List<ulong> Marked { get; } = [];

    private void RecordMark(ulong dot)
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

/// <summary>A point-in-time view of a store that keeps changing.</summary>
/// <remarks>
/// It may be read on another thread. A slot that was free at the opening may be filled meanwhile, but
/// <see cref="Vector"/> does not cover that dot. Call <see cref="DotStore.Close"/> on the store's thread.
/// </remarks>
internal sealed class StateView(DotStore store, uint epoch, VersionVector vector, DotEntry[] entries, int slotCount)
{
    private readonly DotStore _store = store;
    private readonly DotEntry[] _entries = entries;
    private readonly ByteBuffer? _loaded = store.FileBytes > 0 ? new() : null;

    /// <summary>Rises with every view of the store.</summary>
    internal uint Epoch { get; } = epoch;

    /// <summary>The events that the view reflects.</summary>
    internal VersionVector Vector { get; } = vector;

    /// <summary>The number of slots to scan.</summary>
    internal int SlotCount { get; } = slotCount;

    /// <summary>Reads a slot, and returns whether its entry belongs to this view.</summary>
    internal bool TryRead(int slot, out DotEntry entry)
    {
        entry = _entries[slot];
        return entry.Dot != 0 && Vector.Covers(entry.Dot) && (entry.Removed == 0 || entry.Removed >= Epoch);
    }

    /// <summary>The element and the value, valid until the next call and while the entry is.</summary>
    internal ReadOnlySpan<byte> BytesOf(in DotEntry entry) => _store.BytesOf(entry, _loaded);
}
