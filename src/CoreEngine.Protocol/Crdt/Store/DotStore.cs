using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// A document's entries, indexed by dot, by object and element, and by object. This is the dot store of delta-state
/// CRDTs, with paths for nesting.
/// </summary>
/// <remarks>
/// One thread changes it. Nothing is allocated in steady state. Removed entries stay readable while a
/// <see cref="StateView"/> needs them. Changes can be rolled back until <see cref="Commit"/>.
/// </remarks>
internal sealed partial class DotStore
{
    /// <summary>The size of a <see cref="DotEntry"/>.</summary>
    private const int EntryBytes = 64;

    /// <summary>The entries by slot. A slot is live, free, or removed and kept for rollback or a view.</summary>
    private DotEntry[] _entries = new DotEntry[16];

    /// <summary>
    /// The first slot of each hash chain of live entries, or -1. As long as <see cref="_entries"/>, a power of two.
    /// </summary>
    private int[] _buckets = new int[16];

    /// <summary>The live entries by actor and dot; null for an actor that never had one.</summary>
    private DotColumn?[] _columns = [];

    /// <summary>One more than the highest actor that has a column.</summary>
    private int _columnCount;

    /// <summary>The bytes of elements and values stored inline in slots that are not free.</summary>
    private long _inlineBytes;

    /// <summary>The number of slots ever used. Never decreases.</summary>
    private int _used;

    /// <summary>The head of the list of free slots below <see cref="_used"/>; -1 if it is empty.</summary>
    private int _free = -1;

    internal DotStore()
    {
        Arena = new ByteArena();
        Objects = new ObjectTable(Arena);
        _buckets.AsSpan().Fill(-1);
    }

    /// <summary>Holds object names, and the elements and values that are not inline.</summary>
    internal ByteArena Arena { get; }

    /// <summary>The objects that entries belong to.</summary>
    internal ObjectTable Objects { get; }

    /// <summary>The indexes of the lists and trees that are in use, by row.</summary>
    internal Dictionary<int, SequenceIndex>? Sequences { get; set; }

    /// <summary>The journals of the documents that were exported to clients, by row.</summary>
    internal Dictionary<int, ExportJournal>? Journals { get; set; }

    /// <summary>The number of live entries.</summary>
    internal int Count { get; private set; }

    /// <summary>The most entries and objects that it has held at once, which bounds the cost of any scan.</summary>
    internal long PeakSize => (long)_used + Objects.RowsUsed;

    /// <summary>Bytes of all names, and of live and kept entries' elements and values.</summary>
    internal long BytesInUse => Arena.BytesInUse + _inlineBytes + FileBytes;

    /// <summary>Estimates for any thread: the table's size, which doubles when it is full, and its use.</summary>
    internal (long Bytes, double Load) Table =>
        ((long)_entries.Length * (EntryBytes + sizeof(int)), (double)Count / _entries.Length);

    /// <summary>Bytes of memory held, including unused capacity.</summary>
    internal long BytesReserved
    {
        get
        {
            long bytes = ((long)_entries.Length * (EntryBytes + sizeof(int))) + Arena.BytesReserved;
            foreach (DotColumn? column in _columns)
            {
                bytes += column?.BytesReserved ?? 0;
            }

            return bytes;
        }
    }

    /// <summary>The wrapping sum of the live entries' hashes. Different states almost surely differ in it.</summary>
    internal UInt128 Digest { get; private set; }

    /// <summary>The columns by actor; some are null.</summary>
    internal ReadOnlySpan<DotColumn?> Columns => _columns.AsSpan(0, _columnCount);

    /// <summary>The live entries, ascending by dot. The store must not change meanwhile.</summary>
    internal IEnumerator<(ulong Dot, int Slot)> Rows => DotColumn.RowsOf(_columns);

    internal ref readonly DotEntry this[int slot] => ref _entries[slot];

    /// <summary>The slot of the live entry with a dot; -1 if there is none.</summary>
    internal int Find(ulong dot)
    {
        int actor = (int)(dot >> Dot.SequenceBits);
        return actor < _columns.Length && _columns[actor] is { } column ? column.Find(dot) : -1;
    }

