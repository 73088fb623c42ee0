using System;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>One group's bounded share of its shard's proposal slots.</summary>
/// <remarks>Thread-safe, except that members that take a correlation are for the shard's thread.</remarks>
internal sealed class ProposalSlots(GroupProposals group, ProposalSlotPool pool, int capacity) : ISlotOwner
{
    private PaddedLong _inUse;

    /// <summary>The number of tickets being awaited. Created by the first wait, to keep idle groups small.</summary>
    private StrongBox<PaddedLong>? _awaited;

    /// <summary>Null until a caller has had to wait for space.</summary>
    internal CapacityWaiters? Waiters;

    internal GroupProposals Group => group;

    /// <summary>Identifies this group in <see cref="ProposalCell.Owner"/>.</summary>
    internal int Id { get; } = pool.NewOwner();

    internal int Capacity => capacity;

    /// <summary>The slots that are pending, hold an uncollected receipt, or are cached by another thread.</summary>
    internal int InUse => (int)Volatile.Read(ref _inUse.Value) - (ThreadSlotCache.IsOf(this) ? 1 : 0);

    /// <summary>Whether a caller awaits some ticket.</summary>
    internal bool HasAwaited => Volatile.Read(ref _awaited) is { } count && Volatile.Read(ref count.Value.Value) != 0;

    private ref long Awaited => ref LazyInitializer.EnsureInitialized(ref _awaited, static () => new()).Value.Value;

    /// <summary>A slot's source, if this group owns the slot.</summary>
    internal ProposalSource? At(int slot) => Has(slot) ? pool.At(slot) : null;

    /// <summary>The pending proposal with this correlation; null once it is decided.</summary>
    internal ProposalSource? Find(ulong correlation)
    {
        int slot = unchecked((int)correlation);
        return Has(slot) && pool.CellOf(slot).IsOpen((uint)(correlation >> 32)) ? pool.At(slot) : null;
    }

    /// <summary>Starts to load what <see cref="Find"/> reads and returns.</summary>
    internal void PrefetchSource(ulong correlation)
    {
        int slot = unchecked((int)correlation);
        if (Has(slot))
        {
            Threading.Prefetch.Value(ref pool.CellOf(slot));
            Threading.Prefetch.Object(pool.At(slot), ProposalSource.Bytes);
        }
    }

    /// <summary>The cell of a proposal from this replica's own queue. The slot may have been reused since.</summary>
    internal ref ProposalCell CellOf(ulong correlation) => ref pool.CellOf(unchecked((int)correlation));

    /// <summary>The source of such a proposal.</summary>
    internal ProposalSource SourceOf(ulong correlation) => pool.At(unchecked((int)correlation))!;

    /// <summary>A caller starts to await a ticket. A full barrier.</summary>
    internal void AwaitBegins() => Interlocked.Increment(ref Awaited);

    /// <summary>Called once per wait, by the thread that claims the receipt.</summary>
    internal void AwaitEnded() => Interlocked.Decrement(ref Awaited);

    /// <summary>Rents a slot for an awaited proposal; null if all are in use.</summary>
    internal ProposalSource? Rent() => RentSlot() is var slot and >= 0 ? pool.At(slot) : null;

    /// <summary>Rents a slot for a ticket. Its generation is 0 if all slots are in use.</summary>
    internal ProposalTicket RentTicket()
    {
        int slot = RentSlot();
        return slot < 0 ? default : new ProposalTicket(slot, pool.CellOf(slot).Open(isTicket: true));
    }

    /// <summary>The caller's side: takes a ticket's receipt, at most once.</summary>
    /// <returns>False if the receipt is not ready, was already taken, or is being awaited.</returns>
    internal bool TryTake(in ProposalTicket ticket, Span<byte> reply, out Receipt receipt)
    {
        receipt = default;
        if (!Has(ticket.Slot))
        {
            return false;
        }

        ref ProposalCell cell = ref pool.CellOf(ticket.Slot);
        bool isMade = Volatile.Read(ref cell.Ticket) == (ProposalCell.ReadyMark | ticket.Generation);
        if (!isMade || Volatile.Read(ref cell.Awaits) == ticket.Generation
            || !cell.TryClaim(ticket.Generation, ProposalCell.TakenMark))
        {
            return false;
        }

        if (!cell.TryRead(reply, out receipt))
        {
            pool.At(ticket.Slot)!.Take(reply, out receipt);
        }

        cell.Stage = ProposalStage.Free;
        Return(ticket.Slot);
        return true;
    }

    /// <summary>Frees a slot, into this thread's cache if possible.</summary>
    internal void Return(int slot)
    {
        Invariant.Holds(pool.CellOf(slot).Owner == Id);
        if (!ThreadSlotCache.TryKeep(this, slot))
        {
            Release(slot);
        }
    }

    /// <summary>Returns a slot to the shared pool.</summary>
    public void Release(int slot)
    {
        pool.Return(slot);
        Interlocked.Decrement(ref _inUse.Value);
        Waiters?.Pulse();
    }

    /// <summary>Whether a slot could be rented now.</summary>
    internal bool HasFree()
    {
        return IsFree() || (pool.ReclaimNow() && IsFree());

        bool IsFree() => InUse < capacity && pool.HasFree();
    }

    /// <summary>Frees a slot and gives it a new source.</summary>
    internal void Replace(ProposalSource successor)
    {
        pool.Replace(successor);
        Release(successor.Slot);
    }

    /// <inheritdoc cref="ProposalSlotPool.MarkUncollected"/>
    internal void MarkUncollected() => pool.MarkUncollected();

    private bool Has(int slot) => pool.Has(slot) && pool.CellOf(slot).Owner == Id;

    private int RentSlot()
    {
        int kept = ThreadSlotCache.Take(this);
        if (kept >= 0)
        {
            return kept;
        }

        int slot = RentFree();
        return slot < 0 && pool.ReclaimNow() ? RentFree() : slot;
    }

    private int RentFree()
    {
        int slot = Interlocked.Increment(ref _inUse.Value) <= capacity ? pool.Rent() : -1;
        if (slot < 0)
        {
            Interlocked.Decrement(ref _inUse.Value);
            return -1;
        }

        pool.CellOf(slot).Owner = Id;
        pool.At(slot)!.Owner = this;
        return slot;
    }
}
