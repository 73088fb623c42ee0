using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>One table's part of a <see cref="RowTransaction"/>.</summary>
internal abstract class TableWork
{
    /// <summary>Null between transactions.</summary>
    internal RowTree? Tree { get; set; }

    internal TablePlace Place { get; set; }

    /// <inheritdoc cref="RowTransaction.WriteTables"/>
    internal abstract void Write(ByteBuffer changes);

    /// <returns>How many rows the transaction has touched.</returns>
    internal abstract int End(bool rollsBack);
}

/// <remarks>Additions and removals go into the tree at once, so that counts and ranges need no second source. Each
/// touched row keeps its former bytes, which give both its change and its rollback.</remarks>
internal sealed class TableWork<TKey, TRow>(TableCodec<TKey, TRow> codec, RowTransaction transaction) : TableWork
{
    private readonly KeyWriter _key = new(codec.IgnoresCase);
    private readonly TouchedRows<TRow> _touched = new();

    /// <summary>The rows from before the transaction, if it has cleared the table.</summary>
    private RowTree? _cleared;

    internal RowReads? Reads => transaction.Reads;

    /// <summary>A cheap part of what <see cref="RowTransaction.Open"/> checks.</summary>
    internal bool IsCurrent(RowTree tree) => Tree == tree && RowTransaction.Current == transaction;

    internal bool Contains(TKey key)
    {
        codec.WriteKey(_key, key);
        return Tree!.Find(_key.Order.Written).Exists;
    }

    internal bool TryGet(TKey key, [MaybeNullWhen(false)] out TRow row)
    {
        codec.WriteKey(_key, key);
        int at = _touched.Find(_key.Order.Written);
        RowPlace place = at < 0 ? Tree!.Find(_key.Order.Written) : default;
        bool exists = at < 0 ? place.Exists : _touched[at].Exists;
        row = !exists ? default : at < 0 ? Load(place, _key.Order.Length) : _touched[at].Row;
        return exists;
    }

    /// <returns>False if the key exists and must not be replaced.</returns>
    internal bool TrySet(TKey key, TRow row, bool replaces)
    {
        RequireCommand();
        WriteStorableKey(key);
        int at = _touched.Find(_key.Order.Written);
        RowPlace place = at < 0 ? Tree!.Find(_key.Order.Written) : default;
        if (!replaces && (at < 0 ? place.Exists : _touched[at].Exists))
        {
            return false;
        }

        ref TouchedRow<TRow> touched = ref _touched[at < 0 ? _touched.Add(_key.Order.Written, place) : at];

        // Assigning a row of another release rewrites it, which drops what a migration has removed.
        (touched.Row, touched.MayDiffer, touched.Unchanged) = (row, true, touched.OldValue);
        if (!touched.Exists)
        {
            int start = _touched.Bytes.Length;
            _key.WriteStored(_touched.Bytes);
            touched.Key = new(start, _touched.Bytes.Length - start);
            Tree!.Put(_touched[touched.Key], []);
        }

        return true;
    }

    internal bool Remove(TKey key)
    {
        RequireCommand();
        codec.WriteKey(_key, key);
        int at = _touched.Find(_key.Order.Written);
        at = at < 0 && Tree!.Find(_key.Order.Written) is { Exists: true } place
            ? _touched.Add(_key.Order.Written, place)
            : at;
        if (at < 0 || !_touched[at].Exists)
        {
            return false;
        }

        Tree!.Remove(_touched[_touched[at].Key]);
        (_touched[at].Key, _touched[at].Row, _touched[at].MayDiffer) = (default, default!, true);
        return true;
    }

    internal void Clear()
    {
        RequireCommand();
        if (_cleared is null)
        {
            Undo();
            _cleared = Tree!.Fork();
        }

        _touched.Clear();
        Tree!.Reset();
    }

    /// <summary>The order of a key, as the bound of a range.</summary>
    /// <param name="isAbove">Gives the lowest bound above all the key's spellings.</param>
    internal byte[] BoundOf(TKey key, bool isAbove)
    {
        codec.WriteKey(_key, key);
        ReadOnlySpan<byte> order = _key.Order.Written;
        ReadOnlySpan<byte> raised = order.TrimEnd(byte.MaxValue);
        return !isAbove ? order.ToArray()
            : raised.IsEmpty ? [.. order, .. new byte[] { byte.MaxValue }]
            : [.. raised[..^1], (byte)(raised[^1] + 1)];
    }

    internal KeyValuePair<TKey, TRow> Read(RowPlace place, bool needsRow, out int orderBytes)
    {
        TKey key = codec.ReadKey(place.Key, out orderBytes);
        return new(key, !needsRow ? default!
            : _touched.Find(place.Key[..orderBytes]) is >= 0 and var at ? _touched[at].Row
            : Load(place, orderBytes));
    }