    /// <summary>The first live entry of an element; -1 when there is none.</summary>
    internal int First(int row, ReadOnlySpan<byte> element)
    {
        uint hash = HashOf(row, element);
        return Match(_buckets[hash & (uint)(_buckets.Length - 1)], row, hash, element);
    }

    /// <summary>The next live entry of the same element; -1 when there is none.</summary>
    internal int Next(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        return Match(entry.Next, entry.Object, entry.Hash, ElementOf(slot));
    }

    /// <summary>The first live entry of an object, or -1. Continue with <see cref="DotEntry.NextInObject"/>.</summary>
    internal int FirstOf(int row) => Objects[row].FirstEntry;

    /// <summary>Adds an entry, whose dot must be absent, to an object and returns its slot.</summary>
    internal int Add(ulong dot, int row, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value, byte mark = 0)
    {
        int slot = TakeSlot();
        Fill(slot, dot, row, element, value, mark);
        _changes.Add(slot);
        return slot;
    }

    /// <summary>Removes the entry of a dot.</summary>
    /// <returns>False when there is none.</returns>
    internal bool Remove(ulong dot)
    {
        int slot = Find(dot);
        if (slot < 0)
        {
            return false;
        }

        Unlink(slot);
        _changes.Add(~slot);
        return true;
    }

    /// <summary>
    /// Rewrites an entry's value and mark but keeps its dot, as folding at a closed cut does on every replica. Cannot
    /// be rolled back.
    /// </summary>
    internal void Replace(int slot, ReadOnlySpan<byte> value, byte mark)
    {
        Invariant.Holds(_changes.Count == 0);
        DotEntry old = _entries[slot];
        Invariant.Holds(old.Dot != 0);
        Unlink(slot);

        // Use a slot beyond those that open views scan, or a view would see the dot twice.
        int fresh = _views.Count > 0 ? TakeNewSlot() : TakeSlot();
        Fill(fresh, old.Dot, old.Object, ElementOf(slot), value, mark);
        Retire(slot);
    }

    private static uint HashOf(ulong path, ReadOnlySpan<byte> element) =>
        unchecked((uint)StateHash.Of(element, path));

    private uint HashOf(int row, ReadOnlySpan<byte> element) => HashOf(Objects[row].Path, element);

    private int Match(int slot, int row, uint hash, ReadOnlySpan<byte> element)
    {
        while (slot >= 0)
        {
            ref DotEntry entry = ref _entries[slot];
            if (entry.Hash == hash && entry.Object == row && ElementOf(slot).SequenceEqual(element))
            {
                return slot;
            }

            slot = entry.Next;
        }

        return -1;
    }

    private int TakeSlot()
    {
        int slot = _free;
        if (slot >= 0)
        {
            _free = _entries[slot].Next;
            return slot;
        }

        return TakeNewSlot();
    }

    private int TakeNewSlot()
    {
        if (_used == _entries.Length)
        {
            Array.Resize(ref _entries, 2 * _entries.Length);
            Rehash();
        }

        return _used++;
    }

    private void Fill(
        int slot, ulong dot, int row, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value, byte mark)
    {
        ref DotEntry entry = ref _entries[slot];
        entry.ElementLength = (ushort)element.Length;
        entry.ValueLength = value.Length;
        entry.Object = row;
        entry.Hash = HashOf(row, element);
        entry.Mark = mark;
        entry.Removed = 0;
        entry.Dot = dot;
        StoreBytes(ref entry, element, value);
        Enter(slot);
    }

    private void Enter(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        Objects.Hold(entry.Object);
        Link(slot);
        if (entry.Mark != 0 && TypeRules.IsFolded(Objects[entry.Object].Kind))
        {
            RecordMark(entry.Dot);
        }
    }

    private void FreeSlot(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        FreeBytes(entry);
        int row = entry.Object;
        entry.Dot = 0;
        entry.Next = _free;
        _free = slot;
        Objects.Release(row);
    }

