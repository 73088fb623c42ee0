// Goal: tickets and back-pressure. Method: one replica; its machine stands at a gate on a worker, so that proposals
// stay pending as long as a test wants.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class TicketTests
{
    [Fact]
    public async Task A_ticket_is_taken_once_and_a_stale_one_never()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        byte[] reply = new byte[4];
        Assert.True(group.TryPropose(RecordingMachine.Command(0x01020304), out ProposalTicket first, out _));
        Receipt receipt = await Take(cluster, first, reply);
        Assert.Equal(Outcome.Committed, receipt.Outcome);
        Assert.Equal(8, receipt.ReplyLength);
        Assert.Equal([4, 3, 2, 1], reply);
        Assert.False(group.TryTake(first, reply, out _));

        Assert.True(group.TryPropose(RecordingMachine.Command(2), out ProposalTicket second, out _));
        await cluster.CommitAsync(3);
        Assert.Equal(first.Slot, second.Slot);
        Assert.False(group.TryTake(first, reply, out _));
        int taken = 0;
        Parallel.For(0, 16, _ =>
        {
            if (group.TryTake(second, default, out Receipt _))
            {
                Interlocked.Increment(ref taken);
            }
        });
        Assert.Equal(1, taken);
        Assert.Throws<ArgumentOutOfRangeException>(() => group.TryTake(new ProposalTicket(-1, 0), default, out _));
        Assert.Equal(0, group.Status.PendingProposals);
    }

    [Fact]
    public async Task A_ticket_can_be_awaited_before_and_after_it_is_decided_by_one()
    {
        using var gate = new ManualResetEventSlim(false);
        await using Cluster cluster = await GatedAsync(gate, places: 8, TimeSpan.FromSeconds(60));
        Group group = cluster.Group(1);
        byte[] reply = new byte[8];
        Assert.True(group.TryPropose(RecordingMachine.Command(0x0102), out ProposalTicket first, out _));
        Assert.True(group.TryPropose(RecordingMachine.Command(2), out ProposalTicket second, out _));
        ValueTask<Receipt> waiting = group.TakeAsync(first, reply);
        Assert.False(waiting.IsCompleted);
        Assert.False(group.TryTake(first, default, out _));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await group.TakeAsync(first));
        gate.Set();

        Receipt receipt = await waiting;
        Assert.Equal(Outcome.Committed, receipt.Outcome);
        Assert.Equal([2, 1, 0, 0, 0, 0, 0, 0], reply);
        Assert.False(group.TryTake(first, default, out _));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await group.TakeAsync(first));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await group.TakeAsync(default));

        // Decided and not taken: there at once.
        await cluster.CommitAsync(3);
        ValueTask<Receipt> ready = group.TakeAsync(second);
        Assert.True(ready.IsCompleted);
        Assert.Equal(Outcome.Committed, (await ready).Outcome);
        Assert.Equal(0, group.Status.PendingProposals);
    }

    [Fact]
    public async Task A_made_up_ticket_takes_nobody_elses_receipt()
    {
        using var gate = new ManualResetEventSlim(false);
        await using Cluster cluster = await GatedAsync(gate, places: 8, TimeSpan.FromSeconds(60));
        Group group = cluster.Group(1);
        Task<Receipt> awaited = group.ProposeAsync(RecordingMachine.Command(1)).AsTask();
        for (int slot = 0; slot < 8; slot++)
        {
            for (uint generation = 0; generation < 8; generation++)
            {
                var ticket = new ProposalTicket(slot, generation);
                await Assert.ThrowsAsync<InvalidOperationException>(async () => await group.TakeAsync(ticket));
            }
        }

        gate.Set();
        Assert.Equal(Outcome.Committed, (await awaited.Within(Cluster.Patience)).Outcome);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Who_awaits_a_ticket_is_told_when_the_engine_ends_or_the_time_is_over()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, options => options with { ProposalTimeout = TimeSpan.FromSeconds(2) });
        uint leader = await cluster.LeaderAsync();
        foreach (uint other in new uint[] { 1, 2, 3 }.Where(replica => replica != leader))
        {
            await cluster.StopAsync(other);
        }

        // Nobody is left to make a quorum with.
        Group group = cluster.Group(leader);
        Assert.True(group.TryPropose(RecordingMachine.Command(1), out ProposalTicket first, out _));
        Receipt receipt = await group.TakeAsync(first).AsTask().Within(Cluster.Patience);
        Assert.NotEqual(Outcome.Committed, receipt.Outcome);

        Assert.True(group.TryPropose(RecordingMachine.Command(2), out ProposalTicket second, out _));
        Task<Receipt> waiting = group.TakeAsync(second).AsTask();
        await cluster.StopAsync(leader);
        Assert.NotEqual(Outcome.Committed, (await waiting.Within(Cluster.Patience)).Outcome);
    }

    [SimulatedFact]
    public async Task Tickets_polled_and_awaited_in_turn_are_all_taken_once()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        var window = new Queue<ProposalTicket>();
        int awaited = 0;
        ulong last = 0;
        for (int taken = 0; taken < 20_000; taken++)
        {
            while (window.Count < 64 && group.TryPropose(RecordingMachine.Command(7), out ProposalTicket ticket, out _))
            {
                window.Enqueue(ticket);
            }

            ProposalTicket head = window.Dequeue();
            if (!group.TryTake(head, default, out Receipt receipt))
            {
                awaited++;
                receipt = await group.TakeAsync(head);
            }

            Assert.Equal(Outcome.Committed, receipt.Outcome);
            Assert.True(receipt.Coordinate.Index > last);
            last = receipt.Coordinate.Index;
        }

        Assert.InRange(awaited, 1, 20_000);
        Assert.Equal(window.Count, group.Status.PendingProposals);
    }

    [SimulatedFact]
    public async Task All_places_in_use_refuse_at_once_and_work_again_when_taken()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        var tickets = new List<ProposalTicket>();
        ProposalTicket ticket;
        Refusal refusal;
        while (tickets.Count < Limits.ProposalsMax)
        {
            // The queue of bytes may be full before the places are: the shard takes from it all the time.
            if (group.TryPropose(RecordingMachine.Command(1), out ticket, out refusal))
            {
                tickets.Add(ticket);
            }
            else
            {
                Assert.Equal(RefusalCode.QueueFull, refusal.Code);
                await Task.Yield();
            }
        }

        Assert.False(group.TryPropose(RecordingMachine.Command(1), out ticket, out refusal));
        Assert.Equal(RefusalCode.QueueFull, refusal.Code);
        Task<Receipt> refused = group.ProposeAsync(RecordingMachine.Command(1)).AsTask();
        Assert.True(refused.IsCompleted);
        Assert.Equal(RefusalCode.QueueFull, (await refused).Refusal.Code);

        foreach (ProposalTicket one in tickets)
        {
            Assert.Equal(Outcome.Committed, (await Take(cluster, one, default)).Outcome);
        }

        Assert.Equal(0, group.Status.PendingProposals);
        await cluster.CommitAsync(2);
    }

    [Fact]
    public async Task Full_places_refuse_awaited_proposals_at_once_and_all_pending_ones_commit()
    {
        using var gate = new ManualResetEventSlim(false);
        await using Cluster cluster = await GatedAsync(gate, places: 8, TimeSpan.FromSeconds(60));
        Task<Receipt>[] pending = [.. Enumerable.Range(0, 8)
            .Select(i => cluster.Group(1).ProposeAsync(RecordingMachine.Command((ulong)i)).AsTask())];
        Task<Receipt> refused = cluster.Group(1).ProposeAsync(RecordingMachine.Command(9)).AsTask();
        Assert.True(refused.IsCompleted);
        Assert.Equal(new Refusal(RefusalCode.QueueFull, 8), (await refused).Refusal);
        gate.Set();
        foreach (Task<Receipt> one in pending)
        {
            Assert.Equal(Outcome.Committed, (await one).Outcome);
        }
    }

    [Fact]
    public async Task Proposals_that_ended_Unknown_make_room_while_their_entries_wait_for_a_slow_machine()
    {
        using var gate = new ManualResetEventSlim(false);
        await using Cluster cluster = await GatedAsync(gate, places: 2, TimeSpan.FromMilliseconds(50));
        for (ulong i = 0; i < 6; i++)
        {
            Receipt receipt = await cluster.Group(1).ProposeAsync(RecordingMachine.Command(i));
            Assert.Equal(Outcome.Unknown, receipt.Outcome);
        }

        Assert.Null(cluster.Engine(1).Fault);
        gate.Set();
        await cluster.Group(
            1).WaitAsync(Frontier.Applied, cluster.Group(1).Frontiers.Appended).Within(Cluster.Patience);
        QueryResult<int> count = await cluster.Group(
            1).QueryAsync<RecordingMachine, int, int>(static (m, _) => m.Heads.Count, 0);
        Assert.Equal(6, count.Value);
    }

    private static async Task<Cluster> GatedAsync(ManualResetEventSlim gate, int places, TimeSpan timeout)
    {
        Cluster cluster = await Cluster.OpenAsync(1, options => options with { ProposalTimeout = timeout });
        await cluster.StopAsync(1);
        cluster.GroupOptions = GroupOptions.Raft() with { ProposalsMax = places };
        await cluster.StartAsync(
            1, new RecordingMachine { InlineSafe = false, Before = _ => gate.Wait(Cluster.Patience) });
        await cluster.Group(1).WaitAsync(Frontier.Committed, 1).Within(Cluster.Patience);
        return cluster;
    }

    private static async Task<Receipt> Take(Cluster cluster, ProposalTicket ticket, Memory<byte> reply)
    {
        Receipt receipt;
        while (!cluster.Group(1).TryTake(ticket, reply.Span, out receipt))
        {
            // Whatever was proposed before this one is decided when this one is.
            await cluster.Group(1).ReadAsync(Read.Linearizable);
        }

        return receipt;
    }
}
