using System.Linq;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>The signature work for one batch, summed over four replicas, and when it is done.</summary>
public sealed class CostTests
{
    /// <summary>Each of two views has one proposal and four votes. Three followers check the proposal, the leader two
    /// votes, and the followers the QC's three votes except their own: 3 + 2 + 7.</summary>
    [Theory]
    [InlineData(0, 11, 24)]
    [InlineData(1, 11, 27)]
    [InlineData(3, 11, 26)]
    public void A_batch_costs_no_repeated_or_surplus_check(int origin, int signatures, int verifications)
    {
        Cluster cluster = Settled();
        (long signed, long verified) = Totals(cluster);

        cluster.Commit(cluster[origin].Submit());
        cluster.Run(10 * Cluster.Hop);

        Assert.Equal((signed + signatures, verified + verifications), Totals(cluster));
    }

    [Fact]
    public void A_vote_is_signed_while_its_write_is_in_flight()
    {
        Cluster cluster = Settled();
        Node follower = cluster[1];
        (long signed, byte[] durable) = (follower.Committee.Signatures, follower.Disk.Safety);

        _ = cluster[0].Submit();
        cluster.RunUntil(() => follower.Committee.Signatures > signed);

        Assert.Same(durable, follower.Disk.Safety);
    }

    [Fact]
    public void An_origin_checks_a_forged_vote_once_and_commits_without_the_leaders_QC()
    {
        Cluster cluster = Settled();
        Node origin = cluster[3];
        cluster.Filter = (from, to, type, body) =>
        {
            if (from.Index == 0 && to == origin && type == MessageType.HotStuffVote)
            {
                _ = origin.Core.Receive(from.Replica, type, [.. body[..^1], (byte)(body[^1] ^ 1)]);
            }

            return type != MessageType.HotStuffCertificates;
        };

        (uint, ulong) batch = origin.Submit();
        cluster.RunUntil(() => origin.Has(batch), 6 * Cluster.Hop);

        Assert.True(cluster[1].Core.Import(origin.Log[^1].Encoded, origin.Log[^1].Proof), "invalid proof");
        Assert.Equal(1, origin.Core.Dropped(DropReason.Forged));
    }

    [Fact]
    public void A_read_costs_three_signatures_and_two_checks()
    {
        Cluster cluster = Settled();
        cluster[1].Read();
        cluster.Run(10 * Cluster.Hop);
        (long signed, long verified) = Totals(cluster);

        cluster[1].Read();
        cluster.Run(2 * Cluster.Hop);

        Assert.False(cluster[1].IsReading);
        Assert.Equal((signed + 3, verified + 2), Totals(cluster));
    }

    private static Cluster Settled()
    {
        var cluster = new Cluster();
        cluster.Commit(cluster[0].Submit());
        cluster.Run(10 * Cluster.Hop);
        return cluster;
    }

    private static (long Signed, long Verified) Totals(Cluster cluster) => (
        cluster.Nodes.Sum(static node => node.Committee.Signatures),
        cluster.Nodes.Sum(static node => node.Committee.Verifications));
}
