using System;
using System.Numerics;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>
/// Carries a group's proposals from the callers' threads to the shard, in a chain of growing rings. A group that
/// proposes little holds little memory, and a quiescent one holds none.
/// </summary>
/// <remarks>
/// Any thread may enqueue and read <see cref="Bytes"/>; the rest is for the shard's thread. In steady state there is
/// one ring, and nothing locks.
/// </remarks>
internal sealed class ProposalQueue(int capacity, RingMemory memory)
{
    private const int FirstBytes = ProposalRing.BytesMin;

    /// <summary>Smaller rings grow faster, because a ring's end splits a batch in two.</summary>
    private const int SmallBytes = 64 * 1024;
    private const int RingObjectBytes = 320;

    private readonly Lock _gate = new();

    /// <summary>The ring that callers write to; null while the queue holds no memory.</summary>
    private ProposalRing? _writing;

    /// <summary>The ring that the shard reads: the same one or a predecessor.</summary>
    private ProposalRing? _reading;

    /// <summary>The bytes consumed from rings that have been released.</summary>
    private long _consumedBefore;

    /// <summary>The reader's thread: the position of the head. It never decreases.</summary>
    internal long Consumed => _consumedBefore + (_reading?.Consumed ?? 0);

    /// <summary>Largest command that fits.</summary>
    internal int PayloadBytesMax => ProposalRing.PayloadBytesMax(capacity);

    /// <summary>Bytes claimed and not yet consumed. Exact only for the reader, while no thread writes.</summary>
    internal long Bytes
    {
        get
        {
            long bytes = 0;
            for (ProposalRing? ring = Volatile.Read(ref _reading); ring is not null; ring = ring.Next)
            {
                bytes += ring.Bytes;
            }

            return bytes;
        }
    }

    internal long HeldBytes
    {
        get
        {
            long bytes = 0;
            for (ProposalRing? ring = Volatile.Read(ref _reading); ring is not null; ring = ring.Next)
            {
                bytes += ring.Memory.Length;
            }

            return bytes;
        }
    }

    /// <summary>The reader's thread: prefetches the ring.</summary>
    internal void PrefetchRing() => Prefetch.Object(_reading, RingObjectBytes);

    /// <summary>Any thread. Returns false if the queue is full.</summary>
    internal bool TryEnqueue(ulong correlation, ReadOnlySpan<byte> payload) =>
        TryEnqueue(correlation, default, payload);

    /// <summary>Any thread. Returns false if the queue is full.</summary>
    internal bool TryEnqueue(
        ulong correlation,
        in EntryIdentity identity,
        ReadOnlySpan<byte> command,
        Durability level = Durability.QuorumDurable,
        QueueMarks marks = QueueMarks.None)
    {
        int payloadBytes = identity.Bytes + command.Length;
        while (true)
        {
            ProposalRing? ring = Volatile.Read(ref _writing);
            bool isAlone = ring == Volatile.Read(ref _reading);
            if (!isAlone && Bytes + ProposalReader.SizeOf(payloadBytes) > capacity)
            {
                return false;
            }

            RingResult result = ring?.TryEnqueue(correlation, identity, command, level, marks)
                ?? RingResult.Closed;
            if (result == RingResult.Queued)
            {
                return true;
            }

            if (ring is not null && result == RingResult.Full && ring.Memory.Length >= capacity)
            {
                return false;
            }

            Follow(ring, payloadBytes);
        }
    }

    /// <summary>The reader's thread: the contiguous published proposals at the head.</summary>
    /// <param name="bytesMax">A limit that only the first proposal may exceed.</param>
    internal Span<byte> Peek(int bytesMax)
    {
        for (ProposalRing? ring = _reading; ring is not null; ring = ring.Next)
        {
            Span<byte> batch = ring.Peek(bytesMax);
            if (!batch.IsEmpty || ring.Next is null || !ring.IsDrained)
            {
                return batch;
            }

            _consumedBefore += ring.Consumed;
            Volatile.Write(ref _reading, ring.Next);
            memory.Return(ring.Memory);
        }

        return default;
    }

    /// <summary>The reader's thread: frees the first bytes of what <see cref="Peek"/> returned.</summary>
    internal void Consume(int bytes) => _reading!.Consume(bytes);

    /// <summary>The reader's thread: releases an empty queue's memory until the next proposal.</summary>
    internal void ReleaseBuffers()
    {
        lock (_gate)
        {
            ProposalRing? ring = _reading;
            if (ring is null || ring != _writing || !ring.TryCloseEmpty())
            {
                return;
            }

            _consumedBefore += ring.Consumed;
            Volatile.Write(ref _writing, null);
            Volatile.Write(ref _reading, null);
            memory.Return(ring.Memory);
        }
    }

    /// <summary>Adds a successor to a ring that is closed or too small, unless another thread already has.</summary>
    private void Follow(ProposalRing? ring, int payloadBytes)
    {
        lock (_gate)
        {
            if (_writing != ring)
            {
                return;
            }

            int least = (int)BitOperations.RoundUpToPowerOf2((uint)(2 * ProposalReader.SizeOf(payloadBytes)));
            int last = ring?.Memory.Length ?? 0;
            int wanted = int.Max(least, last == 0 ? FirstBytes : (last < SmallBytes ? 8 : 2) * last);
            var next = new ProposalRing(memory.Rent(int.Min(wanted, capacity)));
            if (ring is null)
            {
                Invariant.Holds(_reading is null);
                Volatile.Write(ref _reading, next);
            }
            else
            {
                ring.Next = next;
                ring.Close();
            }

            Volatile.Write(ref _writing, next);
        }
    }
}
