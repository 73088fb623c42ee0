using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Efficiency;
using CoreEngine.Simulation.Faults;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Goal: the settings alone place the leader, apply a grid and keep an in-sync set. Method: simulated
/// replicas with default timeouts, whose zones are listed by ID.</summary>
public sealed class ZoneSettingsTests
{
    private const long Second = SimulatorOptions.Second;

    [Theory]
    [InlineData("eu/a us/a ap/a", "eu ap", 3)]
    [InlineData("eu/a eu/b ap/a", "eu/a ap", 3)]
    [InlineData("eu/a us/a eu/b", "eu/a", 3)]
    [InlineData("eu/a eu/b us/a", "eu/a", 2)]
    public void AStop_FollowsThePreferenceOrStaysNear_AndTheLeaderReturns(string zones, string preferred, uint next)
    {
        using World world = Start(zones, options => options with { PreferredZones = preferred.Split(' ') });
        AwaitLeader(world, 1);
        world.RunFor(3 * Second);
        world[1].BeginStop();
        world.RunUntil(world[1].TryStop, "the stop");
        world[1].Start();
        Write(world, 3, next);
        Assert.Equal(next, world.Leader!.Id);

        AwaitLeader(world, 1);
        Assert.Equal(0, Write(world, 20, 2, 3));
        world.RunUntil(() => world[1].Core.IsQuiescent, "quiescence");
    }

    [Fact]
    public void AnIdleGroup_IsNotHandedToAPreferredReplicaThatIsDown()
    {
        using World world = Start("a b c d e", static options => options with { PreferredZones = ["a", "b", "e"] });
        AwaitLeader(world, 1);
        world.RunFor(3 * Second);
        world[2].Kill();
        world.RunFor(3 * Second);
        Task<TransferResult> moved = world[1].TransferAsync(0, Second);
        world.RunUntil(() => moved.IsCompleted, "the transfer");
        Assert.Equal(5u, world.Leader!.Id);
    }

    [Theory]
    [InlineData(150, 20, 3)]
    [InlineData(20, 150, 2)]
    public void WithoutZones_AHandoverGoesToTheNearerReplica(double secondMs, double thirdMs, uint next)
    {
        using var cluster = new RealCluster(new Conditions { RoundTripsMs = [secondMs, thirdMs, 150] });
        cluster.Settle();
        cluster.RunFor(3 * Second);
        Assert.Equal(next, cluster.Await(cluster.Raft![1].TransferAsync(0, 5 * Second)).Leader);
    }

    [Fact]
    public void APreferredReplicaWithASlowDisk_LeadsAgainOnlyOnceThatRecovers()
    {
        using World world = Start("a b c", static options => options with { PreferredZones = ["a", "c"] });
        AwaitLeader(world, 1);
        FaultEffects.SetTiming(world[1], new(WriteMinNs: Second / 20, WriteMaxNs: Second / 19));
        Assert.Equal(1, Write(world, 60, 2));
        Assert.Equal(3u, world.Leader!.Id);

        FaultEffects.SetTiming(world[1], new());
        Assert.Equal(1, Write(world, 20, 2));
        Assert.Equal(1u, world.Leader!.Id);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(1)]
    public void TheLeader_StaysIfItsSuccessorCouldNotBeElected(int? grid)
    {
        using World world = Start("a b c d e", it => it with { PreferredZones = ["a"], GridFailures = grid });
        AwaitLeader(world, 1);
        _ = world[1].TransferAsync(5, Second);
        AwaitLeader(world, 5);
        for (uint other = 2; other <= (grid is null ? 4 : 3); other++)
        {
            world.Network.Cut(1, other);
        }

        ulong term = world[5].Status.Term;
        for (int i = 0; i < 200; i++)
        {
            Task<Receipt> write = world[5].ProposeAsync(world.NextValue());
            world.RunFor(Second / 10);
            Assert.True(write is { IsCompleted: true, Result.Outcome: Outcome.Committed });
        }

        Assert.Equal(term, world[1].Status.Term);
        world.Network.Heal();
        AwaitLeader(world, 1);
    }