    /// <summary>Returns a leaf's rows if queries share them. It decodes them all once scans have decoded twice as
    /// many, which bounds the waste on a leaf that changes often.</summary>
    /// <param name="mayAdd">False if it may only find them.</param>
    internal KeyValuePair<TKey, TRow>[]? Share(RowPage leaf, bool mayAdd)
    {
        if (!transaction.IsQuery || !codec.CanShare)
        {
            return null;
        }

        if (leaf.Decoded?.Rows is { } kept)
        {
            return (KeyValuePair<TKey, TRow>[])kept;
        }

        if (!mayAdd || leaf.HasLargeRow || !Tree!.IsFrozen(leaf))
        {
            return null;
        }

        int scanned = leaf.Scanned + 1;
        leaf.Scanned = scanned > 2 * leaf.Count ? default : (byte)scanned;
        if (scanned <= 2 * leaf.Count || codec.ReadLeaf(leaf, Place) is not { } rows)
        {
            return null;
        }

        leaf.Decoded = new(rows);
        return rows;
    }

    internal override void Write(ByteBuffer changes)
    {
        if (_cleared is { Count: > 0 })
        {
            RowChanges.Begin(changes, Place.Tree, RowChange.Clear, []);
        }

        for (int at = 0; at < _touched.Count; at++)
        {
            if (_touched[at].MayDiffer)
            {
                Write(ref _touched[at], changes);
            }
        }
    }

    internal override int End(bool rollsBack)
    {
        if (rollsBack && _cleared is not null)
        {
            Tree!.Reset(_cleared);
        }
        else if (rollsBack)
        {
            Undo();
        }

        int size = int.Max(_touched.Capacity, _touched.Bytes.Length / RowTransaction.KeptRowsMax);
        _touched.Clear();
        (Tree, _cleared) = (null, null);
        return size;
    }

    private void WriteStorableKey(TKey key)
    {
        codec.WriteKey(_key, key);
        if (_key.HasHalfPair || _key.Order.Length + _key.Spelling.Length > KeyWriter.BytesMax)
        {
            string fault = _key.HasHalfPair
                ? "has half of a surrogate pair. Cut text between whole characters."
                : $"exceeds {KeyWriter.BytesMax} bytes. Use its hash.";
            throw new ArgumentException($"A key of the table '{codec.Name}' {fault}", nameof(key));
        }
    }

    private void RequireCommand()
    {
        if (transaction.IsQuery)
        {
            throw new InvalidOperationException($"A query cannot change the table '{codec.Name}'. Use a command.");
        }
    }

    /// <summary>A mutable row is kept, so that the transaction sees its own changes to it.</summary>
    private TRow Load(RowPlace place, int orderBytes)
    {
        TRow row = ReadStored(place, out bool isOwnShape);
        if (!codec.IsImmutable)
        {
            ref TouchedRow<TRow> touched =
                ref _touched[_touched.Add(place.Key[..orderBytes], transaction.IsQuery ? default : place)];
            (touched.Row, touched.MayDiffer) = (row, true);
            touched.Key = transaction.IsQuery ? touched.Order : touched.Key;
            touched.Unchanged = isOwnShape || transaction.IsQuery ? touched.Unchanged : Rewrite(row);
        }

        return row;
    }

    private TRow ReadStored(RowPlace place, out bool isOwnShape)
    {
        try
        {
            return codec.ReadRow(place.Value, Place, out isOwnShape);
        }
        catch (System.IO.InvalidDataException error)
        {
            transaction.Unreadable = error;
            throw;
        }
    }

    /// <summary>Merely reading a row of another release must not rewrite it, or that release might not read it.
    /// </summary>
    private ByteRange Rewrite(TRow row)
    {
        codec.WriteRow(transaction.Json, row, Place.Shape, transaction.Seen);
        transaction.Seen.Clear();
        return _touched.Keep(transaction.Json.WrittenSpan);
    }

    private void Write(ref TouchedRow<TRow> touched, ByteBuffer changes)
    {
        ReadOnlySpan<byte> key = _touched[touched.Key];
        bool isSameKey = touched.Key == touched.OldKey || key.SequenceEqual(_touched[touched.OldKey]);
        if (!isSameKey && touched.OldKey.Length > 0)
        {
            RowChanges.Begin(changes, Place.Tree, RowChange.Remove, _touched[touched.OldKey]);
        }

        if (!touched.Exists)
        {
            return;
        }

        codec.WriteRow(transaction.Json, touched.Row, Place.Shape, transaction.Seen);
        ReadOnlySpan<byte> value = transaction.Json.WrittenSpan;
        if (touched.Key == touched.OldKey && value.SequenceEqual(_touched[touched.Unchanged]))
        {
            return;
        }

        codec.RequireReadable(value, Place);
        foreach (RowReader reader in transaction.Readers)
        {
            reader.RequireRow(codec.Ordinal, key, value);
        }

        if ((long)changes.Length + value.Length > ResultWriter.ChangeBytesMax)
        {
            throw new UnserializableException(
                $"One command changes more than {ResultWriter.ChangeBytesMax >> 20} MiB. Split it into several.");
        }

        RowChanges.Put(changes, Place.Tree, key, isSameKey ? _touched[touched.OldValue] : [], value);
        touched.IsWritten = true;
        Tree!.Put(key, value);
    }

    private void Undo()
    {
        for (int at = 0; at < _touched.Count; at++)
        {
            ref TouchedRow<TRow> touched = ref _touched[at];
            if (touched.Key != touched.OldKey && touched.Exists)
            {
                Tree!.Remove(_touched[touched.Key]);
            }

            if ((touched.Key != touched.OldKey || touched.IsWritten) && touched.OldKey.Length > 0)
            {
                Tree!.Put(_touched[touched.OldKey], _touched[touched.OldValue]);
            }
        }
    }
}
