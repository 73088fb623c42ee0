using System.Linq;
using CoreEngine.IO.Transport;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.TrialFault;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: the default options cope with long and thin links, slow disks and gray failures. Method: one fixed trial for
/// each situation, judged by all monitors of efficiency. Replica 1 leads. Mutants name these tests.
/// </summary>
public sealed class SituationTests(ITestOutputHelper output)
{
    private const int Large = 64 * 1024;
    private const int Megabyte = 1024 * 1024;

    private static readonly Conditions Raft = new();
    private static readonly Conditions HotStuff = new() { Kind = Replicated.HotStuff, Replicas = 4 };
    private static readonly Conditions Document = new() { Kind = Replicated.Document };

    [Fact]
    public void IdleRegions_KeepTheirLeader() => Run(Raft with { RoundTripsMs = [70] }, new());

    [Fact]
    public void IdleContinents_KeepTheirLeader() => Run(Raft with { Replicas = 5, RoundTripsMs = [300, 150] }, new());

    [Fact]
    public void LargeValuesOnAThinLink_AreSentOnce() => Run(Raft with { UplinksMbit = [5] }, new(1, 500_000));

    [Fact]
    public void ASaturatedUplink_CarriesNewBytes() =>
        Run(Raft with { UplinksMbit = [10], RoundTripsMs = [10], QueueMs = 20 }, new(32, Large));

    [Fact]
    public void Overload_IsRefusedEarly() => Run(Raft with { UplinksMbit = [5] }, new(128, Large));

    [Fact]
    public void LargeWritesBetweenRegions_FillTheWindow() => Run(Raft with { RoundTripsMs = [150] }, new(56, Large));

    [Fact]
    public void ALogOnAThinLink_IsSentOnce() =>
        Run(Raft with { UplinksMbit = [10] }, new(8, Large), FollowerRestarts);

    [Fact]
    public void ASnapshotOnAThinLink_ResumesAfterABreak() =>
        Run(Raft with { UplinksMbit = [8], SnapshotBytes = 10 * Megabyte }, new(1), CatchUpBreaks);

    [Fact]
    public void ARestartedLeader_IsSentOnlyWhatItMissed() => Run(Raft, new(16, Large), LeaderRestarts);

    [Fact]
    public void ALeaderWhoseDiskHangsUnderADocument_StepsDown() =>
        Run(Raft with { HasDocument = true }, new(), LeaderDiskHangs);

    [Fact]
    public void AWriteAtAFollowerWhoseDiskHangs_EndsInTime() => Run(Raft, new(1, At: 3), FollowerDiskHangs);

    [Fact]
    public void AWriteAtAFollower_DoesNotWaitForItsDisk() => Run(Raft with { FsyncsMs = [1, 1, 500] }, new(1, At: 3));

    [Fact]
    public void LargeWritesAtAFollower_ReachTheRateOfItsSlowDisk() =>
        Run(Raft with { Groups = 3, FsyncsMs = [10], DisksMBps = [2, 1, 2] }, new(1, 500_000, At: 2));

    [Fact]
    public void LargeWritesAtTheLeader_AreAllowedNoTimeForTheSlowestDisk()
    {
        Conditions conditions = Raft with { Groups = 3, FsyncsMs = [10], DisksMBps = [2, 1, 2] };
        Load load = new(1, 500_000, At: 0);
        Physics physics = new(conditions, load, leader: 1, Allowances.Granted);

        Assert.Equal(physics.LoneSeconds, physics.RepeatedSeconds);
        Run(conditions, load);
    }

    [Fact]
    public void ALeaderWhoseDiskIsThrottled_HandsOver() =>
        Run(Raft with { FsyncsMs = [20] }, new(60, Large), LeaderDiskThrottled);

    [Fact]
    public void ALeaderWhoseDiskHangs_LogsTheReason() => Run(Raft, new(1), LeaderDiskHangs);

    [Fact]
    public void SlowDisks_ElectALeader() => Run(Raft with { FsyncsMs = [350] }, new(1), LeaderRestarts);

    [Fact]
    public void ConcurrentReadsInAFarRegion_AreGranted() =>
        Run(Raft with { RoundTripsMs = [240] }, new(16, At: 0, PauseMs: 100, IsRead: true));

    [Fact]
    public void AWriteLostInAReset_EndsSoon() => Run(Raft with { RoundTripsMs = [10] }, new(), LinkResets);

    [Fact]
    public void ASecondGroup_LeavesTheWindowToTheFirst() =>
        Run(Raft with { RoundTripsMs = [250], Groups = 2, HasDocument = true }, new(60, Large));

    [Fact]
    public void ALeaderWhoseBulkConnectionsStall_HandsOver() => Run(Raft, new(1), LeaderBulkStalls);

