using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// Client transactions as submitted, oldest first. If this replica's actor is retired before peers have their events,
/// they are reapplied under a new actor ID.
/// </summary>
/// <remarks>
/// Each is <c>varint last event | varint length | operations</c>. Beyond the budget the oldest are evicted: see
/// <see cref="LostThrough"/>. Eviction does not depend on the chunk layout, so it is deterministic. Allocates nothing
/// in steady state. Not thread-safe.
/// </remarks>
internal sealed class EditLog(long bytesMax)
{
    /// <summary>The chunk size. A longer transaction gets a chunk of its own.</summary>
    private readonly int _chunkBytes = (int)long.Clamp(bytesMax / 64, 256, LogBuffers.PooledBytes);

    private readonly Queue<Chunk> _chunks = new();
    private readonly Stack<Chunk> _spare = new();
    private Chunk? _last;
    private int _captures;

    internal long Bytes { get; private set; }

    internal int Count { get; private set; }

    /// <summary>The last dot of the newest evicted transaction; 0 if none was evicted.</summary>
    internal ulong LostThrough { get; private set; }

    /// <param name="last">The dot of the transaction's last event.</param>
    internal void Append(ulong last, ReadOnlySpan<byte> operations)
    {
        int length = Varint.SizeOf(last) + Varint.SizeOf((ulong)operations.Length) + operations.Length;
        Chunk chunk = ChunkFor(length);
        Span<byte> target = chunk.Bytes.AsSpan(chunk.End, length);
        target = target[Varint.Write(target, last)..];
        target = target[Varint.Write(target, (ulong)operations.Length)..];
        operations.CopyTo(target);
        chunk.End += length;
        Bytes += length;
        Count++;
        while (Bytes > bytesMax && TryPeek(out ulong lost, out _))
        {
            LostThrough = lost;
            Drop();
        }
    }

    /// <summary>Reads the oldest transaction. The span is valid until it is dropped.</summary>
    internal bool TryPeek(out ulong last, out ReadOnlySpan<byte> operations)
    {
        last = 0;
        operations = default;
        if (Count == 0)
        {
            return false;
        }

        Chunk chunk = _chunks.Peek();
        var reader = new ByteReader(chunk.Bytes.AsSpan(chunk.Begin, chunk.End - chunk.Begin));
        bool read = reader.TryVarint(out last) && reader.TryBytes(int.MaxValue, out operations);
        Invariant.Holds(read);
        return true;
    }

    /// <summary>Drops the oldest transaction.</summary>
    internal void Drop()
    {
        bool any = TryPeek(out ulong last, out ReadOnlySpan<byte> operations);
        Invariant.Holds(any);
        int length = Varint.SizeOf(last) + Varint.SizeOf((ulong)operations.Length) + operations.Length;
        Chunk chunk = _chunks.Peek();
        chunk.Begin += length;
        Bytes -= length;
        Count--;
        if (chunk.Begin == chunk.End)
        {
            _ = _chunks.Dequeue();
            _last = chunk == _last ? null : _last;
            Return(chunk);
        }
    }

    /// <summary>
    /// Captures the current transactions without copying. Their bytes stay unchanged, and may be read on another
    /// thread, until <see cref="EndCapture"/>.
    /// </summary>
    internal void Capture(List<ReadOnlyMemory<byte>> target)
    {
        _captures++;
        foreach (Chunk chunk in _chunks)
        {
            target.Add(chunk.Bytes.AsMemory(chunk.Begin, chunk.End - chunk.Begin));
        }
    }

    internal void EndCapture() => _captures--;

    /// <summary>Appends transactions from <see cref="Capture"/>.</summary>
    /// <param name="actor">The actor for records of an older version, which stored only the sequence.</param>
    /// <returns>False if the bytes are malformed.</returns>
    internal bool TryRestore(ReadOnlySpan<byte> captured, int actor)
    {
        var reader = new ByteReader(captured);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out ulong last) || last == 0
                || !reader.TryBytes(int.MaxValue, out ReadOnlySpan<byte> operations))
            {
                return false;
            }

            Append(Named(last, actor), operations);
        }

        return true;
    }

    /// <summary>Restores <see cref="LostThrough"/> from a snapshot.</summary>
    /// <param name="actor">As for <see cref="TryRestore"/>.</param>
    internal void RestoreLost(ulong lostThrough, int actor) =>
        LostThrough = lostThrough == 0 ? 0 : Named(lostThrough, actor);

    private static ulong Named(ulong last, int actor) =>
        last > Dot.SequenceMax ? last : new Dot(actor, last).Value;

    private Chunk ChunkFor(int length)
    {
        if (_last is null || _last.Bytes.Length - _last.End < length)
        {
            _last = length <= _chunkBytes && _spare.TryPop(out Chunk? spare)
                ? spare
                : new Chunk(int.Max(_chunkBytes, length));
            _chunks.Enqueue(_last);
        }

        return _last;
    }

    private void Return(Chunk chunk)
    {
        if (chunk.Bytes.Length == _chunkBytes && _captures == 0 && _spare.Count < 4)
        {
            chunk.Begin = 0;
            chunk.End = 0;
            _spare.Push(chunk);
        }
        else if (_captures == 0)
        {
            LogBuffers.Return(chunk.Bytes);
        }
    }

    private sealed class Chunk(int capacity)
    {
        internal byte[] Bytes { get; } = LogBuffers.Rent(capacity);

        /// <summary>The offset of the oldest transaction.</summary>
        internal int Begin { get; set; }

        /// <summary>The offset for the next transaction.</summary>
        internal int End { get; set; }
    }
}
