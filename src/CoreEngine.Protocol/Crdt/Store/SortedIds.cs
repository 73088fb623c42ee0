using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>IDs sorted by the bytes of their keys, and then by ID. Not thread-safe.</summary>
/// <remarks>They are kept in blocks, so an insertion or removal moves at most one block's IDs.</remarks>
internal sealed class SortedIds
{
    private const int BlockIdsMax = 512;
    private const int PrefixBytes = 7;

    /// <summary>Keys that are equal beyond this length are compared whole, which bounds the recursion.</summary>
    private const int RadixBytesMax = 16 * PrefixBytes;

    private readonly Func<int, ReadOnlySpan<byte>> _keyOf;

    /// <summary>No block is empty.</summary>
    private readonly List<List<int>> _blocks = [];

    /// <param name="ids">The initial IDs, which are sorted in place.</param>
    /// <param name="keyOf">An ID's key must not change while the ID is here.</param>
    internal SortedIds(Span<int> ids, Func<int, ReadOnlySpan<byte>> keyOf)
    {
        _keyOf = keyOf;
        Sort(ids, new ulong[ids.Length], 0);
        for (int at = 0; at < ids.Length; at += BlockIdsMax / 2)
        {
            _blocks.Add([.. ids.Slice(at, int.Min(BlockIdsMax / 2, ids.Length - at))]);
        }
    }

    internal ReadOnlySpan<byte> KeyOf(int id) => _keyOf(id);

    internal void Add(int id)
    {
        if (_blocks.Count == 0)
        {
            _blocks.Add([id]);
            return;
        }

        (int index, int at) = Seek(_keyOf(id), id);
        List<int> block = _blocks[index];
        block.Insert(at, id);
        if (block.Count == BlockIdsMax)
        {
            _blocks.Insert(index + 1, block[(BlockIdsMax / 2)..]);
            block.RemoveRange(BlockIdsMax / 2, BlockIdsMax / 2);
        }
    }

    internal void Remove(int id)
    {
        (int index, int at) = Seek(_keyOf(id), id);
        Invariant.Holds(_blocks[index][at] == id);
        _blocks[index].RemoveAt(at);
        if (_blocks[index].Count == 0)
        {
            _blocks.RemoveAt(index);
        }
    }

    /// <summary>The first IDs that pass a filter and whose keys are greater than a key, which may be null.</summary>
    internal List<int> After(byte[]? key, int limit = int.MaxValue, Predicate<int>? filter = null)
    {
        var ids = new List<int>();
        (int index, int at) = key is null || _blocks.Count == 0 ? (0, 0) : Seek(key, int.MaxValue);
        for (; index < _blocks.Count && ids.Count < limit; (index, at) = (index + 1, 0))
        {
            for (; at < _blocks[index].Count && ids.Count < limit; at++)
            {
                if (filter?.Invoke(_blocks[index][at]) != false)
                {
                    ids.Add(_blocks[index][at]);
                }
            }
        }

        return ids;
    }

    /// <summary>The position of the first ID that is not less, or the end of the last block.</summary>
    private (int Block, int At) Seek(ReadOnlySpan<byte> key, int id)
    {
        int index = 0;
        for (int end = _blocks.Count - 1; index < end;)
        {
            int middle = (index + end) / 2;
            (index, end) = Compare(_blocks[middle][^1], key, id) < 0 ? (middle + 1, end) : (index, middle);
        }

        List<int> block = _blocks[index];
        int at = 0;
        for (int end = block.Count; at < end;)
        {
            int middle = (at + end) / 2;
            (at, end) = Compare(block[middle], key, id) < 0 ? (middle + 1, end) : (at, middle);
        }

        return (index, at);
    }

    private int Compare(int left, ReadOnlySpan<byte> rightKey, int right) =>
        _keyOf(left).SequenceCompareTo(rightKey) is var order and not 0 ? order : left.CompareTo(right);

    /// <summary>Sorts by seven bytes at a time, so that most comparisons touch no key.</summary>
    /// <param name="offset">The length of the prefix that all these keys share.</param>
    private void Sort(Span<int> ids, Span<ulong> prefixes, int offset)
    {
        for (int i = 0; i < ids.Length; i++)
        {
            prefixes[i] = PrefixOf(_keyOf(ids[i])[offset..]);
        }

        prefixes.Sort(ids);
        for (int start = 0, end; start < ids.Length; start = end)
        {
            int different = prefixes[start..].IndexOfAnyExcept(prefixes[start]);
            end = different < 0 ? ids.Length : start + different;
            if (end - start == 1)
            {
                continue;
            }

            if ((prefixes[start] & byte.MaxValue) > PrefixBytes && offset < RadixBytesMax)
            {
                Sort(ids[start..end], prefixes[start..end], offset + PrefixBytes);
            }
            else
            {
                ids[start..end].Sort((left, right) => Compare(left, _keyOf(right), right));
            }
        }
    }

    /// <summary>Seven bytes padded with zeros, then the length, which is 8 if more bytes follow.</summary>
    private static ulong PrefixOf(ReadOnlySpan<byte> rest)
    {
        Span<byte> prefix = stackalloc byte[sizeof(ulong)];
        rest[..int.Min(rest.Length, PrefixBytes)].CopyTo(prefix);
        prefix[PrefixBytes] = (byte)int.Min(rest.Length, PrefixBytes + 1);
        return BinaryPrimitives.ReadUInt64BigEndian(prefix);
    }
}
