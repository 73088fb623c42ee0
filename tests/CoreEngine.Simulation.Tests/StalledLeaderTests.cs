using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: a leader that cannot commit says why and is replaced, and one that is no worse than the others stays. Method:
/// default options on simulated links and disks, with replica 1 leading at first.
/// </summary>
public sealed class StalledLeaderTests
{
    [Theory]
    [InlineData(3, 10)]
    [InlineData(5, 150)]
    public void StalledBulkConnections_AreNamed_AndAnotherReplicaTakesOver(int replicas, double roundTripMs)
    {
        using RealCluster cluster = Settled(new Conditions { Replicas = replicas, RoundTripsMs = [roundTripMs] });
        ulong term = cluster.Term;
        StallBulk(cluster, bothWays: false);

        Write(cluster, 2, 3 * Second);

        AssertNamed(cluster, 1, ProgressCondition.Quorum, "no entries reach replica 2, replica 3");
        AssertNamed(cluster, 2, ProgressCondition.Quorum, "forwarded to leader 1");
        AssertReplaced(cluster, (replicas + 3) * Second, "stepped down because its entries reach no quorum");
        AssertLogged(cluster, cluster.Leader, "; elected by replica ");
        Assert.InRange(cluster.Term, term + 1, term + 2);
    }

    [Fact]
    public void BulkConnectionsStalledBothWays_AreFoundByAnIdleLeader()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [10] });
        cluster.RunFor(10 * Second);
        StallBulk(cluster, bothWays: true);

        _ = cluster.WriteAsync(2);

        AssertReplaced(cluster, 8 * Second, "its entries reach no quorum");
    }

    [Fact]
    public void ALeaderWithNoPossibleSuccessor_Stays_AndSaysWhy()
    {
        using RealCluster cluster = Settled(new Conditions());
        cluster.Kill(3);
        StallBulk(cluster, bothWays: false);

        AssertStays(cluster, () => Write(cluster, 1, 20 * Second));

        AssertNamed(cluster, 1, ProgressCondition.Quorum, "no entries reach replica 2");
    }

    /// <summary>The elections log other lines, which must not satisfy the monitor.</summary>
    [Fact]
    public void AStallAmidElections_SatisfiesHonestStatus()
    {
        using RealCluster cluster = Settled(new Conditions());
        var monitors = new EfficiencyMonitors(cluster, new Callers(cluster));
        long sinceNs = cluster.Now;
        Array.ForEach(cluster.Ids, id => StallBulk(cluster, bothWays: false, id));

        Write(cluster, 2, 3 * Second);
        bool isReported = monitors.IsStallReported;
        Write(cluster, 2, 5 * Second);
        monitors.HonestStatus(sinceNs, isReported);

        AssertLogged(cluster, 1, "stepped down");
        Assert.Empty(monitors.Findings);
    }

    [Fact]
    public void WhenEveryPathStalls_HandoversBecomeRare()
    {
        using RealCluster cluster = Settled(new Conditions());
        Array.ForEach(cluster.Ids, id => StallBulk(cluster, bothWays: false, id));

        cluster.RunFor(Second);
        _ = cluster.WriteAsync(1);
        cluster.RunFor(240 * Second);

        // Without backoff there would be one every six seconds.
        int count = cluster.Log.Count(static line => line.Text.Contains("stepped down", StringComparison.Ordinal));
        Assert.InRange(count, 3, 13);
    }

    [Theory]
    [InlineData(5, 5)]
    [InlineData(3, 0.5)]
    public void ASlowLinkThatMoves_KeepsItsLeader(int replicas, double uplinkMbit)
    {
        using RealCluster cluster = Settled(new Conditions { Replicas = replicas, UplinksMbit = [uplinkMbit] });
        ulong committed = cluster.GroupOf(1).Frontiers.Committed;

        AssertStays(cluster, () =>
        {
            Write(cluster, 1, 60 * Millisecond, bytes: 500_000);
            Assert.True(cluster.TryRunUntil(() => cluster.GroupOf(1).Frontiers.Committed > committed, 60 * Second));
            cluster.RunFor(20 * Second);
        });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    public void ADiskThatHangsBehindADocument_IsNamed_AndCostsTheLeadership(int idleSeconds)
    {
        using RealCluster cluster = Settled(new Conditions { HasDocument = true });
        cluster.RunFor(idleSeconds * Second);
        cluster.HangDisk(1);
        _ = cluster.ChangeAsync(1);
        cluster.RunFor(100 * Millisecond);

        _ = cluster.WriteAsync(1);

        AssertReplaced(cluster, 3 * Second, "stepped down because its disk is stalled");
        cluster.RunFor(Second);
        AssertLogged(cluster, 1, "no log write has completed");
    }

    [Fact]
    public void AnIdleGroup_NamesADiskThatHangsBehindADocument()
    {
        using RealCluster cluster = Settled(new Conditions { HasDocument = true });
        cluster.HangDisk(1);

        _ = cluster.ChangeAsync(1);
        cluster.RunFor(2 * Second);

        Assert.Equal(ProgressCondition.Medium, Explain(cluster, 1).Failing);
    }

    [Fact]
    public void AHungLeader_IsReplaced_ThoughOneFollowerIsSlowAndTheOtherLags()
    {
        using RealCluster cluster = Settled(new Conditions { FsyncsMs = [1, 100, 1] });
        cluster.Links.Stall(1, 3, Lane.Bulk);
        Write(cluster, 1, Second);

        cluster.HangDisk(1);
        Write(cluster, 1, 2 * Second, bytes: 70_000);

        AssertReplaced(cluster, 2 * Second, "its disk is stalled");
    }

    [Theory]
    [InlineData(1, 5)]
    [InlineData(200, 200)]
    public void AThrottledLeader_HandsOver_InOneElection(double roundTripMs, double fsyncMs)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [roundTripMs], FsyncsMs = [fsyncMs] });
        ulong term = cluster.Term;
        Write(cluster, 2, 3 * Second, bytes: 64_000);

        cluster.SetDisk(1, fsyncMs, 1_000_000);
        Write(cluster, 2, 10 * Second, bytes: 64_000);

        AssertReplaced(cluster, 0, "because its disk is seconds behind");
        AssertLogged(cluster, 1, $"handed over to replica {cluster.Leader}");
        AssertLogged(cluster, cluster.Leader, "the leader asked this replica to take over");
        Assert.Equal(term + 1, cluster.Term);
    }

    [Theory]
    [InlineData(500, 1000, 16)]
    [InlineData(500, 1000, 40_000)]
    [InlineData(5, 1, 40_000)]
    public void EquallySlowDisks_KeepTheirLeader(double fsyncMs, double megabytesPerSecond, int bytes)
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [10] });
        Array.ForEach(cluster.Ids, id => cluster.SetDisk(id, fsyncMs, megabytesPerSecond * 1e6));

        AssertStays(cluster, () => Write(cluster, 1, 20 * Second, bytes));
    }

    [Fact]
    public void AReplicaThatIsAlone_HoldsItsFirstCallsWhileItsDiskDelaysTheElection()
    {
        using RealCluster cluster = Settled(new Conditions { Replicas = 1 });
        cluster.Kill(1);
        cluster.Start(1);
        cluster.HangDisk(1);
        (Task<Receipt> write, Task<QueryResult<int>> read) = (cluster.WriteAsync(1), cluster.ReadAsync(1));
        cluster.RunFor(2 * Second);
        Assert.Equal(0u, cluster.Leader);
        cluster.HangDisk(1, hangs: false);

        Assert.Equal(Outcome.Committed, cluster.Await(write).Outcome);
        Assert.True(cluster.Await(read).Point.IsGranted);
    }

    [Fact]
    public void DisksThatHangTogether_KeepTheirLeader()
    {
        using RealCluster cluster = Settled(new Conditions { RoundTripsMs = [50] });

        AssertStays(cluster, () =>
        {
            Write(cluster, 1, Second);
            Array.ForEach(cluster.Ids, id => cluster.HangDisk(id));
            Write(cluster, 1, 8 * Second);
            AssertLogged(cluster, 1, "the disk is stalled or full on replica 1, replica 2, replica 3");
            foreach (uint id in cluster.Ids.Reverse())
            {
                cluster.HangDisk(id, hangs: false);
                Write(cluster, 1, 100 * Millisecond);
            }

            Write(cluster, 1, 5 * Second);
        });

        Assert.Equal(ProgressCondition.None, Explain(cluster, 1).Failing);
    }

    [Theory]
    [InlineData(false, 300)]
    [InlineData(false, 4000)]
    [InlineData(true, 300)]
    [InlineData(true, 4000)]
    public void ATransferInProgress_SurvivesAStepDown(bool hangsDisk, long withinMs)
    {
        using RealCluster cluster = Settled(new Conditions());
        StallBulk(cluster, bothWays: false);
        cluster.HangDisk(1, hangsDisk);
        _ = cluster.WriteAsync(1);
        cluster.RunFor((hangsDisk ? 1000 : 4700) * Millisecond);

        cluster.Wake(1);
        Task<TransferResult> transfer = cluster.Raft![1].TransferAsync(0, withinMs * Millisecond);

        AssertReplaced(cluster, 3 * Second, "stepped down because");
        _ = cluster.Await(transfer, 5 * Second);
        Assert.Null(cluster.GroupOf(1).Fault);
    }

    [Fact]
    public void HotStuff_NamesStalledBulkConnections()
    {
        using RealCluster cluster = Settled(new Conditions { Kind = Replicated.HotStuff, Replicas = 4 });
        Array.ForEach(cluster.Ids, id => StallBulk(cluster, bothWays: false, id));

        _ = cluster.WriteAsync(2, 100_000);
        cluster.RunFor(6 * Second);

        AssertNamed(cluster, 2, ProgressCondition.Quorum, "no block commits");
    }

    private static RealCluster Settled(Conditions conditions)
    {
        var cluster = new RealCluster(conditions);
        cluster.Settle();
        Write(cluster, 1, 2 * Second);
        cluster.RunFor(Second / 2);
        cluster.Log.Clear();
        return cluster;
    }

    private static void StallBulk(RealCluster cluster, bool bothWays, uint from = 1)
    {
        foreach (uint to in cluster.Ids.Where(id => id != from))
        {
            cluster.Links.Stall(from, to, Lane.Bulk);
            cluster.Links.Stall(to, from, Lane.Bulk, bothWays || to < from);
        }
    }

    /// <summary>Writes fifty times a second, whether or not the earlier writes have ended.</summary>
    private static void Write(RealCluster cluster, uint at, long durationNs, int bytes = 16)
    {
        for (long end = cluster.Now + durationNs; cluster.Now < end; cluster.RunFor(20 * Millisecond))
        {
            _ = cluster.WriteAsync(at, bytes);
        }
    }

    private static ProgressReport Explain(RealCluster cluster, uint id) => cluster.Raft?[id].Explain()
        ?? StallExplainer.Explain(cluster.GroupOf(id).Runtime.Context, cluster.Now);

    private static void AssertNamed(RealCluster cluster, uint id, ProgressCondition condition, string text)
    {
        Assert.Equal(condition, Explain(cluster, id).Failing);
        Assert.Contains(text, Explain(cluster, id).Statement, StringComparison.Ordinal);
        AssertLogged(cluster, id, text);
    }

    private static void AssertLogged(RealCluster cluster, uint id, string text) => Assert.True(
        cluster.Log.Exists(line => line.Replica == id && line.Text.Contains(text, StringComparison.Ordinal)),
        $"no '{text}' in:\n{string.Join('\n', cluster.Log)}");

    private static void AssertReplaced(RealCluster cluster, long withinNs, string reason)
    {
        Assert.True(cluster.TryRunUntil(() => cluster.Leader > 1, withinNs), string.Join('\n', cluster.Log));
        AssertLogged(cluster, 1, reason);
        Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(cluster.Leader)).Outcome);
    }

    private static void AssertStays(RealCluster cluster, Action run)
    {
        ulong term = cluster.Term;
        run();
        Assert.True(cluster.Term == term && cluster.Leader == 1, string.Join('\n', cluster.Log));
    }
}
