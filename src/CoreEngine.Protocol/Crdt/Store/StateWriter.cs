using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// Writes entries for snapshots and transfers. An object's path is written once, with its first entry.
/// </summary>
/// <remarks>
/// <c>varint dot, zig-zag delta from the previous | varint object | [path, if the object is new] | u8 mark | element |
/// value</c>. Equal states written in dot order give equal bytes.
/// </remarks>
/// <param name="root">The row below which paths start.</param>
internal sealed class StateWriter(ObjectTable objects, int root = 0)
{
    private readonly Dictionary<int, int> _numbers = [];
    private ObjectTable _objects = objects;
    private int _paths;
    private ulong _last;

    /// <summary>Starts a chunk that can be read without the earlier ones.</summary>
    internal void Begin()
    {
        _numbers.Clear();
        _paths = 0;
        _last = 0;
    }

    /// <summary>The following entries are from another store.</summary>
    internal void ContinueWith(ObjectTable next)
    {
        _numbers.Clear();
        _objects = next;
    }

    /// <param name="bytes">The element followed by the value.</param>
    internal void Write(ByteBuffer target, in DotEntry entry, ReadOnlySpan<byte> bytes)
    {
        target.Varint(Varint.ZigZag(unchecked((long)(entry.Dot - _last))));
        _last = entry.Dot;
        if (_numbers.TryGetValue(entry.Object, out int number))
        {
            target.Varint((ulong)number);
        }
        else
        {
            target.Varint((ulong)_paths);
            _numbers.Add(entry.Object, _paths++);
            _objects.WritePath(entry.Object, target, root);
        }

        target.Byte(entry.Mark);
        target.Bytes(bytes[..entry.ElementLength]);
        target.Bytes(bytes[entry.ElementLength..]);
    }

    /// <summary>Writes all live entries of a store in the order of their dots.</summary>
    internal static void WriteAll(DotStore store, ByteBuffer target)
    {
        var writer = new StateWriter(store.Objects);
        foreach (DotColumn? column in store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    ref readonly DotEntry entry = ref store[slot];
                    writer.Write(target, entry, store.BytesOf(entry));
                }
            }
        }
    }
}

/// <summary>Reads what a <see cref="StateWriter"/> wrote into a store.</summary>
/// <param name="isReplacing">Whether an existing entry with the same dot is overwritten rather than an error.</param>
internal sealed class StateReader(DotStore store, bool isReplacing = false)
{
    private int[] _rows = new int[16];
    private int _objects;
    private ulong _last;

    /// <summary>Reads a whole chunk, whose entries replace those with the same dots. False if it is malformed.
    /// </summary>
    internal static bool TryReadAll(ReadOnlySpan<byte> chunk, DotStore store)
    {
        var source = new ByteReader(chunk);
        var entries = new StateReader(store, isReplacing: true);
        bool read = true;
        while (read && !source.IsAtEnd)
        {
            read = entries.TryRead(ref source);
        }

        entries.End();
        return read;
    }

    /// <returns>False if the entry is malformed; the store keeps the earlier entries.</returns>
    internal bool TryRead(scoped ref ByteReader source)
    {
        if (!source.TryVarint(out ulong gap) || !source.TryVarint(out ulong number) || number > (ulong)_objects)
        {
            return false;
        }

        if (number == (ulong)_objects && !TryOpen(ref source))
        {
            return false;
        }

        _last = unchecked(_last + (ulong)Varint.UnZigZag(gap));
        if ((_last & Dot.SequenceMax) == 0 || (store.Find(_last) >= 0 && !isReplacing)
            || !source.TryByte(out byte mark)
            || !source.TryBytes(CrdtLimits.ElementBytesMax, out ReadOnlySpan<byte> element)
            || !source.TryBytes(CrdtLimits.StoredValueBytesMax, out ReadOnlySpan<byte> value)
            || !EntryRules.IsValid(
                store.Objects[_rows[(int)number]].Kind,
                (int)(_last >> Dot.SequenceBits),
                mark,
                element,
                value,
                EntryRules.TimestampMax))
        {
            return false;
        }

        _ = isReplacing && store.Remove(_last);
        _ = store.Add(_last, _rows[(int)number], element, value, mark);
        return true;
    }

    /// <summary>Finishes reading: releases the references to object rows and commits the entries.</summary>
    internal void End()
    {
        for (int i = 0; i < _objects; i++)
        {
            store.Objects.Release(_rows[i]);
        }

        _objects = 0;
        store.Commit();
    }

    private bool TryOpen(scoped ref ByteReader source)
    {
        if (!ObjectPath.TryRead(ref source, out ReadOnlySpan<byte> path))
        {
            return false;
        }

        if (_objects == _rows.Length)
        {
            Array.Resize(ref _rows, 2 * _rows.Length);
        }

        int row = store.Objects.Open(path);
        store.Objects.Hold(row);
        _rows[_objects++] = row;
        return true;
    }
}
