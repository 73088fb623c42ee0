using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Efficiency;
using CoreEngine.Simulation.Tests.Byzantine;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: snapshots, HotStuff and documents send their data once and fill the link, on thin and on long paths. Method:
/// clusters on real links, in simulated time, counting the bytes that reach a replica.
/// </summary>
public sealed class SlowPathTests
{
    private const int Megabyte = 1_000_000;

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void ASnapshot_CrossesAThinLinkOnce_AndResumesAfterABreak(bool isHotStuff, bool breaks)
    {
        using RealCluster cluster = LeaveBehind(isHotStuff, 10 * Megabyte, roundTripMs: 300, mbit: 5);
        uint late = cluster.Ids[^1];
        long before = cluster.Links.DataBytesTo(late);

        cluster.Start(late);
        cluster.RunFor(8 * Second);
        foreach (uint peer in breaks ? cluster.Ids[..^1] : [])
        {
            cluster.Links.Reset(peer, late, Second);
        }

        Assert.True(cluster.TryRunUntil(() => HasRestored(cluster), (breaks ? 20 : 15) * Second), cluster.ToString());
        Assert.InRange(cluster.Links.DataBytesTo(late) - before, 10 * Megabyte, (breaks ? 12 : 10.5) * Megabyte);
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public void ASnapshot_FillsALongLink(bool isHotStuff)
    {
        using RealCluster cluster = LeaveBehind(isHotStuff, 60 * Megabyte, roundTripMs: 150, mbit: 160);
        uint late = cluster.Ids[^1];
        long before = cluster.Links.DataBytesTo(late);
        cluster.Start(late);
        Assert.True(cluster.TryRunUntil(() => cluster.Links.DataBytesTo(late) > before + (25 * Megabyte), 10 * Second));

        // The link carries 30 MB in 1.5 s.
        Assert.True(cluster.TryRunUntil(() => cluster.Links.DataBytesTo(late) > before + (55 * Megabyte), 2 * Second));
    }

    [Theory]
    [InlineData(300, 0.5, 10_000, 16)]
    [InlineData(0.2, 500, 10_000, 1000)]
    [InlineData(300, 500, 5, 200_000)]
    [InlineData(20, 1, 5, 200_000)]
    [InlineData(150, 1, 10_000, 200_000)]
    public void HotStuff_KeepsItsLeader_AndSendsEachBlockOnce(double roundTripMs, double fsync, double mbit, int bytes)
    {
        using var cluster = new RealCluster(Signed with
        {
            RoundTripsMs = [roundTripMs],
            FsyncsMs = [fsync],
            UplinksMbit = [mbit],
        });
        cluster.Settle();
        cluster.RunFor(5 * Second);
        long before = cluster.Links.DataBytesTo(4);

        for (int round = 0; round < 4; round++)
        {
            Task<Receipt>[] writes = [cluster.WriteAsync(2, bytes), cluster.WriteAsync(3, bytes)];
            Assert.All(writes, write => Assert.Equal(Outcome.Committed, cluster.Await(write).Outcome));
            cluster.RunFor(round * Second);
        }

        Assert.Equal(1u, cluster.Leader);
        Assert.All(cluster.Ids, id => Assert.Equal(1UL, cluster.HotStuff![id].Status.Term));
        Assert.InRange(cluster.Links.DataBytesTo(4) - before, 8 * bytes, (8.5 * bytes) + 80_000);
    }

    [Theory]
    [InlineData(false, 600)]
    [InlineData(true, 5000)]
    public void HotStuff_ReplacesADeadLeaderAtOnce_AndOneThatClaimsATransferInBoundedTime(bool stalls, int withinMs)
    {
        using var cluster = new RealCluster(Signed);
        cluster.Settle();
        cluster.RunFor(Second);
        foreach (uint peer in cluster.Ids[1..])
        {
            cluster.Links.Stall(1, peer, IO.Transport.Lane.Bulk);
        }

        if (!stalls)
        {
            cluster.Kill(1);
        }

        Task<Receipt>[] writes = [cluster.WriteAsync(2, 20_000), cluster.WriteAsync(3, 20_000)];

        Assert.Equal(Outcome.Committed, cluster.Await(writes[0], withinMs * Millisecond).Outcome);
        Assert.Equal(2u, cluster.Leader);
    }

    [Fact]
    public void HotStuff_StreamsALargeBlock_ToAReplicaThatSendsNoStatus()
    {
        // A replica reports only to the members that it knows, and its source may have joined since.
        using var world = new ByzantineWorld(new ByzantineOptions { HasDefaultLimits = true });
        world.StartAll();
        world.Commit(1);
        world[4].Crash();
        world.Commit(1, padding: 262_100);
        for (int i = 0; i < 20; i++)
        {
            world.Commit(1);
        }

        ulong applied = world[1].Group.Frontiers.Applied;
        world[4].Outgoing = static frame => frame.Type == Protocol.MessageType.HotStuffStatus ? null : frame;
        world[4].Start();
        world.RunFor(2 * Second);

        Assert.InRange(world[4].Group.Frontiers.Applied, applied, ulong.MaxValue);
    }

    [Theory]
    [InlineData(300, 1, 5, 16, 250_000, 18)]
    [InlineData(20, 500, 5, 100, 40_000, 18)]
    [InlineData(150, 1, 10_000, 600, 50_000, 5)]
    public void ADocument_SendsItsChangesOnce_AtTheRateOfTheLink(
        double roundTripMs, double fsyncMs, double mbit, int changes, int bytes, int withinSeconds)
    {
        using var cluster = new RealCluster(new Conditions
        {
            Kind = Replicated.Document,
            RoundTripsMs = [roundTripMs],
            FsyncsMs = [0.5, fsyncMs, fsyncMs],
            UplinksMbit = [mbit],
        });
        cluster.Settle();
        cluster.RunFor(5 * Second);
        long before = cluster.Links.DataBytesTo(3);

        for (int i = 0; i < changes; i++)
        {
            Assert.Equal(Outcome.Acknowledged, cluster.Await(cluster.ChangeAsync(1, bytes, $"r{i}")).Outcome);
        }

        Assert.True(cluster.TryRunUntil(() => HasDocumentConverged(cluster), withinSeconds * Second));
        cluster.RunFor(5 * Second);
        Assert.InRange(cluster.Links.DataBytesTo(3) - before, changes * bytes, 1.1 * changes * bytes);
    }

    private static Conditions Signed => new() { Kind = Replicated.HotStuff, Replicas = 4 };

    private static bool HasRestored(RealCluster cluster) =>
        cluster.GroupOf(cluster.Ids[^1]).Runtime.Snapshots.Restored > 0;

    private static bool HasDocumentConverged(RealCluster cluster) => cluster.Ids.All(
        id => cluster.Raft![id].Document!.State!.Vector.Equals(cluster.Raft[1].Document!.State!.Vector));

    /// <summary>The last replica is down, and the others have trimmed what it lacks.</summary>
    private static RealCluster LeaveBehind(bool isHotStuff, int snapshotBytes, int roundTripMs, int mbit)
    {
        var cluster = new RealCluster((isHotStuff ? Signed : new Conditions()) with
        {
            RoundTripsMs = [roundTripMs],
            UplinksMbit = [mbit],
            SnapshotBytes = snapshotBytes,
        });
        cluster.Settle();
        cluster.Kill(cluster.Ids[^1]);
        cluster.RunFor(Second);
        for (int i = 0; i < 20; i++)
        {
            Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(1)).Outcome);
        }

        foreach (uint id in cluster.Running)
        {
            var done = new TaskCompletionSource<SnapshotResult>();
            cluster.GroupOf(id).Runtime.Snapshots.Request(done);
            cluster.Wake(id);
            _ = cluster.Await(done.Task);
        }

        cluster.RunFor(2 * Second);
        return cluster;
    }
}
