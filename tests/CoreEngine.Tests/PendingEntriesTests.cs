// Goal: proposals that are proposed again, as those of sessions are, take one place among the waiting however often
// they stand in the log, and none is forgotten. Method: the ring alone, with places for a few proposals, each appended
// many times.
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Proposals;
using Xunit;

namespace CoreEngine.Tests;

public sealed class PendingEntriesTests
{
    private const int Capacity = 8;
    private const ulong Term = 3;

    [Fact]
    public void PendingEntries_HoldEachProposalOnce_HoweverOftenItIsAppended()
    {
        var slots = new ProposalSlots(null!, new ProposalSlotPool(), Capacity);
        var pending = new PendingEntries(slots, new UndecidedProposals());
        var sources = new List<ProposalSource>();
        for (int i = 0; i < Capacity; i++)
        {
            ProposalSource source = slots.Rent()!;
            source.Rent(default, isTicket: true);
            source.Stage = ProposalStage.InLog;
            sources.Add(source);
        }

        ulong index = 0;
        for (int round = 0; round < 5; round++)
        {
            foreach (ProposalSource source in sources)
            {
                index++;
                source.Details.LastIndex = index;
                source.Details.LastTerm = Term;
                pending.Add(new PendingEntry(index, Term, source.Correlation));
                Assert.InRange(pending.Count, 1, Capacity);
            }
        }

        // The newest copy of each is found, in the order of the log.
        var waiting = new List<PendingEntry>();
        while (pending.TryTake(index, out PendingEntry entry))
        {
            waiting.Add(entry);
        }

        foreach (ProposalSource source in sources)
        {
            Assert.Contains(new PendingEntry(source.Details.LastIndex, Term, source.Correlation), waiting);
        }

        for (int i = 1; i < waiting.Count; i++)
        {
            Assert.True(waiting[i].Index > waiting[i - 1].Index);
        }
    }

    [Fact]
    public void PendingEntries_KeepWhoWaits_WhenOthersHaveEnded()
    {
        var slots = new ProposalSlots(null!, new ProposalSlotPool(), Capacity);
        var pending = new PendingEntries(slots, new UndecidedProposals());
        ProposalSource first = slots.Rent()!;
        first.Rent(default, isTicket: true);
        first.Stage = ProposalStage.InLog;
        first.Details.LastIndex = 1;
        first.Details.LastTerm = Term;
        pending.Add(new PendingEntry(1, Term, first.Correlation));
        for (ulong index = 2; index < 10 * Capacity; index++)
        {
            ProposalSource other = slots.Rent()!;
            other.Rent(default, isTicket: true);
            other.Stage = ProposalStage.InLog;
            other.Details.LastIndex = index;
            other.Details.LastTerm = Term;
            pending.Add(new PendingEntry(index, Term, other.Correlation));
            Assert.InRange(pending.Count, 1, Capacity);

            // Timed out: its place is another's, its entry is not applied.
            other.Stage = ProposalStage.Free;
            slots.Return(other.Slot);
        }

        Assert.True(pending.TryTake(1, out PendingEntry entry));
        Assert.Equal(new PendingEntry(1, Term, first.Correlation), entry);
    }

    [Fact]
    public void PendingEntries_GiveUpEachPlainProposalOnce_WhenItsTimeIsOver_AlsoOnesThatStepAside()
    {
        var undecided = new UndecidedProposals();
        var pending = new PendingEntries(new ProposalSlots(null!, new ProposalSlotPool(), Capacity), undecided);
        for (ulong i = 1; i <= 4; i++)
        {
            pending.Add(new PendingEntry(i, Term, i, Deadline: (long)i * 10));
        }

        // A later term takes the places of the last two: their entries may yet come back.
        pending.Add(new PendingEntry(3, Term + 1, 5, Deadline: 50));
        Assert.Equal(5, undecided.InLog);
        Assert.True(pending.Peek(2).IsEmpty);
        Assert.False(pending.TryExpire(9, out _));
        Assert.Equal([1, 2, 3], GivenUp(pending, 30));
        Assert.Equal([5, 4], GivenUp(pending, long.MaxValue));
        Assert.Equal(0, undecided.InLog);
        Assert.Equal(0, pending.Undecided);
        var waiting = new List<ulong>();
        while (pending.TryTake(4, out PendingEntry entry))
        {
            Assert.True(entry.IsOver);
            waiting.Add(entry.Correlation);
        }

        Assert.Equal(new ulong[] { 1, 2, 3, 4, 5 }, waiting.Order());
        Assert.Equal(0, undecided.InLog);
    }

    [Fact]
    public void PendingEntries_AreSeenInOnePiece_UpToTheAppliedIndex_ThroughTheRingsEnd()
    {
        var undecided = new UndecidedProposals();
        var pending = new PendingEntries(new ProposalSlots(null!, new ProposalSlotPool(), Capacity), undecided);
        ulong next = 0;
        ulong seen = 0;
        for (int round = 0; round < 40; round++)
        {
            while (pending.Count < 6)
            {
                pending.Add(new PendingEntry(++next, Term, next, Deadline: 1));
            }

            ulong applied = seen + 1 + ((ulong)round % 5);
            while (pending.Peek(applied) is { IsEmpty: false } piece)
            {
                int count = piece.Length;
                foreach (PendingEntry entry in piece)
                {
                    Assert.Equal(++seen, entry.Index);
                }

                pending.Drop(count);
            }

            Assert.Equal(applied, seen);
            Assert.Equal(pending.Count, undecided.InLog);
        }
    }

    private static List<ulong> GivenUp(PendingEntries pending, long now)
    {
        var all = new List<ulong>();
        while (pending.TryExpire(now, out ulong correlation))
        {
            all.Add(correlation);
        }

        return all;
    }
}
