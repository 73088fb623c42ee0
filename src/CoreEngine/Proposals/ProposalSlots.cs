using System;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>One group's share of its shard's places for pending proposals: counted and bounded.</summary>
/// <remarks>Any thread, but for <see cref="Find"/> and what names a correlation, which is the shard's.</remarks>
internal sealed class ProposalSlots(GroupProposals group, ProposalSlotPool places, int capacity) : ISlotOwner
{
    private PaddedLong _inUse;

    /// <summary>Tickets that hosts wait for. Created by the first wait, to keep idle groups small.</summary>
    private StrongBox<PaddedLong>? _awaited;

    /// <summary>Null until a caller has had to wait for space.</summary>
    internal CapacityWaiters? Waiters;

    /// <summary>Whose places these are.</summary>
    internal GroupProposals Group => group;

    /// <summary>Tells the groups of a shard apart, in the cells of their places.</summary>
    internal int Id { get; } = places.NewOwner();

    /// <summary>Most places at a time.</summary>
    internal int Capacity => capacity;

    /// <summary>Places in use now: pending, or decided and neither taken nor reclaimed. One that
    /// another thread keeps for its next proposal counts too.</summary>
    internal int InUse => (int)Volatile.Read(ref _inUse.Value) - (ThreadSlotCache.IsOf(this) ? 1 : 0);

    /// <summary>Some host waits for a ticket.</summary>
    internal bool HasAwaited => Volatile.Read(ref _awaited) is { } count && Volatile.Read(ref count.Value.Value) != 0;

    private ref long Awaited => ref LazyInitializer.EnsureInitialized(ref _awaited, static () => new()).Value.Value;

    /// <summary>The place with this number, if it is this group's now.</summary>
    internal ProposalSource? At(int slot) => Has(slot) ? places.At(slot) : null;

    /// <summary>The pending proposal with this correlation; null once it is decided.</summary>
    internal ProposalSource? Find(ulong correlation)
    {
        int slot = unchecked((int)correlation);
        return Has(slot) && places.CellOf(slot).IsOpen((uint)(correlation >> 32)) ? places.At(slot) : null;
    }

    /// <summary>The cell of a proposal that this replica's own queue has brought; its generation may be another one's
    /// by now.</summary>
    internal ref ProposalCell CellOf(ulong correlation) => ref places.CellOf(unchecked((int)correlation));

    /// <summary>The place of such a proposal.</summary>
    internal ProposalSource PlaceOf(ulong correlation) => places.At(unchecked((int)correlation))!;

    /// <summary>A host begins to wait for a ticket. A full barrier.</summary>
    internal void AwaitBegins() => Interlocked.Increment(ref Awaited);

    /// <summary>Whoever has the receipt calls it once.</summary>
    internal void AwaitEnded() => Interlocked.Decrement(ref Awaited);

    /// <summary>A place for a proposal that is awaited; null when all are in use.</summary>
    internal ProposalSource? Rent() => RentSlot() is var slot and >= 0 ? places.At(slot) : null;

    /// <summary>A place for a ticket, of which only the cell is touched.</summary>
    /// <returns>The ticket; with generation 0 when all places are in use.</returns>
    internal ProposalTicket RentTicket()
    {
        int slot = RentSlot();
        return slot < 0 ? default : new ProposalTicket(slot, places.CellOf(slot).Open(isTicket: true));
    }

    /// <summary>The host's side: takes a ticket's receipt, once.</summary>
    /// <returns>False while there is none, and for a ticket that was taken or is waited for.</returns>
    internal bool TryTake(in ProposalTicket ticket, Span<byte> reply, out Receipt receipt)
    {
        receipt = default;
        if (!Has(ticket.Slot))
        {
            return false;
        }

        ref ProposalCell cell = ref places.CellOf(ticket.Slot);
        bool isMade = Volatile.Read(ref cell.Ticket) == (ProposalCell.ReadyMark | ticket.Generation);
        if (!isMade || Volatile.Read(ref cell.Awaits) == ticket.Generation
            || !cell.TryClaim(ticket.Generation, ProposalCell.TakenMark))
        {
            return false;
        }

        if (!cell.TryRead(reply, out receipt))
        {
            places.At(ticket.Slot)!.Take(reply, out receipt);
        }

        cell.Stage = ProposalStage.Free;
        Return(ticket.Slot);
        return true;
    }

    /// <summary>The place is free.</summary>
    internal void Return(int slot)
    {
        Invariant.Holds(places.CellOf(slot).Owner == Id);
        if (!ThreadSlotCache.TryKeep(this, slot))
        {
            Release(slot);
        }
    }

    /// <summary>A place that a thread has kept is free for all.</summary>
    public void Release(int slot)
    {
        places.Return(slot);
        Interlocked.Decrement(ref _inUse.Value);
        Waiters?.Pulse();
    }

    /// <summary>Whether a slot could be rented now.</summary>
    internal bool HasFree()
    {
        return IsFree() || (places.ReclaimNow() && IsFree());

        bool IsFree() => InUse < capacity && places.HasFree();
    }

    /// <summary>Frees a slot and gives it a new source.</summary>
    internal void Replace(ProposalSource successor)
    {
        places.Replace(successor);
        Release(successor.Slot);
    }

    /// <inheritdoc cref="ProposalSlotPool.MarkUncollected"/>
    internal void MarkUncollected() => places.MarkUncollected();

    private bool Has(int slot) => places.Has(slot) && places.CellOf(slot).Owner == Id;

    private int RentSlot()
    {
        int kept = ThreadSlotCache.Take(this);
        if (kept >= 0)
        {
            return kept;
        }

        int slot = RentFree();
        return slot < 0 && places.ReclaimNow() ? RentFree() : slot;
    }

    private int RentFree()
    {
        int slot = Interlocked.Increment(ref _inUse.Value) <= capacity ? places.Rent() : -1;
        if (slot < 0)
        {
            Interlocked.Decrement(ref _inUse.Value);
            return -1;
        }

        places.CellOf(slot).Owner = Id;
        places.At(slot)!.Owner = this;
        return slot;
    }
}
