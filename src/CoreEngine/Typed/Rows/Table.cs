using System;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using CoreEngine.Typed.Codecs;
using CoreEngine.Typed.Rows;

namespace CoreEngine;

/// <summary>The rows of a replicated class, in the order of their keys. A command or query costs what it touches.
/// </summary>
/// <remarks>Declare it as a read-only field of the class, with an initializer. Each command and query gets its own
/// copies of mutable rows, and a command's changes to them are stored if it returns. Use the table only on the thread
/// of that command or query. Rows may be added and removed during an enumeration.</remarks>
/// <typeparam name="TKey">A string, integer, decimal, Guid, time or enum, or a tuple or record of these.</typeparam>
/// <typeparam name="TRow">Any type that a replicated class can store.</typeparam>
public sealed class Table<TKey, TRow> : IDictionary<TKey, TRow>, IReadOnlyDictionary<TKey, TRow>
    where TKey : notnull
{
    private readonly bool _ignoresCase;
    private TableCodec<TKey, TRow>? _codec;

    /// <summary>What the initializer has added, until the class's generated code has run.</summary>
    private List<(TKey Key, TRow Row, bool Replaces)>? _initial;

    /// <summary>Creates a table whose strings are compared ordinally.</summary>
    public Table()
    {
    }

    /// <summary>Creates a table whose keys may ignore case, also in the strings of a tuple or record.</summary>
    /// <param name="comparer"><see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.
    /// </param>
    /// <exception cref="ArgumentException">It is another comparer, whose order could differ between machines.
    /// </exception>
    public Table(StringComparer comparer)
    {
        if (!StringComparer.IsWellKnownOrdinalComparer(comparer, out _ignoresCase))
        {
            throw new ArgumentException("Use StringComparer.Ordinal or OrdinalIgnoreCase.", nameof(comparer));
        }
    }

    /// <summary>The number of rows. It reads none of them.</summary>
    public int Count
    {
        get
        {
            TableWork<TKey, TRow> work = Work;
            work.Reads?.AddCount(Codec.Ordinal);
            return work.Tree!.Count;
        }
    }

    /// <summary>The keys in ascending order. It reads no rows.</summary>
    public IEnumerable<TKey> Keys => Scan([], null, needsRows: false).Select(static it => it.Key);

    /// <summary>The rows in ascending order of their keys.</summary>
    public IEnumerable<TRow> Values
    {
        get
        {
            var scan = new TableScan<TKey, TRow>(this, new([], null), needsRows: true);
            while (scan.TryNext(out KeyValuePair<TKey, TRow> pair))
            {
                yield return pair.Value;
            }
        }
    }

    ICollection<TKey> IDictionary<TKey, TRow>.Keys => Keys.ToList().AsReadOnly();

    ICollection<TRow> IDictionary<TKey, TRow>.Values => Values.ToList().AsReadOnly();

    bool ICollection<KeyValuePair<TKey, TRow>>.IsReadOnly => false;

    internal TableCodec<TKey, TRow> Codec => _codec!;

    internal TableWork<TKey, TRow> Work
    {
        get
        {
            RowSchema schema = _codec?.Schema ?? throw new InvalidOperationException(
                "A Table must be a read-only field of a [Replicated] class, and be created in its initializer.");
            RowTransaction? transaction = RowTransaction.Current;
            transaction = transaction?.Schema == schema ? transaction : schema.Direct ?? schema.Restored;
            return (TableWork<TKey, TRow>?)transaction?.Open(_codec) ?? throw new InvalidOperationException(
                $"The table '{_codec.Name}' can be used only in a command or a query of its group, on that call's "
                + "thread. Copy the rows to a list before other threads use them.");
        }
    }

    /// <summary>Gets a row, or adds or replaces it.</summary>
    /// <exception cref="KeyNotFoundException">There is no such row to get.</exception>
    public TRow this[TKey key]
    {
        get => TryGetValue(key, out TRow? row)
            ? row
            : throw new KeyNotFoundException($"The table '{_codec!.Name}' has no row with the key '{key}'.");
        set => TrySet(key, value, replaces: true);
    }

    /// <summary>Whether a row has this key. It does not read the row.</summary>
    public bool ContainsKey(TKey key) => WorkOn(key, readsRow: false).Contains(key);

    /// <summary>Gets a row, if there is one.</summary>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TRow value) =>
        WorkOn(key, readsRow: true).TryGet(key, out value);

    /// <summary>Adds a row.</summary>
    /// <exception cref="ArgumentException">The key exists.</exception>
    public void Add(TKey key, TRow value)
    {
        if (!TrySet(key, value, replaces: false))
        {
            throw new ArgumentException($"The table '{_codec!.Name}' already has the key '{key}'.", nameof(key));
        }
    }

    /// <summary>Adds a row, unless its key exists.</summary>
    public bool TryAdd(TKey key, TRow value) => Work.TrySet(key, value, replaces: false);

    /// <summary>Removes a row, if there is one. It does not read the row.</summary>
    public bool Remove(TKey key) => Work.Remove(key);

    /// <summary>Removes all rows, at the cost of one.</summary>
    public void Clear() => Work.Clear();

    /// <summary>The rows from this key on, ascending.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> From(TKey key) => Scan(Work.BoundOf(key, isAbove: false), null);

    /// <summary>The rows after this key, ascending.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> After(TKey key) => Scan(Work.BoundOf(key, isAbove: true), null);

    /// <summary>The rows from one key up to another, ascending. Both are included.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> Between(TKey first, TKey last) =>
        Scan(Work.BoundOf(first, isAbove: false), Work.BoundOf(last, isAbove: true));

    /// <summary>The rows before this key, descending.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> Before(TKey key) => Scan(null, Work.BoundOf(key, isAbove: false));

    /// <summary>The rows from this key back, descending.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> AtOrBefore(TKey key) => Scan(null, Work.BoundOf(key, isAbove: true));

    /// <summary>All rows, descending.</summary>
    public IEnumerable<KeyValuePair<TKey, TRow>> Reverse() => Scan(null, null);

    /// <summary>Enumerates all rows, ascending.</summary>
    public IEnumerator<KeyValuePair<TKey, TRow>> GetEnumerator() => Scan([], null).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    void ICollection<KeyValuePair<TKey, TRow>>.Add(KeyValuePair<TKey, TRow> item) => Add(item.Key, item.Value);

    bool ICollection<KeyValuePair<TKey, TRow>>.Contains(KeyValuePair<TKey, TRow> item) => Has(item);

    bool ICollection<KeyValuePair<TKey, TRow>>.Remove(KeyValuePair<TKey, TRow> item) => Has(item) && Remove(item.Key);

    void ICollection<KeyValuePair<TKey, TRow>>.CopyTo(KeyValuePair<TKey, TRow>[] array, int arrayIndex) =>
        Scan([], null).ToList().CopyTo(array, arrayIndex);

    internal void Bind(RowSchema schema, string name, Codec<TKey> keys, Codec<TRow> rows)
    {
        _codec = _codec is null ? new(schema, name, _ignoresCase, keys, rows) : throw new InvalidOperationException(
            $"The table '{name}' belongs to another field or instance. Create it with new() in its initializer.");
        schema.Tables.Add(_codec);
        foreach ((TKey key, TRow row, bool replaces) in _initial ?? [])
        {
            (replaces ? (key, row) => this[key] = row : (Action<TKey, TRow>)Add)(key, row);
        }

        _initial = null;
    }

    private TableWork<TKey, TRow> WorkOn(TKey key, bool readsRow)
    {
        TableWork<TKey, TRow> work = Work;
        work.Reads?.Ranges.Add(
            new(Codec.Ordinal, work.BoundOf(key, isAbove: false), work.BoundOf(key, isAbove: true), readsRow));
        return work;
    }

    private bool Has(KeyValuePair<TKey, TRow> item) =>
        TryGetValue(item.Key, out TRow? row) && EqualityComparer<TRow>.Default.Equals(row, item.Value);

    private bool TrySet(TKey key, TRow row, bool replaces)
    {
        if (_codec is null)
        {
            (_initial ??= []).Add((key, row, replaces));
            return true;
        }

        return Work.TrySet(key, row, replaces);
    }

    /// <param name="from">The lowest stored key of an ascending scan; null for a descending one.</param>
    /// <param name="below">All stored keys are lower. Null for no bound.</param>
    private IEnumerable<KeyValuePair<TKey, TRow>> Scan(byte[]? from, byte[]? below, bool needsRows = true)
    {
        var scan = new TableScan<TKey, TRow>(this, new(from, below), needsRows);
        while (scan.TryNext(out KeyValuePair<TKey, TRow> pair))
        {
            yield return pair;
        }
    }
}