    [Fact]
    public void APreferredReplicaThatStalledAsLeader_IsPassedOverForMinutes()
    {
        using World world = Start("a b c", static options => options with { PreferredZones = ["a"] });
        AwaitLeader(world, 1);
        world.Network.Filter = static (in header, body) =>
            header is { From: 1, Type: (byte)MessageType.AppendEntries } && body.Length > AppendEntriesBody.Bytes
                ? FrameFate.Drop
                : FrameFate.Pass;
        Assert.NotEqual(0, Write(world, 10, 2));
        Assert.Equal(0, Write(world, 30, 2) + Write(world, 240) + Write(world, 10, 2));

        world.Network.Filter = null;
        Assert.Equal(1, Write(world, 30, 2));
        Assert.Equal(1u, world.Leader!.Id);
    }

    [Fact]
    public void ADistantLearnerWithASlowDisk_IsPromotedUnderWrites()
    {
        using var cluster = new RealCluster(new() { RoundTripsMs = [1, 280, 280], FsyncsMs = [1, 1, 100] });
        cluster.Settle();
        Task? change = null;
        for (int i = 0; i < 600; i++)
        {
            if (i == 200)
            {
                var learner = new Member { Replica = 3, Kind = MemberKind.Learner, IsPromoted = true };
                change = cluster.Raft![1].ChangeAsync(new() { Set = [learner] });
            }

            _ = cluster.WriteAsync(1);
            cluster.RunFor(Second / 100);
        }

        Assert.True(change is Task<MembershipOutcome> { IsCompleted: true, Result.Outcome: Outcome.Committed });
        Assert.Equal(3, VotersOf(cluster.Raft!));
    }

    [Fact]
    public void ReplicasThatPreferEachOther_HandOverEverMoreRarely()
    {
        using World world = Start("a b c", static it => it with { PreferredZones = [it.Replica == 1 ? "b" : "a"] });
        world.RunFor(150 * Second);
        Assert.InRange(Write(world, 100), 1, 2);
    }

    [Fact]
    public void TheLeader_FollowsOnlyALastingMajorityOfWrites_AmongThePreferredZones()
    {
        using World world = Start(
            "eu/a us/a ap/a", static it => it with { LeaderFollowsWriters = true, PreferredZones = ["eu", "us"] });
        Write(world, 20, 1);
        Assert.Equal(1u, world.Leader!.Id);
        Assert.Equal(0, Write(world, 30, 1, 1, 2, 2, 2) + Write(world, 30, 3));
        Assert.Equal(0, Enumerable.Range(0, 8).Sum(turn => Write(world, 5, 1 + ((uint)turn % 2))));
        Assert.Equal(1, Write(world, 40, 1, 2, 2, 2) + Write(world, 20));
        Assert.Equal(2u, world.Leader!.Id);
    }

    [Theory]
    [InlineData("a b c a b c", null)]
    [InlineData("a b a", "GridFailures 1 is not in force: a grid of 2 zones cannot lose 1")]
    [InlineData("a b c -", "replica 4 has no zone")]
    public void AGrid_IsAppliedOrRefusedWithTheReason(string zones, string? reason)
    {
        using World world = Start(zones, static options => options with { GridFailures = 1 });
        world.RunFor(8 * Second);
        foreach (Group group in world.Replicas.Select(static replica => replica.Group))
        {
            Assert.Equal(reason is null ? 1 : null, group.Members.GridFailures);
            Assert.Equal(reason is null ? 0 : 1, group.Problems.Count);
            Assert.All(group.Problems, problem => Assert.Contains(reason!, problem, StringComparison.Ordinal));
        }
    }

    [Fact]
    public void Zones_WaitForTheLastMembersRelease()
    {
        using var world = new World(new() { Seed = 1, Configure = static options => options with { Zone = "a" } });
        world[3].FeatureLevel = FeatureLevels.Releases;
        world.StartAll();
        world.RunFor(8 * Second);
        Assert.Contains("must be up and upgraded", Assert.Single(world[1].Group.Problems), StringComparison.Ordinal);

        world[3].Kill();
        world[3].FeatureLevel = FeatureLevels.Highest;
        world[3].Start();
        world.RunUntil(() => world[1].Group is { Problems: [], Members.Members: [{ Zone: "a" }, ..] }, "the zone");
    }

