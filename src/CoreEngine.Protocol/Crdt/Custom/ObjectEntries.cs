using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>Entries of an object in the order of their dots: the same on every replica.</summary>
public readonly ref struct ObjectEntries
{
    private readonly DotStore _store;
    private readonly ReadOnlySpan<ulong> _dots;

    private ObjectEntries(DotStore store, ReadOnlySpan<ulong> dots)
    {
        _store = store;
        _dots = dots;
    }

    /// <summary>The number of entries.</summary>
    public int Count => _dots.Length;

    /// <summary>The entry at an index. A removed entry reads as empty.</summary>
    /// <param name="index">From 0 to below <see cref="Count"/>.</param>
    public ObjectEntry this[int index]
    {
        get
        {
            ulong dot = _dots[index];
            int slot = _store.Find(dot);
            return slot < 0 ? default : new ObjectEntry(new Dot(dot), _store.ElementOf(slot), _store.ValueOf(slot));
        }
    }

    /// <summary>Enumerates the entries.</summary>
    public ObjectEntryEnumerator GetEnumerator() => new(this);

    /// <summary>All entries of an object; none when the row is -1.</summary>
    internal static ObjectEntries Of(DotStore store, int row, DotBuffer buffer)
    {
        int start = buffer.Count;
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            buffer.Add(store[slot].Dot);
        }

        return new ObjectEntries(store, buffer.SortFrom(start));
    }

    /// <summary>The entries of one element.</summary>
    internal static ObjectEntries Of(DotStore store, int row, ReadOnlySpan<byte> element, DotBuffer buffer)
    {
        int start = buffer.Count;
        for (int slot = store.First(row, element); slot >= 0; slot = store.Next(slot))
        {
            buffer.Add(store[slot].Dot);
        }

        return new ObjectEntries(store, buffer.SortFrom(start));
    }
}

/// <summary>Enumerates entries, skipping those that have been removed.</summary>
public ref struct ObjectEntryEnumerator
{
    private readonly ObjectEntries _entries;
    private int _at;

    internal ObjectEntryEnumerator(ObjectEntries entries)
    {
        _entries = entries;
        _at = -1;
    }

    /// <summary>The current entry.</summary>
    public readonly ObjectEntry Current => _entries[_at];

    /// <summary>Advances to the next entry.</summary>
    public bool MoveNext()
    {
        do
        {
            _at++;
        }
        while (_at < _entries.Count && !_entries[_at].Dot.IsValid);

        return _at < _entries.Count;
    }
}

/// <summary>Dots collected for the current operation. Spans already returned stay valid as it grows.</summary>
internal sealed class DotBuffer
{
    private ulong[] _dots = new ulong[64];

    internal int Count { get; private set; }

    internal void Clear() => Count = 0;

    internal void Add(ulong dot)
    {
        if (Count == _dots.Length)
        {
            // Spans already returned keep reading the old array.
            Array.Resize(ref _dots, 2 * _dots.Length);
        }

        _dots[Count++] = dot;
    }

    internal ReadOnlySpan<ulong> SortFrom(int start)
    {
        Span<ulong> dots = _dots.AsSpan(start, Count - start);
        dots.Sort();
        return dots;
    }
}