    /// <summary>Makes an entry live: adds it to its bucket, its object, its actor's column and the digest.</summary>
    private void Link(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        ref int bucket = ref _buckets[entry.Hash & (uint)(_buckets.Length - 1)];
        ref ObjectRow row = ref Objects[entry.Object];
        row.Visible -= VisibleAt(slot);
        entry.Next = bucket;
        bucket = slot;
        row.Visible += VisibleAt(slot);
        IndexOf(slot)?.Add(slot);
        entry.PreviousInObject = -1;
        entry.NextInObject = row.FirstEntry;
        if (row.FirstEntry >= 0)
        {
            _entries[row.FirstEntry].PreviousInObject = slot;
        }

        row.FirstEntry = slot;
        row.Entries++;
        row.ElementSum = unchecked(row.ElementSum + entry.Hash);
        Objects.Weigh(entry.Object, entry.Mark == 0 ? 1 : 0);
        ColumnOf((int)(entry.Dot >> Dot.SequenceBits)).Add(entry.Dot, slot);
        Digest = unchecked(Digest + entry.Weight);
        Count++;
        ExportJournal.OnChanged(this, slot, 1);
        if (Sequences is not null)
        {
            SequenceIndex.OnChanged(this, slot);
        }
    }

    private void Unlink(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        ref int link = ref _buckets[entry.Hash & (uint)(_buckets.Length - 1)];
        while (link != slot)
        {
            link = ref _entries[link].Next;
        }

        ref ObjectRow row = ref Objects[entry.Object];
        row.Visible -= VisibleAt(slot);
        link = entry.Next;
        row.Visible += VisibleAt(slot);
        IndexOf(slot)?.Remove(slot);
        if (entry.PreviousInObject < 0)
        {
            row.FirstEntry = entry.NextInObject;
        }
        else
        {
            _entries[entry.PreviousInObject].NextInObject = entry.NextInObject;
        }

        if (entry.NextInObject >= 0)
        {
            _entries[entry.NextInObject].PreviousInObject = entry.PreviousInObject;
        }

        row.Entries--;
        row.ElementSum = unchecked(row.ElementSum - entry.Hash);
        Objects.Weigh(entry.Object, entry.Mark == 0 ? -1 : 0);
        int removed = _columns[(int)(entry.Dot >> Dot.SequenceBits)]!.Remove(entry.Dot);
        Invariant.Holds(removed == slot);
        Digest = unchecked(Digest - entry.Weight);
        Count--;
        ExportJournal.OnChanged(this, slot, -1);
        if (Sequences is not null)
        {
            SequenceIndex.OnChanged(this, slot);
        }
    }

    /// <summary>1 if an entry's element is counted and is visible, judging by the entries that are linked.</summary>
    private int VisibleAt(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        if (!ObjectItems.IsCounted(Objects[entry.Object].Kind))
        {
            return 0;
        }

        ReadOnlySpan<byte> element = ElementOf(slot);
        int first = Match(_buckets[entry.Hash & (uint)(_buckets.Length - 1)], entry.Object, entry.Hash, element);
        bool isVisible = first >= 0
            && (Next(first) < 0 ? _entries[first].Mark == 0 : ObjectItems.Contains(this, entry.Object, element));
        return isVisible ? 1 : 0;
    }

    /// <summary>The index that lists an entry. That of a map lists its children, not its tombstones.</summary>
    private SortedIds? IndexOf(int slot) =>
        Objects.IndexOf(_entries[slot].Object) is { } index
        && !ObjectPath.HoldsObjects(Objects[_entries[slot].Object].Kind)
            ? index
            : null;

    private DotColumn ColumnOf(int actor)
    {
        if (actor >= _columns.Length)
        {
            Array.Resize(ref _columns, int.Max(actor + 1, 2 * _columns.Length));
        }

        _columnCount = int.Max(_columnCount, actor + 1);
        return _columns[actor] ??= new DotColumn();
    }

    private void Rehash()
    {
        _buckets = new int[_entries.Length];
        _buckets.AsSpan().Fill(-1);
        foreach (DotColumn? column in _columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    ref int bucket = ref _buckets[_entries[slot].Hash & (uint)(_buckets.Length - 1)];
                    _entries[slot].Next = bucket;
                    bucket = slot;
                }
            }
        }
    }
}
