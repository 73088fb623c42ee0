using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using CoreEngine.Simulation.Monitoring;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: a follower that forms a quorum with its leader completes a call in one round trip. Method: clusters with
/// default options on real links, in simulated time, led by replica 1.
/// </summary>
public sealed class OneRoundTripTests
{
    [Theory]
    [InlineData(2u, 60, 0)]
    [InlineData(3u, 120, 0)]
    [InlineData(2u, 60, 5)]
    public void AFollowerOfThree_WritesAndReadsInOneRoundTrip(uint follower, int roundTripMs, int idleSeconds)
    {
        using RealCluster cluster = Settled(3, 60, 120, 150);
        for (int i = 0; i < 3; i++)
        {
            cluster.RunFor(idleSeconds * Second);
            Assert.InRange(WriteMs(cluster, follower), roundTripMs, roundTripMs + 3);
            cluster.RunFor(idleSeconds * Second);
            Assert.InRange(ReadMs(cluster, follower), roundTripMs, roundTripMs + 3);
        }

        Assert.Equal(FeatureLevels.Newest, cluster.GroupOf(1).FeatureLevel);
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(3u)]
    public void AReadBesideAFollowersWrite_TakesOneRoundTrip(uint reader)
    {
        using RealCluster cluster = Settled(3, 60);
        for (int delayMs = 0; delayMs < 100; delayMs += 10)
        {
            Task<Receipt> write = cluster.WriteAsync(2);
            cluster.RunFor(delayMs * Millisecond);
            Assert.InRange(ReadMs(cluster, reader), 60, 63);
            Assert.Equal(Outcome.Committed, cluster.Await(write).Outcome);
        }
    }

    [Fact]
    public void AFollowersWriteBehindABacklog_DelaysNoReadAtTheLeader()
    {
        using var cluster = new RealCluster(new() { RoundTripsMs = [40], UplinksMbit = [10] });
        cluster.Settle();
        cluster.RunFor(2 * Second);
        for (int i = 0; i < 4; i++)
        {
            _ = cluster.WriteAsync(1, 400_000);
        }

        Task<Receipt> write = cluster.WriteAsync(2);
        cluster.RunFor(100 * Millisecond);
        Assert.InRange(ReadMs(cluster, 1), 40, 200);
        Assert.False(write.IsCompleted);
    }

    [Fact]
    public void PathsThatBecomeLong_AreNoticedWithTheNextKeepAlive()
    {
        using RealCluster cluster = Settled(3, 0.2);
        foreach (uint follower in cluster.Ids[1..])
        {
            cluster.Links.SetRoundTrip(1, follower, 60 * Millisecond);
            cluster.Links.SetRoundTrip(follower, 1, 60 * Millisecond);
        }

        cluster.RunFor(620 * Millisecond);
        Assert.InRange(WriteMs(cluster, 2), 60, 63);
    }

    [Fact]
    public void AFollowerOfFive_TakesTwoRoundTrips()
    {
        using RealCluster cluster = Settled(5, 60);
        Assert.InRange(WriteMs(cluster, 2), 120, 123);
        Assert.InRange(ReadMs(cluster, 2), 120, 123);
    }

    [Fact]
    public void ALeaderWithANearQuorum_TakesTheShortcutOnlyForReads()
    {
        using RealCluster cluster = Settled(3, 1, 60, 60);
        Assert.InRange(WriteMs(cluster, 2) + ReadMs(cluster, 2), 3, 5);
        Assert.InRange(WriteMs(cluster, 3) + ReadMs(cluster, 3), 121, 124);
        Assert.Equal(0ul, cluster.Raft![1].Core.LeaderDurable);
        Assert.NotEqual(0, cluster.Raft.Monitors.Rare[RareState.ReadWithoutRound]);
    }

    private static RealCluster Settled(int replicas, params double[] roundTripsMs)
    {
        var cluster = new RealCluster(new() { Replicas = replicas, RoundTripsMs = roundTripsMs, JitterPercent = 0 });
        cluster.Settle();
        cluster.RunFor(Second / 2);
        return cluster;
    }

    private static double WriteMs(RealCluster cluster, uint replica)
    {
        long start = cluster.Now;
        Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(replica)).Outcome);
        return (double)(cluster.Now - start) / Millisecond;
    }

    private static double ReadMs(RealCluster cluster, uint replica)
    {
        long start = cluster.Now;
        Assert.True(cluster.Await(cluster.ReadAsync(replica)).Point.IsGranted);
        return (double)(cluster.Now - start) / Millisecond;
    }
}
