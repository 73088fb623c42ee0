using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>All times are simulated.</summary>
public class LivenessTests
{
    private const long Hop = Cluster.Hop;
    private const long Timeout = Cluster.Timeout;

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(4, 0)]
    [InlineData(4, 1)]
    [InlineData(7, 3)]
    [InlineData(64, 0)]
    public void Bft_A_healthy_group_commits_without_timeouts_and_becomes_idle(int members, int rounds)
    {
        var cluster = new Cluster(members, rounds);
        cluster.Commit(cluster.Nodes[^1].Submit(), (rounds == 1 ? 8 : 7) * Hop);
        cluster.Run(2 * Hop);
        Assert.All(cluster.Nodes, node => Assert.Equal(long.MaxValue, node.Core.Deadline));
    }

    [Fact]
    public void Bft_L01_A_request_replaces_a_leader_that_died_while_idle()
    {
        var cluster = new Cluster();
        cluster.Commit(cluster[2].Submit());
        cluster[0].IsUp = false;
        cluster.Run(10 * Timeout);
        Assert.Equal(1UL, cluster[2].Core.Term);
        cluster.Commit(cluster[2].Submit(), cluster.Options.RetryNs + Timeout + (10 * Hop));
    }

    [Fact]
    public void Bft_L02_Batches_in_flight_commit_once_whenever_the_leader_dies()
    {
        for (long delay = 0; delay < 10 * Hop; delay += Hop / 4)
        {
            var cluster = new Cluster();
            cluster.Busy = cluster.Nodes;
            (uint, ulong) first = cluster[2].Submit();
            cluster.Run(delay);
            cluster[0].IsUp = false;
            cluster.Commit(cluster[2].Submit(), 2 * Timeout);
            Assert.True(cluster[3].Has(first));
        }
    }

    [Fact]
    public void Bft_L03_After_f_dead_leaders_the_next_one_commits()
    {
        var cluster = new Cluster(10);
        cluster[0].IsUp = cluster[1].IsUp = cluster[2].IsUp = false;
        cluster.Commit(cluster[9].Submit());
        Assert.Equal(4UL, cluster[9].Core.Term);
    }

    [Fact]
    public void Bft_L04_Terms_converge_when_loss_ends()
    {
        for (ulong seed = 0; seed < 10; seed++)
        {
            var random = new Prng(seed);
            var cluster = new Cluster(7);
            cluster.Busy = cluster.Nodes;
            cluster.Filter = (_, to, type, _) => type != MessageType.HotStuffProposal && random.Chance(1, 2)
                && to.Index != 6 && (to.Index != 5 || to.Core.Term < 2);
            cluster.RunUntil(() => cluster[0].Core.Term >= 4);
            Assert.Equal(1UL, cluster[6].Core.Term);
            cluster.Filter = null;
            cluster.RunUntil(() => cluster.Nodes.All(node => node.Core.Term == cluster[0].Core.Term), 2 * Timeout);
            cluster.Commit(cluster[6].Submit());
        }
    }

    [Fact]
    public void Bft_L05_Timeouts_inflated_at_some_replicas_return_to_the_base()
    {
        var liar = new Adversary(terms: 6);
        Cluster cluster = liar.Cluster;
        for (ulong term = 1; term < 6; term++)
        {
            byte[] message = Forger.Certificates(Forger.Genesis, liar.TimeOut(term, 2, 3));
            _ = liar.Send(2, MessageType.HotStuffCertificates, message);
            _ = liar.Send(3, MessageType.HotStuffCertificates, message);
        }

        liar.Heal();
        cluster[0].Restart();
        for (int i = 0; i < 10; i++)
        {
            cluster.Commit(cluster[3].Submit(), 10 * Hop);
        }

        cluster[1].IsUp = false;
        cluster.Commit(cluster[3].Submit(), 2 * Timeout);
    }

    [Fact]
    public void Bft_L05_The_timeout_adapts_to_a_disk_slower_than_the_base()
    {
        var cluster = new Cluster { DiskLatency = 3 * Timeout };
        cluster.Busy = cluster.Nodes;
        cluster.Run(400 * Timeout);
        (ulong term, int height) = (cluster[0].Core.Term, cluster[0].Log.Count);
        cluster.RunUntil(() => cluster[0].Log.Count > height + 50);
        Assert.Equal(term, cluster[0].Core.Term);
    }

    [Fact]
    public void Bft_L06_Timeouts_and_hidden_batches_from_f_members_do_not_end_a_term()
    {
        var cluster = new Cluster(7);
        var forge = new Forger(cluster);
        Array.ForEach(cluster.Nodes[5..], node => node.IsUp = node.IsHonest = false);
        for (int i = 1; i <= 10; i++)
        {
            foreach (Node node in cluster.Nodes[1..5])
            {
                _ = node.Core.Receive(6, MessageType.HotStuffTimeout, forge.Timeout(5, (ulong)i));
                _ = node.Core.Receive(7, MessageType.HotStuffTimeout, forge.Timeout(6, 1));
                _ = node.Core.Receive(7, MessageType.HotStuffBatch, forge.Batch(6, i));
            }

            cluster.Run(2 * Timeout);
            cluster.Commit(cluster[1].Submit(), 7 * Hop);
        }

        Assert.Equal(1UL, cluster[1].Core.Term);
    }

    [Fact]
    public void Bft_L07_A_leader_just_inside_the_timeout_is_replaced()
    {
        var cluster = new Cluster();
        cluster.Busy = cluster.Nodes;
        cluster.Run(10 * Hop);
        int before = cluster[2].Log.Count;
        cluster.Latency = (from, _) => from.Index == 0 ? Timeout * 9 / 10 : Hop;
        cluster.RunUntil(() => cluster[2].Core.Term == 2, 7 * Timeout);
        Assert.True(cluster[2].Log.Count > before + 3);
        cluster.Commit(cluster[2].Submit(), Timeout);
    }

    [Fact]
    public void Bft_L08_A_censored_batch_commits_in_the_next_term()
    {
        var cluster = new Cluster { Filter = (_, to, type, _) => to.Index != 0 || type != MessageType.HotStuffBatch };
        cluster.Busy = [cluster[0]];
        cluster.Commit(cluster[3].Submit(), 3 * Timeout);
        Assert.Equal(2UL, cluster[3].Core.Term);
        Assert.True(cluster[3].Log.Count > 20);
    }

    [Fact]
    public void An_overdue_batch_is_neither_relayed_nor_proposed_by_a_member_that_accepted_it_in_time()
    {
        var cluster = new Cluster { Deadline = 5 * Timeout, Filter = (from, to, _, _) => from.Index + to.Index == 5 };
        (uint, ulong) late = cluster[3].Submit([Node.Perishable]);
        cluster.Run(6 * Timeout);
        cluster.Filter = null;
        cluster.Commit(cluster[1].Submit());
        cluster.Run(50 * Timeout);
        Assert.DoesNotContain(cluster.Nodes, node => node.Has(late));
    }

    [Fact]
    public void Bft_L08_Full_queues_share_the_blocks_and_keep_the_leader()
    {
        var cluster = new Cluster { Latency = (_, _) => Timeout / 8 };
        byte[] body = new byte[BatchHeader.MaxBodyBytes];
        (uint, ulong)[] batches = [.. Enumerable.Range(0, 28).Select(i => cluster[i % 4].Submit(body))];
        Assert.False(cluster[1].Core.TrySubmit(body, out _));
        Array.ForEach(batches, batch => cluster.Commit(batch));
        Assert.All(batches[..4], batch => Assert.InRange(cluster.Monitor.HeightOf(batch), 1, 5));
        Assert.Equal(1UL, cluster[3].Core.Term);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Bft_L09_A_leader_with_one_way_links_is_replaced(bool receives)
    {
        var cluster = new Cluster { Filter = (from, to, _, _) => (receives ? from : to).Index != 0 };
        (uint, ulong) batch = cluster[2].Submit();
        cluster.RunUntil(() => cluster[2].Has(batch), 2 * Timeout);
        Assert.Equal(2U, cluster[2].Core.Leader);
    }

    [Fact]
    public void Bft_L09_Losing_any_one_message_causes_no_timeout()
    {
        for (int lost = 0; lost < 14; lost++)
        {
            int sent = 0;
            var cluster = new Cluster { Filter = (_, _, type, _) => type != 0 && sent++ != lost };
            cluster[3].IsUp = false;
            cluster.Commit(cluster[2].Submit(), Timeout / 2);
            Assert.True(sent > lost);
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Bft_L09_Slow_links_carry_large_batches_about_once(int origins)
    {
        long sent = 0;
        var cluster = new Cluster { Latency = (_, _) => Timeout / 5 };
        cluster.Filter = (_, _, _, message) => (sent += message.Length) >= 0;
        byte[] body = new byte[BatchHeader.MaxBodyBytes];

        (uint, ulong)[] batches = [.. Enumerable.Range(0, 7 * origins).Select(i => cluster[1 + (i / 7)].Submit(body))];
        Array.ForEach(batches, batch => cluster.Commit(batch));

        // The minimum is one copy to the leader and one to each follower.
        Assert.InRange((double)sent / body.Length / batches.Length, 4, 6);
    }

    [Fact]
    public void Bft_L09_Lost_large_batches_and_proposals_are_sent_again_before_the_timeout()
    {
        foreach (MessageType lost in (MessageType[])[MessageType.HotStuffBatch, MessageType.HotStuffProposal])
        {
            var cluster = new Cluster();
            cluster.Filter = (_, _, type, _) => type != lost || cluster.Now > 10 * Hop;
            cluster[3].IsUp = false;
            (uint, ulong)[] batches = [.. Enumerable.Range(0, 3).Select(_ => cluster[2].Submit(new byte[100_000]))];

            Array.ForEach(batches, batch => cluster.Commit(batch, Timeout));

            Assert.InRange(cluster.Now, Timeout / 2, 3 * Timeout);
            Assert.Equal(1UL, cluster[2].Core.Term);
        }
    }

    [Fact]
    public void Bft_L10_Rotating_leaders_commit_in_every_rotation_with_one_dead()
    {
        var cluster = new Cluster(rounds: 1);
        cluster.Busy = cluster.Nodes;
        cluster[3].IsUp = false;
        for (ulong rotation = 1; rotation <= 20; rotation++)
        {
            int before = cluster[0].Log.Count;
            cluster.RunUntil(() => cluster[0].Core.Term > 4 * rotation, 3 * Timeout / 2);
            Assert.True(cluster[0].Log.Count > before);
        }
    }
}
