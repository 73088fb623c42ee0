using System.Numerics;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>The proposal slots of all groups of a shard: bounded, created on demand and reused. Thread-safe.</summary>
/// <remarks>
/// Free slots form a bitmap, and the lowest is rented. So a light load stays in the cache, and a heavy one uses
/// adjacent slots, which the processor prefetches. With a stack, the order became random, every proposal missed the
/// cache, and the same load took up to twice the processor time.
/// </remarks>
internal sealed class ProposalSlotPool(uint firstGeneration = 0)
{
    private const long SweepPeriodNs = 500_000_000;

    /// <summary>Covers the time in which a closed group's last receipts are collected or reclaimed.</summary>
    private const int SweepsAfterClose = 8;
    private const int SlotsPerWord = 64;
    private const int ChunkLength = 1024;
    private const int ChunkWords = ChunkLength / SlotsPerWord;

    /// <summary>A shard has enough slots for 32 groups at their limit.</summary>
    private const int ChunksMax = 32 * Limits.ProposalsMax / ChunkLength;

    private readonly ProposalSource?[]?[] _chunks = new ProposalSource?[ChunksMax][];
    private readonly ProposalCells?[] _cells = new ProposalCells?[ChunksMax];

    /// <summary>Per chunk, one bit for each slot, set while it is free.</summary>
    private readonly ulong[]?[] _free = new ulong[ChunksMax][];
    private readonly Lock _making = new();

    /// <summary>A hint: the bitmap word that probably has the lowest free slot.</summary>
    private PaddedLong _lowest;
    private int _words;
    private int _owners;
    private long _sweepAt;
    private int _disowningSweeps;

    /// <summary>1 if a proposal has completed without a waiter since the last urgent sweep.</summary>
    private PaddedLong _uncollected;

    /// <summary>A slot's source; null if the slot does not exist.</summary>
    internal ProposalSource? At(int slot)
    {
        if (slot is < 0 or >= ChunksMax * ChunkLength)
        {
            return null;
        }

        ProposalSource?[]? chunk = Volatile.Read(ref _chunks[slot / ChunkLength]);
        return chunk is null ? null : Volatile.Read(ref chunk[slot % ChunkLength]);
    }

    internal ref ProposalCell CellOf(int slot) => ref _cells[slot / ChunkLength]![slot % ChunkLength];

    /// <summary>Whether the slot exists.</summary>
    internal bool Has(int slot) => unchecked((uint)slot) < (uint)(Volatile.Read(ref _words) * SlotsPerWord);

    /// <summary>Returns a new owner ID, which is never 0.</summary>
    internal int NewOwner() => Interlocked.Increment(ref _owners);

    /// <summary>Returns a free slot; negative if all are in use.</summary>
    internal int Rent()
    {
        int lowest = (int)Volatile.Read(ref _lowest.Value);
        int slot = Rent(lowest, Volatile.Read(ref _words));
        slot = slot < 0 ? Rent(0, lowest) : slot;
        return slot < 0 ? Make() : slot;
    }

    /// <summary>Whether a slot is free or can be created.</summary>
    internal bool HasFree()
    {
        bool hasFree = Volatile.Read(ref _words) < ChunksMax * ChunkWords;
        for (int word = 0; !hasFree && word < ChunksMax * ChunkWords; word++)
        {
            hasFree = Volatile.Read(ref Free(word)) != 0;
        }

        return hasFree;
    }

    internal void Return(int slot)
    {
        int word = slot / SlotsPerWord;
        Interlocked.Or(ref Free(word), 1UL << (slot % SlotsPerWord));
        if (word < Volatile.Read(ref _lowest.Value))
        {
            Volatile.Write(ref _lowest.Value, word);
        }
    }

    internal void Replace(ProposalSource successor) =>
        Volatile.Write(ref _chunks[successor.Slot / ChunkLength]![successor.Slot % ChunkLength], successor);

