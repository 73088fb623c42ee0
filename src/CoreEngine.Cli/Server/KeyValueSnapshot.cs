using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Server;

/// <summary>The store at one index: <c>u64 index | u64 digest</c>, then <c>u32 key length | u32 value length | key |
/// value</c> per key, then <c>u32 key length | i32 -2 | key | i64 deadline | i64 log time</c> per expiring key, then
/// <c>u32 length | i32 -3 | bytes</c> per chunk of the lock table, then eight bytes of ones.</summary>
/// <remarks>Little endian. Without expiring keys and locks, 0.1.0 can read it.</remarks>
/// <param name="sortedKeys">The number of keys, to sort them. Null keeps this replica's memory order.</param>
internal sealed class KeyValueSnapshot(BlockView view, ulong index, ulong digest, int? sortedKeys = null)
    : ISnapshot, IDisposable
{
    private const int HeadBytes = 16;
    private const int LengthsBytes = 8;
    private const int FlushBytes = 128 * 1024;
    private const int DeadlineMark = -2;
    private const int LocksMark = -3;

    /// <summary>Takes a key with its value, or with its deadline and the log time.</summary>
    internal delegate void Visitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeadline);

    internal IEnumerable<Deadline> Deadlines { get; init; } = [];

    internal long NowMs { get; init; }

    /// <summary>The lock table's snapshot, or empty if it was never used.</summary>
    internal ReadOnlyMemory<byte> Locks { get; init; }

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        byte[] slab = new byte[BlockArena.SlabBytes];
        WriteWords(writer, index, digest);
        IEnumerable<int> fills = sortedKeys is { } count
            ? new BlockOrder(view).Fill(count, slab)
            : Enumerable.Range(0, view.Slabs).Select(i => view.Read(i, slab));
        foreach (int end in fills)
        {
            for (int at = 0; at < end;)
            {
                at = WritePart(writer, slab, at, end);
                FlushResult flushed = await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
                if (flushed.IsCompleted)
                {
                    return;
                }
            }
        }

        int unflushed = 0;
        foreach (Deadline deadline in Deadlines)
        {
            WriteLengths(writer, deadline.Key.Length, DeadlineMark);
            writer.Write(deadline.Key);
            WriteWords(writer, (ulong)deadline.Ms, (ulong)NowMs);
            unflushed += LengthsBytes + deadline.Key.Length + HeadBytes;
            if (unflushed >= FlushBytes)
            {
                unflushed = 0;
                _ = await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        for (int at = 0; at < Locks.Length; at += KeyValueCommand.KeyBytesMax)
        {
            int length = int.Min(Locks.Length - at, KeyValueCommand.KeyBytesMax);
            WriteLengths(writer, length, LocksMark);
            _ = await writer.WriteAsync(Locks.Slice(at, length), cancellationToken).ConfigureAwait(false);
        }

        writer.Write((ReadOnlySpan<byte>)[255, 255, 255, 255, 255, 255, 255, 255]);
        _ = await writer.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Fills an empty store.</summary>
    /// <returns>The index of the snapshot.</returns>
    /// <exception cref="InvalidDataException">The bytes are invalid, or do not fit.</exception>
    internal static async ValueTask<ulong> ReadAsync(
        KeyValueStore store, LockTable locks, PipeReader reader, CancellationToken cancellationToken)
    {
        store.Clear();
        locks.Clear();
        var lockBytes = new ArrayBufferWriter<byte>();
        Visitor restore = (key, value, isDeadline) => Restore(store, key, value, isDeadline);
        (ulong index, ulong digest) =
            await ScanAsync(reader, restore, lockBytes, null, cancellationToken).ConfigureAwait(false);
        store.Restored(digest);
        if (lockBytes.WrittenCount > 0)
        {
            locks.Restore(lockBytes.WrittenSpan);
        }

        return index;
    }

    /// <summary>Shows every key to a visitor, copies the lock table to <paramref name="locks"/> unless that is null,
    /// and calls <paramref name="flush"/> between reads.</summary>
    /// <exception cref="InvalidDataException">The bytes are malformed.</exception>
    internal static async ValueTask<(ulong Index, ulong Digest)> ScanAsync(
        PipeReader reader,
        Visitor visitor,
        IBufferWriter<byte>? locks,
        Func<ValueTask>? flush,
        CancellationToken cancellationToken)
    {
        (ulong Index, ulong Digest)? head = null;
        while (true)
        {
            System.IO.Pipelines.ReadResult read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> rest = read.Buffer;
            bool isOver = Take(visitor, locks, ref rest, ref head);
            reader.AdvanceTo(rest.Start, isOver ? rest.Start : read.Buffer.End);
            if (isOver && head is { } found)
            {
                return found;
            }

            if (read.IsCompleted)
            {
                throw new InvalidDataException("the store's snapshot is truncated");
            }

            if (flush is not null)
            {
                await flush().ConfigureAwait(false);
            }
        }
    }

    public void Dispose() => view.End();

    /// <summary>Writes the live blocks of a slab until there are enough bytes for a flush.</summary>
    private static int WritePart(PipeWriter writer, byte[] slab, int from, int end)
    {
        int at = from;
        while (at < end && at - from < FlushBytes)
        {
            bool isLive = BlockArena.TryRead(
                slab.AsSpan(at), out int capacity, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value);
            at += capacity;
            if (isLive)
            {
                WriteLengths(writer, key.Length, value.Length);
                writer.Write(key);
                writer.Write(value);
            }
        }

        return at;
    }

    /// <summary>Consumes complete records. Returns true at the end marker.</summary>
    private static bool Take(
        Visitor visitor, IBufferWriter<byte>? locks, ref ReadOnlySequence<byte> rest, ref (ulong, ulong)? head)
    {
        Span<byte> words = stackalloc byte[HeadBytes];
        if (head is null)
        {
            if (rest.Length < HeadBytes)
            {
                return false;
            }

            rest.Slice(0, HeadBytes).CopyTo(words);
            head = (
                BinaryPrimitives.ReadUInt64LittleEndian(words),
                BinaryPrimitives.ReadUInt64LittleEndian(words[8..]));
            rest = rest.Slice(HeadBytes);
        }

        while (rest.Length >= LengthsBytes)
        {
            rest.Slice(0, LengthsBytes).CopyTo(words);
            int keyLength = BinaryPrimitives.ReadInt32LittleEndian(words);
            int valueLength = BinaryPrimitives.ReadInt32LittleEndian(words[4..]);
            if (keyLength == -1 && valueLength == -1)
            {
                rest = rest.Slice(LengthsBytes);
                return true;
            }

            int mark = valueLength;
            valueLength = ValueLengthOf(keyLength, mark);
            if (rest.Length < LengthsBytes + keyLength + valueLength)
            {
                return false;
            }

            ReadOnlySequence<byte> value = rest.Slice(LengthsBytes + keyLength, valueLength);
            if (mark == LocksMark)
            {
                locks?.Write(rest.Slice(LengthsBytes, keyLength).ToArray());
            }
            else
            {
                Visit(visitor, rest.Slice(LengthsBytes, keyLength), value, mark == DeadlineMark);
            }

            rest = rest.Slice(LengthsBytes + keyLength + valueLength);
        }

        return false;
    }

    private static int ValueLengthOf(int keyLength, int lengthOrMark)
    {
        int length = lengthOrMark switch { DeadlineMark => HeadBytes, LocksMark => 0, _ => lengthOrMark };
        return keyLength is < 0 or > KeyValueCommand.KeyBytesMax || length is < 0 or > KeyValueCommand.ValueBytesMax
            ? throw new InvalidDataException("the store's snapshot contains an invalid key or value length")
            : length;
    }

    private static void Visit(
        Visitor visitor, in ReadOnlySequence<byte> key, in ReadOnlySequence<byte> value, bool isDeadline)
    {
        byte[]? rented = null;
        ReadOnlySpan<byte> keyBytes = key.FirstSpan;
        ReadOnlySpan<byte> valueBytes = value.FirstSpan;
        if (!key.IsSingleSegment || !value.IsSingleSegment)
        {
            int length = (int)(key.Length + value.Length);
            rented = ArrayPool<byte>.Shared.Rent(length);
            key.CopyTo(rented);
            value.CopyTo(rented.AsSpan((int)key.Length));
            keyBytes = rented.AsSpan(0, (int)key.Length);
            valueBytes = rented.AsSpan((int)key.Length, (int)value.Length);
        }

        visitor(keyBytes, valueBytes, isDeadline);
        if (rented is not null)
        {
            ArrayPool<byte>.Shared.Return(rented);
        }
    }

    private static void Restore(KeyValueStore store, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeadline)
    {
        store.NowMs = isDeadline ? BinaryPrimitives.ReadInt64LittleEndian(value[8..]) : store.NowMs;
        bool isRestored = isDeadline
            ? store.TrySetDeadline(key, BinaryPrimitives.ReadInt64LittleEndian(value))
            : store.TryRestore(key, value);
        if (!isRestored)
        {
            throw new InvalidDataException("a key of the snapshot does not fit into this replica's store");
        }
    }

    private static void WriteLengths(PipeWriter writer, int key, int value)
    {
        Span<byte> lengths = writer.GetSpan(LengthsBytes);
        BinaryPrimitives.WriteInt32LittleEndian(lengths, key);
        BinaryPrimitives.WriteInt32LittleEndian(lengths[4..], value);
        writer.Advance(LengthsBytes);
    }

    private static void WriteWords(PipeWriter writer, ulong first, ulong second)
    {
        Span<byte> head = writer.GetSpan(HeadBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(head, first);
        BinaryPrimitives.WriteUInt64LittleEndian(head[8..], second);
        writer.Advance(HeadBytes);
    }
}
