using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Counts the message delays of HotStuff calls in virtual time, on links of 50 ms each way.</summary>
public sealed class MessageDelayTests
{
    private const long DelayNs = 50 * Bft.Millisecond;

    [Theory]
    [InlineData(4, 1, 4)]
    [InlineData(4, 3, 5)]
    [InlineData(7, 6, 5)]
    public void A_write_takes_four_delays_at_the_leader_and_five_at_a_follower(int members, uint origin, int delays)
    {
        using RealCluster cluster = Start(members);

        double[] taken = Measure(
            cluster, () => Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(origin)).Outcome));

        // A write can wait for the round of a checkpoint.
        Assert.InRange(taken[taken.Length / 2], delays, delays + 0.1);
    }

    [Theory]
    [InlineData(4, 1)]
    [InlineData(4, 3)]
    [InlineData(7, 6)]
    public void A_read_takes_two_delays_and_writes_nothing(int members, uint reader)
    {
        using RealCluster cluster = Start(members);
        ulong[] LogEnds() => [.. cluster.HotStuff!.Replicas.Select(static it => it.Loop.Shard.Log.DurableEnd)];
        ulong[] before = LogEnds();

        double[] taken = Measure(
            cluster, () => Assert.True(cluster.Await(cluster.ReadAsync(reader)).Point.Certificate.IsValid));
        cluster.RunFor(Bft.Second);

        Assert.All(taken, static delays => Assert.InRange(delays, 2, 2.1));
        Assert.Equal(before, LogEnds());
    }

    [Fact]
    public void Overlapping_reads_under_steady_writes_take_at_most_three_delays()
    {
        using RealCluster cluster = Start(4);
        var reads = new Task<QueryResult<int>>[200];
        for (int i = 0; i < reads.Length; i++)
        {
            _ = cluster.WriteAsync(2);
            reads[i] = cluster.ReadAsync(3);
            cluster.RunFor(DelayNs / 10);
            Assert.True(i < 30 || reads[i - 30].IsCompleted, $"read {i - 30} is late");
        }

        Assert.All(reads, read => Assert.True(cluster.Await(read).Point.IsGranted));
    }

    private static RealCluster Start(int members)
    {
        var cluster = new RealCluster(
            new Conditions { Kind = Replicated.HotStuff, Replicas = members, RoundTripsMs = [100], JitterPercent = 0 });
        cluster.Settle();
        cluster.RunFor(2 * Bft.Second);
        _ = cluster.Await(cluster.WriteAsync(1));
        cluster.RunFor(5 * Bft.Second);
        Assert.Equal(1u, cluster.Leader);
        return cluster;
    }

    /// <returns>The delays that each of several calls took, in ascending order.</returns>
    private static double[] Measure(RealCluster cluster, Action call)
    {
        double[] delays = new double[21];
        for (int i = 0; i < delays.Length; i++)
        {
            long start = cluster.Now;
            call();
            delays[i] = (double)(cluster.Now - start) / DelayNs;
        }

        return [.. delays.Order()];
    }
}
