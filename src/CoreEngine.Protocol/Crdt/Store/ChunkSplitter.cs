using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Rewrites the consecutive chunks of a <see cref="StateWriter"/>, which refer to the paths and dots of
/// earlier ones, so that each can be read alone.</summary>
internal sealed class ChunkSplitter
{
    private readonly ByteArena _arena = new();
    private readonly List<(int Block, int Length)> _paths = [];
    private readonly Dictionary<ulong, int> _numbers = [];
    private readonly ByteBuffer _target = new();
    private ulong _dot;

    /// <param name="whole">Valid until the next call. Its entries have not been validated.</param>
    internal bool TrySplit(ReadOnlySpan<byte> chunk, out ReadOnlySpan<byte> whole)
    {
        var source = new ByteReader(chunk);
        _numbers.Clear();
        _target.Clear();
        bool read = true;
        while (read && !source.IsAtEnd)
        {
            read = TryCopyEntry(ref source);
        }

        whole = _target.Written;
        return read;
    }

    private bool TryCopyEntry(scoped ref ByteReader source)
    {
        if (!source.TryVarint(out ulong gap))
        {
            return false;
        }

        _dot = unchecked(_dot + (ulong)Varint.UnZigZag(gap));
        _target.Varint(_target.Length == 0 ? Varint.ZigZag(unchecked((long)_dot)) : gap);
        if (!TryCopyObject(ref source) || !source.TryByte(out byte mark)
            || !source.TryBytes(CrdtLimits.ElementBytesMax, out ReadOnlySpan<byte> element)
            || !source.TryBytes(CrdtLimits.StoredValueBytesMax, out ReadOnlySpan<byte> value))
        {
            return false;
        }

        _target.Byte(mark);
        _target.Bytes(element);
        _target.Bytes(value);
        return true;
    }

    private bool TryCopyObject(scoped ref ByteReader source)
    {
        if (!source.TryVarint(out ulong number) || number > (ulong)_paths.Count)
        {
            return false;
        }

        if (number == (ulong)_paths.Count)
        {
            if (!ObjectPath.TryRead(ref source, out ReadOnlySpan<byte> path))
            {
                return false;
            }

            _paths.Add((_arena.Store(path), path.Length));
        }

        bool isNew = _numbers.TryAdd(number, _numbers.Count);
        _target.Varint((ulong)_numbers[number]);
        if (isNew)
        {
            (int block, int length) = _paths[(int)number];
            _target.Raw(_arena.Read(block, length));
        }

        return true;
    }
}
