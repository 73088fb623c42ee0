using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>Orders a view's blocks by hash, then key. Unlike memory order, this is the same on every replica.</summary>
internal sealed class BlockOrder(BlockView view)
{
    private readonly byte[] _left = new byte[BlockArena.BlockBytesMax];
    private readonly byte[] _right = new byte[BlockArena.BlockBytesMax];

    /// <summary>Packs the live blocks into the buffer in order, and yields its length whenever it is full.</summary>
    /// <param name="count">The number of keys. Sorting takes 16 bytes for each.</param>
    /// <param name="buffer">The size of a slab.</param>
    internal IEnumerable<int> Fill(int count, byte[] buffer)
    {
        int end = 0;
        foreach (BlockAddress address in Sort(count, buffer))
        {
            end += Read(address, buffer.AsSpan(end));
            if (buffer.Length - end < BlockArena.BlockBytesMax)
            {
                yield return end;
                end = 0;
            }
        }

        yield return end;
    }

    private BlockAddress[] Sort(int count, byte[] buffer)
    {
        ulong[] hashes = new ulong[count];
        var addresses = new BlockAddress[count];
        int found = 0;
        for (int slab = 0; slab < view.Slabs; slab++)
        {
            for (int at = 0, end = view.Read(slab, buffer), capacity; at < end; at += capacity)
            {
                if (BlockArena.TryRead(buffer.AsSpan(at), out capacity, out ReadOnlySpan<byte> key, out _))
                {
                    hashes[found] = KeyValueHash.Of(key);
                    addresses[found++] = new BlockAddress(slab, at);
                }
            }
        }

        Invariant.Holds(found == count);
        Array.Sort(hashes, addresses);
        for (int start = 0, length; start < count; start += length)
        {
            length = hashes.AsSpan(start).IndexOfAnyExcept(hashes[start]) is > 0 and var run ? run : count - start;
            if (length > 1)
            {
                SortByKey(addresses.AsSpan(start, length));
            }
        }

        return addresses;
    }

    // Clients can choose keys with equal hashes.
    private void SortByKey(Span<BlockAddress> addresses)
    {
        try
        {
            addresses.Sort((left, right) => KeyAt(left, _left).SequenceCompareTo(KeyAt(right, _right)));
        }
        catch (InvalidOperationException error) when (error.InnerException is OperationCanceledException ended)
        {
            throw ended;
        }
    }

    private ReadOnlySpan<byte> KeyAt(BlockAddress address, Span<byte> buffer)
    {
        _ = BlockArena.TryRead(buffer[..Read(address, buffer)], out _, out ReadOnlySpan<byte> key, out _);
        return key;
    }

    private int Read(BlockAddress address, Span<byte> target)
    {
        view.Read(address, target[..sizeof(int)]);
        int capacity = BinaryPrimitives.ReadInt32LittleEndian(target) & int.MaxValue;
        view.Read(address, target[..capacity]);
        return capacity;
    }
}