    [Theory]
    [InlineData("- - - - -", 4)]
    [InlineData("a b c a b", 5)]
    public void TheInSyncSet_SurvivesThreeOfFive_AndKeepsItsMinimum(string zones, int votersAfterOne)
    {
        using World world = Start(zones, InSync);
        foreach ((uint lost, int voters) in new[] { (1u, votersAfterOne), (2u, 3), (3u, 3) })
        {
            world[lost].Kill();
            world.RunFor(8 * Second);
            Assert.Equal(voters, VotersOf(world));
            Assert.True(world.Leader!.Core.IsQuiescent);
        }

        Task<Receipt> write = world[5].ProposeAsync(world.NextValue());
        world.RunUntil(() => write is { IsCompleted: true, Result.Outcome: Outcome.Committed }, "a commit");
        Array.ForEach(world.Replicas[..3], static replica => replica.Start());
        world.RunUntil(() => VotersOf(world) == 5, "the promotions");
        Assert.Equal(zones[0] != '-', world[5].Group.FeatureLevel == FeatureLevels.Zones);
    }

    [Theory]
    [InlineData("a a b b c", null, 5)]
    [InlineData("eu/a eu/b us/a us/b ap/a", null, 5)]
    [InlineData("a a b c d", 1, 4)]
    [InlineData("a a b c d", null, 3)]
    public void TheInSyncSet_BreaksNoZoneRule(string zones, int? grid, int voters)
    {
        using World world = Start(zones, options => InSync(options) with { GridFailures = grid });
        world[1].Kill();
        world[2].Kill();
        Write(world, 12, 5);
        Assert.Equal(voters, VotersOf(world));
    }

    [Fact]
    public void AVoterThatAnswersButStoresNothing_IsDemotedAfterTheTimeout()
    {
        using World world = Start("- - - -", InSync);
        SimulatedReplica slow = world.Replicas.First(static replica => !replica.IsLeader);
        slow.Ring.IsHeld = true;
        Write(world, 2, world.Leader!.Id);
        Assert.Equal(4, VotersOf(world));
        Write(world, 3, world.Leader.Id);
        Assert.Equal(3, VotersOf(world));
        slow.Ring.IsHeld = false;
        world.RunUntil(() => VotersOf(world) == 4, "the promotion");
    }

    private static EngineOptions InSync(EngineOptions options) =>
        options with { InSyncTimeout = TimeSpan.FromSeconds(3) };

    private static int? VotersOf(World world) => world.Leader?.Core.Quorum.VoterCount;

    private static void AwaitLeader(World world, uint id) => world.RunUntil(() => world[id].IsLeader, $"leader {id}");

    private static World Start(string list, Func<EngineOptions, EngineOptions> configure)
    {
        string?[] zones = [.. list.Split(' ').Select(static zone => zone == "-" ? null : zone)];
        var world = new World(new()
        {
            Seed = 1,
            Replicas = zones.Length,
            QuiesceAfterMs = 1000,
            Configure = options => configure(options with { Zone = zones[options.Replica - 1] }),
        });
        world.StartAll();
        world.RunFor(4 * Second);
        Assert.Equal(zones, world[1].Group.Members.Members.Select(static member => member.Zone));
        return world;
    }

    /// <summary>Proposes ten times a second at each writer.</summary>
    /// <returns>The number of elections meanwhile.</returns>
    private static int Write(World world, int seconds, params uint[] writers)
    {
        ulong term = Term();
        for (int i = 0; i < 10 * seconds; i++)
        {
            Array.ForEach(writers, writer => _ = world[writer].ProposeAsync(world.NextValue()));
            world.RunFor(Second / 10);
        }

        return (int)(Term() - term);

        ulong Term() => world.Replicas.Max(static replica => replica.Status.Term);
    }
}
