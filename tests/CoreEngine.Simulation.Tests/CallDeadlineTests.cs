using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: calls end in time on slow disks and long or thin links, and overload is refused. Method: clusters on real
/// links, in simulated time.
/// </summary>
public sealed class CallDeadlineTests
{
    /// <summary>The default timeout, and the period at which it is checked.</summary>
    private const long TimeoutNs = (10 * Second) + (100 * Millisecond);

    [Fact]
    public void AWriteAtAFollowerWhoseDiskHangs_CommitsThroughTheOthers()
    {
        using RealCluster cluster = Settled(new Conditions());
        cluster.HangDisk(3);
        for (int i = 0; i < 3; i++)
        {
            Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(3), 10 * Millisecond).Outcome);
        }
    }

    [Fact]
    public void ChangesOfADocumentWhoseDiskHangs_EndInTime()
    {
        using RealCluster cluster = Settled(new Conditions { Kind = Replicated.Document });
        cluster.HangDisk(3);
        Task<DocumentReceipt> first = cluster.ChangeAsync(3);
        cluster.RunFor(Second);
        Assert.Equal(Outcome.Unknown, cluster.Await(cluster.ChangeAsync(3), TimeoutNs).Outcome);
        Assert.Equal(Outcome.Unknown, cluster.Await(first, 0).Outcome);
    }

    [Fact]
    public void WritesToHotStuffOnHungDisks_EndInTime()
    {
        using RealCluster cluster = Settled(new Conditions { Kind = Replicated.HotStuff, Replicas = 4 });
        Array.ForEach(cluster.Ids, id => cluster.HangDisk(id));
        List<Call> calls = Offer(cluster, [2], 16, 300 * Millisecond, 4 * Second);
        Assert.All(calls, static call => Assert.NotEqual(Outcome.Committed, call.Outcome));
        Assert.Equal(Outcome.Refused, calls[^1].Outcome);
    }

    [Fact]
    public void TimeInTheQueue_CountsTowardsTheTimeout()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [20], UplinksMbit = [10_000, 2, 10_000] });
        Task<Receipt> large = cluster.WriteAsync(2, 500_000);
        long began = cluster.Now;
        Task<Receipt> queued = cluster.WriteAsync(2, 500_000);
        Assert.Equal(Outcome.Committed, cluster.Await(large).Outcome);
        cluster.Links.SetUplink(2, 20_000);
        Assert.InRange(cluster.Now - began, 2 * Second, 4 * Second);
        Assert.Equal(Outcome.Unknown, cluster.Await(queued, began + TimeoutNs - cluster.Now).Outcome);
    }

    [Fact]
    public void ManyReadsAtAFarFollower_TakeTwoRoundTrips()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [300] });
        _ = cluster.Await(cluster.WriteAsync(1));
        var reads = new Queue<(Task<QueryResult<int>> Result, long BeganNs)>();
        for (int i = 0; i < 2000; i++)
        {
            reads.Enqueue((cluster.ReadAsync(2), cluster.Now));
            cluster.RunFor(Millisecond);
            while (reads.Count > 0 && reads.Peek().Result.IsCompleted)
            {
                Assert.True(cluster.Await(reads.Dequeue().Result).Point.IsGranted);
            }

            Assert.InRange(cluster.Now - reads.Peek().BeganNs, 0, 680 * Millisecond);
        }
    }

    [Theory]
    [InlineData(1, 500)]
    [InlineData(300, 300)]
    [InlineData(300, 500)]
    public void AReadAtANewLeader_WaitsForItsFirstCommit(double roundTripMs, double fsyncMs)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [roundTripMs], FsyncsMs = [1] });
        Array.ForEach(cluster.Ids, id => cluster.SetDisk(id, fsyncMs, 1e9));
        cluster.Links.Stall(1, 3, Lane.Bulk);
        _ = cluster.Await(cluster.WriteAsync(1));
        cluster.Kill(1);
        Assert.True(cluster.TryRunUntil(() => cluster.Raft![2].IsLeader, 10 * Second));
        Assert.Equal(RefusalCode.None, cluster.Await(cluster.ReadAsync(2)).Point.Refusal.Code);
    }

    [Theory]
    [InlineData(1, 500)]
    [InlineData(300, 1)]
    [InlineData(150, 300)]
    [InlineData(300, 500)]
    public void TheTransferBeforeALeadersRemoval_HasTimeToSucceed(double roundTripMs, double fsyncMs)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [roundTripMs], FsyncsMs = [fsyncMs] });
        Task<TransferResult>? transfer = null;
        for (int i = 0; transfer is not { IsCompleted: true } && i < 1000; i++)
        {
            _ = cluster.WriteAsync(1);
            cluster.RunFor(20 * Millisecond);
            TimeSpan timeout = TransferTimeout.Of(cluster.GroupOf(1).Runtime.Context);
            transfer = i == 200 ? cluster.Raft![1].TransferAsync(0, timeout.Ticks * 100) : transfer;
        }

        Assert.Equal(RefusalCode.None, cluster.Await(transfer!, 0).Refusal.Code);
    }

    [Fact]
    public void AReadLostWithItsConnection_IsRequestedAgain()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [30] });
        Task<QueryResult<int>> read = cluster.ReadAsync(2);
        cluster.RunFor(5 * Millisecond);
        cluster.Links.Reset(1, 2);
        Assert.True(cluster.Await(read, 250 * Millisecond).Point.IsGranted);
    }

    [Fact]
    public void AfterAReset_AWriteThatArrivedCommits_AndALostOneIsRefused()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [30], FsyncsMs = [100] });
        Task<Receipt> arrived = cluster.WriteAsync(2);
        cluster.RunFor(30 * Millisecond);
        cluster.Links.Stall(2, 1, Lane.Bulk);
        Task<Receipt> lost = cluster.WriteAsync(2);
        cluster.RunFor(10 * Millisecond);
        cluster.Links.Reset(1, 2);
        cluster.Links.Stall(2, 1, Lane.Bulk, isStalled: false);
        Assert.Equal(RefusalCode.LinkFull, cluster.Await(lost, 400 * Millisecond).Refusal.Code);
        Assert.Equal(Outcome.Committed, cluster.Await(arrived).Outcome);
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(5, 1, 1u)]
    [InlineData(5, 2, 1u, 2u, 3u)]
    [InlineData(50, 4, 1u, 2u, 3u)]
    public void Overload_IsRefused_AndTheReplicasShareTheLink(int mbit, int ratioMax, params uint[] callers)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [30], UplinksMbit = [mbit] });

        // Each replica alone offers 1.6 times what the leader can send to two followers. On the faster link the leader
        // starts with a far larger window, and the windows need longer than this to converge.
        List<Call> calls = Offer(cluster, callers, 10_000 * mbit, 100 * Millisecond, 20 * Second);
        Assert.DoesNotContain(calls, static call => call.Outcome == Outcome.Unknown);
        Assert.Contains(calls, static call => call.Outcome == Outcome.Refused);
        int[] committed =
            [.. callers.Select(id => calls.Count(call => call.Replica == id && call.Outcome == Outcome.Committed))];
        Assert.InRange(committed.Sum(), 125, 190);
        Assert.True(committed.Max() <= ratioMax * committed.Min(), string.Join(", ", committed));
    }

    [Theory]
    [InlineData(1u, 300, 0.5)]
    [InlineData(2u, 300, 0.5)]
    [InlineData(1u, 1, 300)]
    public void ABurstOnAFastLink_IsNotRefused(uint replica, double roundTripMs, double fsyncMs)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [roundTripMs], FsyncsMs = [fsyncMs] });
        _ = cluster.Await(cluster.WriteAsync(replica));
        Task<Receipt>[] writes = [.. Enumerable.Range(0, 56).Select(_ => cluster.WriteAsync(replica, 65_536))];
        Assert.All(writes, write => Assert.Equal(Outcome.Committed, cluster.Await(write).Outcome));
    }

    private static RealCluster Settled(Conditions conditions)
    {
        var cluster = new RealCluster(conditions);
        cluster.Settle();
        return cluster;
    }

    /// <summary>Writes at a fixed rate, and asserts that every call ends within its timeout.</summary>
    private static List<Call> Offer(RealCluster cluster, uint[] callers, int bytes, long periodNs, long durationNs)
    {
        List<Call> calls = [];
        for (long end = cluster.Now + durationNs; cluster.Now < end + TimeoutNs; cluster.RunFor(periodNs))
        {
            if (cluster.Now < end)
            {
                calls.AddRange(callers.Select(id => new Call(id, cluster.Now, cluster.WriteAsync(id, bytes))));
            }

            Assert.DoesNotContain(calls, call => !call.Task.IsCompleted && cluster.Now > call.BeganNs + TimeoutNs);
        }

        return calls;
    }

    private sealed record Call(uint Replica, long BeganNs, Task<Receipt> Task)
    {
        internal Outcome Outcome => Task.Result.Outcome;
    }
}
