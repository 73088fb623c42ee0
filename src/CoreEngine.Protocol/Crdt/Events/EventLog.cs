using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The recent encoded events of all actors, kept for peers that lack them.</summary>
/// <remarks>
/// Beyond the budget the oldest chunks are evicted, and a peer that lacks them needs a state transfer. A transaction
/// never spans chunks. Not thread-safe.
/// </remarks>
/// <param name="bytesMax">The budget. The newest chunk of each actor is kept even beyond it.</param>
internal sealed class EventLog(long bytesMax)
{
    /// <summary>The chunk size. A longer transaction gets a chunk of its own.</summary>
    private readonly int _chunkBytes = (int)long.Clamp(bytesMax / 64, 256, LogBuffers.PooledBytes);

    private readonly Stack<Chunk> _spare = new();
    private Queue<Chunk>?[] _actors = [];
    private Chunk?[] _lasts = [];
    private ulong _chunkCount;
    private int _captures;

    internal long Bytes { get; private set; }

    /// <summary>The oldest retained sequence of an actor; 0 if none is retained.</summary>
    internal ulong OldestOf(int actor) =>
        actor < _actors.Length && _actors[actor] is { Count: > 0 } chunks ? chunks.Peek().First : 0;

    /// <summary>Appends an actor's events. If they do not follow its retained events, those are dropped.</summary>
    /// <param name="events">Whole transactions of length-prefixed events.</param>
    /// <param name="timestamp">The highest timestamp in them; 0 if there is none.</param>
    internal void Append(int actor, ulong first, int count, ReadOnlySpan<byte> events, ulong timestamp)
    {
        Queue<Chunk> chunks = Of(actor);
        Chunk? last = null;
        if (chunks.Count > 0)
        {
            last = _lasts[actor]!;
            if (last.First + (ulong)last.Count != first)
            {
                Forget(actor);
                last = null;
            }
        }

        if (last is null || last.Length + events.Length > last.Bytes.Length)
        {
            last = Rent(events.Length);
            last.First = first;
            chunks.Enqueue(last);
            last.Number = _chunkCount++;
            _lasts[actor] = last;
        }

        events.CopyTo(last.Bytes.AsSpan(last.Length));
        last.Length += events.Length;
        last.Count += count;
        last.Timestamp = ulong.Max(last.Timestamp, timestamp);
        Bytes += events.Length;
        Shrink();
    }

    /// <summary>Copies an actor's events from a sequence on: as many whole transactions as fit, at least one.</summary>
    /// <param name="first">Must be retained and start a transaction.</param>
    /// <param name="timestamp">An upper bound on their timestamps.</param>
    /// <returns>The number of events copied.</returns>
    internal int Read(int actor, ulong first, int lengthMax, ByteBuffer target, out ulong timestamp)
    {
        timestamp = 0;
        Invariant.Holds(OldestOf(actor) != 0);
        Invariant.Holds(first >= OldestOf(actor));
        int start = target.Length;
        int count = 0;
        foreach (Chunk chunk in _actors[actor]!)
        {
            if (first >= chunk.First + (ulong)chunk.Count)
            {
                continue;
            }

            var reader = new ByteReader(chunk.Events.Span);
            Skip(ref reader, first + (ulong)count - chunk.First);
            timestamp = ulong.Max(timestamp, chunk.Timestamp);
            while (!reader.IsAtEnd)
            {
                ReadOnlySpan<byte> rest = reader.Rest;
                int begin = reader.Position;
                int events = SkipTransaction(ref reader);
                int length = reader.Position - begin;
                if (count > 0 && target.Length - start + length > lengthMax)
                {
                    return count;
                }

                target.Raw(rest[..length]);
                count += events;
            }
        }

        return count;
    }

