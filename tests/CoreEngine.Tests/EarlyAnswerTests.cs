// Goal: a host that is answered before its entry is committed proposes again at once, mostly from the same place in
// memory, while the shard still learns what became of the last one: the commit of the old proposal must never answer
// the new one. Method: a few callers in turn, at both levels, as fast as they can. A new leader may overwrite an
// entry that is only acknowledged, so the index alone does not identify one.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class EarlyAnswerTests
{
    private const int Callers = 3;

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(Durability.LocalDurable, 2_000)]
    [InlineData(Durability.Memory, 10_000)]
    public async Task The_commit_of_one_proposal_never_answers_the_next_one(Durability level, int proposals)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        Group leader = cluster.Group(await cluster.LeaderAsync());
        LineCoordinate[][] places = await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => Task.Run(async () =>
        {
            byte[] command = new byte[8];
            var taken = new LineCoordinate[proposals];
            for (int i = 0; i < proposals; i++)
            {
                Receipt receipt = await leader.ProposeAsync(command, level);

                // The followers may be faster than the leader's own medium.
                Assert.True(receipt.Outcome is Outcome.Acknowledged or Outcome.Committed, receipt.ToString());
                taken[i] = receipt.Coordinate;
            }

            return taken;
        }))).Within(TimeSpan.FromMinutes(2));
        Assert.Equal(Callers * proposals, places.SelectMany(static taken => taken).Distinct().Count());
    }

    /// <summary>Tickets at these levels, polled once and then awaited: each has an entry of its own.</summary>
    [SimulatedTheory]
    [InlineData(Durability.LocalDurable, 500)]
    [InlineData(Durability.Memory, 5_000)]
    public async Task Tickets_are_answered_once_at_the_level_of_their_group(Durability level, int rounds)
    {
        GroupOptions options = GroupOptions.Raft() with { Durability = level };
        await using Cluster cluster = await Cluster.OpenAsync(3, group: options);
        Group leader = cluster.Group(await LeaderAsync(cluster));
        var places = new HashSet<LineCoordinate>();
        var tickets = new ProposalTicket[8];
        for (int round = 0; round < rounds; round++)
        {
            for (int i = 0; i < tickets.Length; i++)
            {
                Assert.True(leader.TryPropose(new byte[8], out tickets[i], out Refusal refusal), refusal.ToString());
            }

            for (int i = 0; i < tickets.Length; i++)
            {
                Receipt receipt = default;
                if (!leader.TryTake(tickets[i], default, out receipt))
                {
                    receipt = await leader.TakeAsync(tickets[i]).AsTask().Within(TimeSpan.FromMinutes(1));
                }

                Assert.True(receipt.Outcome is Outcome.Acknowledged or Outcome.Committed, receipt.ToString());
                Assert.True(places.Add(receipt.Coordinate), $"{receipt.Coordinate} was named twice");
            }
        }
    }

    private static async Task<uint> LeaderAsync(Cluster cluster)
    {
        while (cluster.Group(1).Status.Leader == 0)
        {
            _ = await cluster.Group(1).ProposeAsync(new byte[8]);
        }

        return cluster.Group(1).Status.Leader;
    }
}
