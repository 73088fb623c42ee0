// Goal: a group or a peer that stands still holds up nobody else in its shard. Method: three engines in this process,
// one shard each with two groups; the machine of one group, or the whole shard of one follower, waits for a gate while
// the other group goes on.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class FairnessTests
{
    private const int Small = 200;

    /// <summary>Large ones: more than the queues of a link and what a peer takes in unread, together.</summary>
    private const int LargeBytes = 256 * 1024;
    private const int Large = 80;

    [Fact]
    public async Task A_group_whose_machine_stands_still_stops_no_other()
    {
        using var gate = new ManualResetEventSlim();
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { ProposalTimeout = Cluster.Patience, CloseTimeout = TimeSpan.Zero });
        uint leader = await cluster.LeaderAsync();
        Group[] still = await OpenSecondAsync(
            cluster, () => new RecordingMachine { InlineSafe = false, Before = _ => gate.Wait(Cluster.Patience) });
        Task<Receipt> held = CommitOneAsync(still[leader - 1]);
        for (ulong head = 1; head <= Small; head++)
        {
            _ = await cluster.CommitAsync(head, replica: leader);
        }

        Assert.False(held.IsCompleted, "the machine did not stand still");
        gate.Set();
        Assert.Equal(Outcome.Committed, (await held).Outcome);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_peer_that_stands_still_stops_no_group_and_its_queues_stay_bounded()
    {
        using var gate = new ManualResetEventSlim();
        using var stands = new ManualResetEventSlim();
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { ProposalTimeout = Cluster.Patience, CloseTimeout = TimeSpan.Zero });
        uint leader = await cluster.LeaderAsync();
        Group[] second = await OpenSecondAsync(cluster, static () => new RecordingMachine());
        Assert.Equal(Outcome.Committed, (await CommitOneAsync(second[leader - 1])).Outcome);
        leader = cluster.Group(1).Status.Leader;
        uint other = second[leader - 1].Status.Leader;
        uint peer = Enumerable.Range(1, 3).Select(static number => (uint)number).First(r => r != leader && r != other);
        cluster.Engine(peer).Host.Loop.Post(() =>
        {
            stands.Set();
            gate.Wait(Cluster.Patience);
        });
        Assert.True(stands.Wait(Cluster.Patience));
        Task<Receipt>[] large =
            [.. Enumerable.Range(0, Large).Select(_ => CommitOneAsync(second[leader - 1], LargeBytes))];
        for (ulong head = 1; head <= Small; head++)
        {
            _ = await cluster.CommitAsync(head, replica: leader);
        }

        Assert.All(await Task.WhenAll(large), static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
        gate.Set();

        // What it missed it takes in: both groups end alike on all replicas.
        ulong first = cluster.Runtime(leader).Frontiers.Committed;
        ulong last = second[leader - 1].Runtime.Frontiers.Committed;
        using var patience = new CancellationTokenSource(Cluster.Patience);
        await cluster.Group(peer).WaitAsync(Frontier.Applied, first, patience.Token);
        await second[peer - 1].WaitAsync(Frontier.Applied, last, patience.Token);
    }

    private static async Task<Group[]> OpenSecondAsync(Cluster cluster, Func<RecordingMachine> machine)
    {
        List<Task<Group>> opening = [];
        for (uint replica = 1; replica <= 3; replica++)
        {
            opening.Add(
                cluster.Engine(replica)
                    .OpenGroupAsync("second", machine(), GroupOptions.Raft() with { Group = 2 })
                    .AsTask());
        }

        return await Task.WhenAll(opening);
    }

    /// <summary>Proposes until one proposal is taken: a leader may have to be found first.</summary>
    private static async Task<Receipt> CommitOneAsync(Group group, int length = 8)
    {
        using var patience = new CancellationTokenSource(Cluster.Patience);
        Receipt receipt;
        do
        {
            receipt = await group.ProposeAsync(RecordingMachine.Command(7, length), patience.Token);
        }
        while (receipt.Outcome == Outcome.Refused);

        return receipt;
    }
}
