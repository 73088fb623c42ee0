using System;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>Hands out the answers to plain proposals, which stand in their cells.</summary>
/// <remarks>The cells of a run are written front to back and nothing else of them is touched: see
/// <see cref="ProposalCell"/>. The tickets among them cost one barrier together.</remarks>
internal static class FastPathReceipts
{
    /// <summary>So many cells are asked for before they are written: hosts that are resumed by several threads propose
    /// again in an order of their own, and then no two neighbours' cells lie side by side.</summary>
    private const int CellsAhead = 8;

    /// <summary>Asks for the cell that is written a while after the one at a place; for the first of a run also for
    /// those between.</summary>
    internal static void Expect(GroupProposals group, ReadOnlySpan<PendingEntry> run, int place)
    {
        for (int i = place == 0 ? 0 : place + CellsAhead; i < int.Min(place + CellsAhead + 1, run.Length); i++)
        {
            Prefetch.Place(ref group.Slots.CellOf(run[i].Correlation));
        }
    }

    /// <summary>Before the first of a run is answered that are no plain ones: asks for what the next ones are answered
    /// by, one thing after the other, for each tells where the next one lies.</summary>
    internal static void ExpectNoted(GroupProposals group, ReadOnlySpan<PendingEntry> run)
    {
        if (run.Length > CellsAhead)
        {
            Prefetch.Place(ref group.Slots.CellOf(run[CellsAhead].Correlation));
            Prefetch.Object(group.Slots.PlaceOf(run[CellsAhead].Correlation), ProposalSource.Bytes);
            group.Slots.PlaceOf(run[CellsAhead / 2].Correlation).ExpectNote();
        }
    }

    /// <summary>The cell of a proposal that is answered now.</summary>
    internal static ref ProposalCell Take(GroupProposals group, ulong correlation)
    {
        ref ProposalCell cell = ref group.Slots.CellOf(correlation);
        Invariant.Holds(cell.Generation == (uint)(correlation >> 32));
        Invariant.Holds(cell.Stage == ProposalStage.Queued);
        cell.Stage = ProposalStage.Decided;
        cell.HasReceipt = false;
        return ref cell;
    }

    /// <summary>The answer stands in the cell: who waits for it is resumed at the end of the turn.</summary>
    /// <returns>True for a ticket: <see cref="CallAwaited"/> looks whether somebody waits for it.</returns>
    internal static bool Give(GroupProposals group, ref ProposalCell cell, ulong correlation)
    {
        if (cell.IsSampled)
        {
            group.EndSample(cell, correlation);
        }

        if (cell.IsTicket)
        {
            cell.Publish();
            return true;
        }

        ProposalSource source = group.Slots.PlaceOf(correlation);

        // For the thread that resumes the host: what another core has asked for is nearer than what nobody has touched
        // since the last time. Without it 16,384 callers got a tenth less.
        Prefetch.Object(source, ProposalSource.Bytes);
        if (!cell.IsCancellable || source.TrySettle())
        {
            group.Shard.Completions.Add(source, cell.IsInline);
        }

        return false;
    }

    /// <summary>Resumes the hosts that wait for one of these tickets.</summary>
    internal static void CallAwaited(GroupProposals group, ReadOnlySpan<PendingEntry> answered)
    {
        Interlocked.MemoryBarrier();
        foreach (ref readonly PendingEntry entry in answered)
        {
            if (!group.Slots.HasAwaited)
            {
                return;
            }

            uint generation = (uint)(entry.Correlation >> 32);
            if (Volatile.Read(ref group.Slots.CellOf(entry.Correlation).Awaits) == generation
                && group.Slots.PlaceOf(entry.Correlation) is { } source
                && source.IsAwaited(generation))
            {
                group.Shard.Completions.Add(source);
            }
        }
    }
}