    /// <summary>
    /// Captures the current events without copying. Their bytes stay unchanged, and may be read on another thread,
    /// until <see cref="EndCapture"/>.
    /// </summary>
    internal void Capture(List<KeptEvents> target)
    {
        _captures++;
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            if (_actors[actor] is { } chunks)
            {
                foreach (Chunk chunk in chunks)
                {
                    target.Add(new KeptEvents(actor, chunk.First, chunk.Count, chunk.Timestamp, chunk.Events));
                }
            }
        }
    }

    internal void EndCapture() => _captures--;

    /// <summary>Drops the chunks that a stable vector covers, except each actor's newest.</summary>
    internal void DropThrough(VersionVector known)
    {
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            while (_actors[actor] is { Count: > 1 } chunks
                && chunks.Peek() is { } oldest && oldest.First + (ulong)oldest.Count - 1 <= known[actor])
            {
                Drop(chunks);
            }
        }
    }

    /// <summary>Drops every event that a stable vector covers, also from chunks that hold later ones.</summary>
    internal void DropExactly(VersionVector known)
    {
        DropThrough(known);
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            if (_actors[actor] is not { Count: > 0 } chunks || chunks.Peek().First > known[actor])
            {
                continue;
            }

            Chunk oldest = chunks.Peek();
            ulong covered = known[actor] - oldest.First + 1;
            if (covered >= (ulong)oldest.Count)
            {
                Drop(chunks);
                continue;
            }

            // The bytes stay where they are, because a capture may be reading them.
            var reader = new ByteReader(oldest.Events.Span);
            Skip(ref reader, covered);
            oldest.Begin += reader.Position;
            oldest.First += covered;
            oldest.Count -= (int)covered;
        }
    }

    /// <summary>Drops all events of an actor.</summary>
    internal void Forget(int actor)
    {
        while (actor < _actors.Length && _actors[actor] is { Count: > 0 } chunks)
        {
            Drop(chunks);
        }
    }

    private static void Skip(scoped ref ByteReader reader, ulong count)
    {
        for (ulong i = 0; i < count; i++)
        {
            bool read = reader.TryBytes(CrdtLimits.EventBytesMax, out _);
            Invariant.Holds(read);
        }
    }

    private static int SkipTransaction(scoped ref ByteReader reader)
    {
        int events = 0;
        bool continues = true;
        while (continues)
        {
            bool read = reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes);
            Invariant.Holds(read);
            continues = !bytes.IsEmpty && ((EventFlags)bytes[0] & EventFlags.Continues) != 0;
            events++;
        }

        return events;
    }

    /// <summary>Evicts the oldest chunks until the budget is met, but never an actor's newest.</summary>
    private void Shrink()
    {
        while (Bytes > bytesMax)
        {
            Queue<Chunk>? oldest = null;
            foreach (Queue<Chunk>? chunks in _actors)
            {
                if (chunks is { Count: > 1 } && (oldest is null || chunks.Peek().Number < oldest.Peek().Number))
                {
                    oldest = chunks;
                }
            }

            if (oldest is null)
            {
                return;
            }

            Drop(oldest);
        }
    }

    private Queue<Chunk> Of(int actor)
    {
        if (actor >= _actors.Length)
        {
            int length = int.Max(actor + 1, 2 * _actors.Length);
            Array.Resize(ref _actors, length);
            Array.Resize(ref _lasts, length);
        }

        return _actors[actor] ??= new Queue<Chunk>();
    }

    private Chunk Rent(int length)
    {
        if (length <= _chunkBytes && _spare.TryPop(out Chunk? spare))
        {
            return spare;
        }

        return new Chunk(int.Max(_chunkBytes, length));
    }

    private void Drop(Queue<Chunk> chunks)
    {
        Chunk dropped = chunks.Dequeue();
        Bytes -= dropped.Length;
        dropped.Begin = 0;
        dropped.Length = 0;
        dropped.Count = 0;
        dropped.Timestamp = 0;
        if (dropped.Bytes.Length == _chunkBytes && _captures == 0 && _spare.Count < 16)
        {
            _spare.Push(dropped);
        }
        else if (_captures == 0)
        {
            LogBuffers.Return(dropped.Bytes);
        }
    }

    private sealed class Chunk(int capacity)
    {
        internal byte[] Bytes { get; } = LogBuffers.Rent(capacity);

        /// <summary>The creation order among all chunks of the log.</summary>
        internal ulong Number { get; set; }

        internal ulong First { get; set; }

        internal int Count { get; set; }

        /// <summary>The offset of event <see cref="First"/>.</summary>
        internal int Begin { get; set; }

        internal int Length { get; set; }

        internal ReadOnlyMemory<byte> Events => Bytes.AsMemory(Begin..Length);

        /// <summary>The highest timestamp in the chunk.</summary>
        internal ulong Timestamp { get; set; }
    }
}

/// <summary>One chunk of an <see cref="EventLog"/>: length-prefixed events and their highest timestamp.</summary>
internal readonly record struct KeptEvents(
    int Actor, ulong First, int Count, ulong Timestamp, ReadOnlyMemory<byte> Events);