    /// <summary>A proposal has completed while nobody was awaiting it.</summary>
    internal void MarkUncollected()
    {
        if (Volatile.Read(ref _uncollected.Value) == 0)
        {
            Volatile.Write(ref _uncollected.Value, 1);
        }
    }

    /// <summary>Slots have run out: frees those of uncollected receipts. False if there were none.</summary>
    internal bool ReclaimNow()
    {
        bool any = Interlocked.Exchange(ref _uncollected.Value, 0) != 0;
        if (any)
        {
            Sweep(isUrgent: true);
        }

        return any;
    }

    /// <summary>The shard's thread: frees the slots of receipts left uncollected for a whole period.</summary>
    internal void ReclaimAged(long nowNs)
    {
        if (nowNs >= _sweepAt)
        {
            _sweepAt = nowNs + SweepPeriodNs;
            Sweep(isUrgent: false);
            if (_disowningSweeps > 0)
            {
                _disowningSweeps--;
                DisownFreeSlots();
            }
        }
    }

    /// <summary>The shard's thread. A free slot refers to its last group, which would keep that group's state machine
    /// in memory until the slot is used again.</summary>
    internal void GroupClosed() => _disowningSweeps = SweepsAfterClose;

    private void DisownFreeSlots()
    {
        for (int slot = 0; Has(slot); slot++)
        {
            // The slot is rented meanwhile, so that no caller loses the owner that it has just set.
            ulong bit = 1UL << (slot % SlotsPerWord);
            if (At(slot)!.Owner?.Group.Context.Fault is not null
                && (Interlocked.And(ref Free(slot / SlotsPerWord), ~bit) & bit) != 0)
            {
                CellOf(slot).Owner = 0;
                At(slot)!.Owner = null;
                Return(slot);
            }
        }
    }

    private void Sweep(bool isUrgent)
    {
        for (int word = 0; word < Volatile.Read(ref _words); word++)
        {
            for (ulong used = ~Volatile.Read(ref Free(word)); used != 0; used &= used - 1)
            {
                At((word * SlotsPerWord) + BitOperations.TrailingZeroCount(used))!.Reclaim(isUrgent);
            }
        }
    }

    private ref ulong Free(int word) => ref _free[word / ChunkWords]![word % ChunkWords];

    /// <summary>Rents the lowest free slot in a range of bitmap words; negative if there is none.</summary>
    private int Rent(int first, int end)
    {
        for (int word = first; word < end; word++)
        {
            ref ulong free = ref Free(word);
            ulong seen = Volatile.Read(ref free);
            while (seen != 0)
            {
                ulong before = Interlocked.CompareExchange(ref free, seen & (seen - 1), seen);
                if (before == seen)
                {
                    if (word != Volatile.Read(ref _lowest.Value))
                    {
                        Volatile.Write(ref _lowest.Value, word);
                    }

                    return (word * SlotsPerWord) + BitOperations.TrailingZeroCount(seen);
                }

                seen = before;
            }
        }

        return -1;
    }

    /// <summary>Creates the slots of one more bitmap word, and rents the first.</summary>
    private int Make()
    {
        lock (_making)
        {
            int word = _words;
            if (word == ChunksMax * ChunkWords)
            {
                return -1;
            }

            int chunk = word / ChunkWords;
            ProposalSource?[] sources = _chunks[chunk] ?? new ProposalSource?[ChunkLength];
            ProposalCells cells = _cells[chunk] ??= new ProposalCells(ChunkLength);
            int first = word * SlotsPerWord;
            for (int slot = first; slot < first + SlotsPerWord; slot++)
            {
                sources[slot % ChunkLength] = new ProposalSource(slot, cells, slot % ChunkLength);
                cells[slot % ChunkLength].Generation = firstGeneration;
            }

            ulong[] free = _free[chunk] ?? new ulong[ChunkWords];
            free[word % ChunkWords] = ulong.MaxValue - 1;
            Volatile.Write(ref _chunks[chunk], sources);
            Volatile.Write(ref _free[chunk], free);
            Volatile.Write(ref _words, word + 1);
            return first;
        }
    }
}
