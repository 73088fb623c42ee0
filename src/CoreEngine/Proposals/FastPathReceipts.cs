using System;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>Completes fast-path proposals, whose receipts are stored in their <see cref="ProposalCell"/>.</summary>
/// <remarks>A run's cells are written in order, and all its tickets share one memory barrier.</remarks>
internal static class FastPathReceipts
{
    /// <summary>
    /// The prefetch distance. Callers that resume on several threads propose in any order, so the cells of neighbouring
    /// entries are not adjacent.
    /// </summary>
    private const int CellsAhead = 8;

    /// <summary>
    /// Prefetches the cell that is <see cref="CellsAhead"/> ahead; at the start of a run, all up to it.
    /// </summary>
    internal static void PrefetchCells(GroupProposals group, ReadOnlySpan<PendingEntry> run, int position)
    {
        for (int i = position == 0 ? 0 : position + CellsAhead; i < int.Min(position + CellsAhead + 1, run.Length); i++)
        {
            Prefetch.Value(ref group.Slots.CellOf(run[i].Correlation));
        }
    }

    /// <summary>Prefetches upcoming tracked proposals in stages, since each object locates the next.</summary>
    internal static void PrefetchTracked(GroupProposals group, ReadOnlySpan<PendingEntry> run)
    {
        if (run.Length > CellsAhead)
        {
            Prefetch.Value(ref group.Slots.CellOf(run[CellsAhead].Correlation));
            Prefetch.Object(group.Slots.SourceOf(run[CellsAhead].Correlation), ProposalSource.Bytes);
            group.Slots.SourceOf(run[CellsAhead / 2].Correlation).PrefetchDetails();
        }
    }

    /// <summary>Marks a proposal as decided, and returns its cell for the caller to fill in.</summary>
    internal static ref ProposalCell Take(GroupProposals group, ulong correlation)
    {
        ref ProposalCell cell = ref group.Slots.CellOf(correlation);
        Invariant.Holds(cell.Generation == (uint)(correlation >> 32));
        Invariant.Holds(cell.Stage == ProposalStage.Queued);
        cell.Stage = ProposalStage.Decided;
        cell.HasReceipt = false;
        return ref cell;
    }

    /// <summary>Delivers the receipt in a cell. A waiting caller resumes at the end of the turn.</summary>
    /// <returns>True for a ticket, which needs <see cref="ResumeAwaited"/> afterwards.</returns>
    internal static bool Deliver(GroupProposals group, ref ProposalCell cell, ulong correlation)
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

        ProposalSource source = group.Slots.SourceOf(correlation);

        // Prefetch for the thread that resumes the caller: another core's cache is nearer than main memory. Without
        // this, throughput with 16,384 callers was a tenth lower.
        Prefetch.Object(source, ProposalSource.Bytes);
        if (!cell.IsCancellable || source.TrySettle())
        {
            group.Shard.Completions.Add(source, cell.Mode);
        }

        return false;
    }

    /// <summary>Resumes the callers that await any of these tickets.</summary>
    internal static void ResumeAwaited(GroupProposals group, ReadOnlySpan<PendingEntry> completed)
    {
        Interlocked.MemoryBarrier();
        foreach (ref readonly PendingEntry entry in completed)
        {
            if (!group.Slots.HasAwaited)
            {
                return;
            }

            uint generation = (uint)(entry.Correlation >> 32);
            if (Volatile.Read(ref group.Slots.CellOf(entry.Correlation).Awaits) == generation
                && group.Slots.SourceOf(entry.Correlation) is { } source
                && source.IsAwaited(generation))
            {
                group.Shard.Completions.Add(source);
            }
        }
    }
}