    [Fact]
    public void AWriteBehindOtherGroupsWrites_IsNoStalledDisk() => Run(
        Raft with { RoundTripsMs = [40], DisksMBps = [1.7, 1, 1.7], HasDocument = true, Groups = 3 },
        new(2, 500_000, At: 0));

    [Fact]
    public void ASnapshotForAFarRegion_FillsTheLink() =>
        Run(Raft with { RoundTripsMs = [10, 250, 250], SnapshotBytes = 48 * Megabyte }, new(1), FollowerRestarts);

    [Fact]
    public void HotStuffOnAThinLink_SendsBlocksOnce() => Run(HotStuff with { UplinksMbit = [5] }, new(1, 4 * Large, 2));

    [Fact]
    public void HotStuffOverload_IsRefusedEarly() =>
        Run(HotStuff with { UplinksMbit = [5], RoundTripsMs = [250] }, new(48, 2 * Large, 2));

    [Fact]
    public void HotStuffBetweenContinents_KeepsItsLeader() => Run(HotStuff with { RoundTripsMs = [300] }, new(1));

    [Fact]
    public void HotStuffWithTwoSlowDisks_KeepsItsLeader() =>
        Run(HotStuff with { FsyncsMs = [100, 400, 400, 100] }, new(4, 4 * Large, At: 4));

    [Fact]
    public void HotStuffWritesThatWaitOneSlowTurn_AreNotRefused() => Run(
        HotStuff with { RoundTripsMs = [300], FsyncsMs = [500] }, new(64, 1000), LeaderDiskThrottled);

    [Fact]
    public void HotStuffInAFarRegion_CatchesUpAtTheRateOfTheLink() =>
        Run(HotStuff with { RoundTripsMs = [150] }, new(4, 4 * Large, At: 0), FollowerRestarts);

    [Fact]
    public void SteadyHotStuffReads_DoNotStarveWrites() =>
        Run(HotStuff with { RoundTripsMs = [20] }, new(256, At: 2, PauseMs: 100, IsRead: true), LinkResets);

    [Theory]
    [InlineData((int)LeaderDiskHangs)]
    [InlineData((int)LeaderDiskThrottled)]
    [InlineData((int)LeaderBulkStalls)]
    public void AHotStuffLeaderThatCannotCommit_IsReplaced(int fault) =>
        Run(HotStuff, new(16, Large, At: 3), (TrialFault)fault);

    [Fact]
    public void ADocumentOnAThinLink_IsSentOnce() =>
        Run(Document with { UplinksMbit = [5], RoundTripsMs = [60] }, new(8, Large), CatchUpBreaks);

    [Fact]
    public void ADocumentInAFarRegion_IsSentOnlyByItsWriters() =>
        Run(Document with { Replicas = 5, RoundTripsMs = [250] }, new(4, 4 * Large, At: 0), FollowerRestarts);

    [Fact]
    public void InterleavedWritersEvents_AreLoggedOnceInACatchUp() => Run(
        Document with { Replicas = 5, RoundTripsMs = [3], FsyncsMs = [8], DisksMBps = [1] },
        new(64, 1000, At: 0, PauseMs: 500),
        FollowerRestarts);

    [Fact]
    [Trait("Category", "Slow")]
    public void ADocumentsEventsThatWaitForAStalledWriter_AreSentOnce()
    {
        using var cluster = new RealCluster(Document with { Replicas = 5, RoundTripsMs = [150] });
        var callers = new Callers(cluster);
        cluster.Settle();
        callers.Start(new(8, 4 * Large, At: 0));
        callers.RunFor(3 * RealCluster.Second / 2);
        cluster.Links.Stall(1, 5, Lane.Bulk);
        callers.RunFor(RealCluster.Second);
        cluster.Links.Stall(1, 5, Lane.Bulk, isStalled: false);
        callers.Stop();
        callers.RunFor(10 * RealCluster.Second);

        long lacked = callers.All.Where(static call => call.Replica != 5).Sum(static call => call.Bytes);
        Assert.InRange(cluster.Links.DataBytesTo(5), lacked, lacked + Large);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void ADrawnSeed_IsOneRun()
    {
        foreach (ulong seed in (ulong[])[1, 2, 3, 4])
        {
            var options = new SimulatorOptions { Seed = seed };
            Assert.Equal(TrialRun.Run(options).Hash, TrialRun.Run(options).Hash);
        }
    }

    private void Run(Conditions conditions, Load load, TrialFault fault = None)
    {
        RunResult result = TrialRun.Run(new Trial(conditions, load, fault), new SimulatorOptions { Seed = 1 });
        output.WriteLine($"{result.Events} events, {result.Counts["calls"]} calls");
        Assert.True(result.Failure is null, result.Failure);
    }
}
