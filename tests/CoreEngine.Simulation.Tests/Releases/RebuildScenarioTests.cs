using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Releases;
using Xunit;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>Scripted rebuilds and restarts, for orders of events that random deployments rarely reach.</summary>
public sealed class RebuildScenarioTests
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1_000_000_000;

    private static readonly ReleasePlan Plan = new(
        IsHotStuff: false, HasRollbacks: false, HasDrift: true, HasFaults: false, IsInline: true, DigestEvery: 1,
        FeaturePercent: 0, Releases: 1, AppRelease.Compatible[^1]);

    [Theory]
    [InlineData(1UL)]
    [InlineData(2UL)]
    [InlineData(3UL)]
    public void ALeaderThatIsDeposedDuringARebuild_LeavesItToTheNextLeader(ulong seed)
    {
        using var memory = new SimulationMemory();
        using var platform = new RaftPlatform(new Prng(seed), hasFaults: false, memory);
        var history = new ReleaseHistory(Plan) { VersionAllowed = Plan.First.VersionMax };
        var clients = new Clients(platform, history, Plan, new Prng(seed));
        Node[] nodes = [.. Enumerable.Range(1, platform.Size)
            .Select(id => new Node((uint)id, platform, history, Plan) { WantsRebuild = true })];
        platform.Start((loop, recovery, options, members) =>
            nodes[loop.Shard.Replica - 1].Open(loop, recovery, options, members));
        RunUntil(() => nodes.All(node => node.IsServing && node.Ledger.Members.Count == nodes.Length));

        Node leader = nodes.Single(static node => node.Runtime.IsLeader);
        Node diverged = nodes.First(node => node != leader);
        diverged.Bank.Corrupt();
        RunUntil(() => GroupReleases.Of(leader.Runtime)!.Rebuilds.ContainsKey(diverged.Id), callAt: leader);

        // The transfer stays open. The leader's retry is then due in the turn in which it learns of the next term.
        platform.Pause(diverged.Id, 200 * Millisecond);
        RunUntil(() => leader.Runtime.Context.Shard.Snapshots.Newest(leader.Runtime.Id)?.Manifest.Index
            >= GroupReleases.Of(leader.Runtime)!.Rebuilds[diverged.Id]);
        ulong term = leader.Group.Status.Term;
        platform.Pause(leader.Id, 5 * Second);
        RunUntil(() => leader.Group.Status.Term > term);
        platform.RunFor(Second);

        RunUntil(() => nodes.All(node => node.IsServing && node.Bank.Inspect() == leader.Bank.Inspect()));
        Assert.Equal(0, diverged.Bank.Inspect().Stray);
        Assert.Single(nodes.DistinctBy(static node => node.Group.Status.Leader));
        history.Verify();

        void RunUntil(Func<bool> condition, Node? callAt = null) => Run(platform, clients, nodes, condition, callAt);
    }

    [Theory]
    [InlineData(1UL)]
    [InlineData(2UL)]
    [InlineData(3UL)]
    public void AReleaseWithOtherReplies_ReplaysTheLogBeforeStrictModeWithoutAVerdict(ulong seed)
    {
        ReleasePlan plan = Plan with { HasDrift = false, HasFaults = true, First = AppRelease.Compatible[1] };
        using var memory = new SimulationMemory();
        using var platform = new RaftPlatform(new Prng(seed), hasFaults: false, memory);
        var history = new ReleaseHistory(plan);
        var clients = new Clients(platform, history, plan, new Prng(seed));
        Node[] nodes = [.. Enumerable.Range(1, platform.Size)
            .Select(id => new Node((uint)id, platform, history, plan))];
        platform.Start((loop, recovery, options, members) =>
            nodes[loop.Shard.Replica - 1].Open(loop, recovery, options, members));

        // A member that is down keeps the group out of strict mode, while one snapshot caches the old replies.
        RunUntil(() => nodes.Any(static node => node.Group.Members.Epoch != 0));
        Node first = nodes.First(static node => node.Group.Members.Epoch != 0);
        platform.Restart(nodes.First(node => node != first).Id, isOrderly: true, 10 * Second);
        RunUntil(() => first.Group.Frontiers.Applied > 20, first);
        first.Runtime.Snapshots.Request(null);
        RunUntil(() => first.Group.Frontiers.Applied > 40, first);
        Assert.False(first.Ledger.IsStrict);
        Assert.NotNull(first.Runtime.Context.Shard.Snapshots.Newest(first.Runtime.Id));
        RunUntil(() => first.Runtime.Configuration is { Level: >= FeatureLevels.Releases } raised
            && first.Group.Frontiers.Committed >= raised.Epoch);

        foreach (Node node in nodes)
        {
            node.Installed = AppRelease.Compatible[2];
            platform.Restart(node.Id, isOrderly: false, Second);
        }

        RunUntil(() => nodes.All(static node => node.IsServing && node.Release == node.Installed));
        Assert.All(nodes, static node => Assert.Equal(0, node.Runtime.Context.Shard.Counters.DigestDivergences));

        void RunUntil(Func<bool> condition, Node? callAt = null) => Run(platform, clients, nodes, condition, callAt);
    }

    [Fact]
    public void TwoReplicasThatDiffer_ReportItWhileTheThirdIsDown()
    {
        using var memory = new SimulationMemory();
        using var platform = new RaftPlatform(new Prng(1), hasFaults: false, memory);
        var history = new ReleaseHistory(Plan) { VersionAllowed = Plan.First.VersionMax };
        var clients = new Clients(platform, history, Plan, new Prng(1));
        Node[] nodes = [.. Enumerable.Range(1, platform.Size)
            .Select(id => new Node((uint)id, platform, history, Plan))];
        platform.Start((loop, recovery, options, members) =>
            nodes[loop.Shard.Replica - 1].Open(loop, recovery, options, members));
        Run(platform, clients, nodes, () => nodes.All(static node => node.IsServing && node.Ledger.IsStrict), null);

        Node[] bare = [.. nodes.OrderByDescending(static node => node.Runtime.IsLeader).Take((nodes.Length / 2) + 1)];
        foreach (Node node in nodes.Except(bare))
        {
            platform.Restart(node.Id, isOrderly: false, 1000 * Second);
        }

        bare[1].Bank.Corrupt();
        Run(platform, clients, nodes, () => bare.All(static node => node.ReportsDivergence), callAt: bare[0]);
        Assert.All(bare, static node => Assert.True(node.IsServing));
    }

    [Fact]
    public void AReplicaThatRestartsWithItsWrongState_GetsTheVerdictAgain()
    {
        using var memory = new SimulationMemory();
        using var platform = new RaftPlatform(new Prng(1), hasFaults: false, memory);
        var history = new ReleaseHistory(Plan) { VersionAllowed = Plan.First.VersionMax };
        var clients = new Clients(platform, history, Plan, new Prng(1));
        Node[] nodes = [.. Enumerable.Range(1, platform.Size)
            .Select(id => new Node((uint)id, platform, history, Plan))];
        platform.Start((loop, recovery, options, members) =>
            nodes[loop.Shard.Replica - 1].Open(loop, recovery, options, members));
        Run(platform, clients, nodes, () => nodes.All(static node => node.IsServing && node.Ledger.IsStrict), null);

        // The snapshot carries the corruption through the restart.
        Node leader = nodes.Single(static node => node.Runtime.IsLeader);
        Node diverged = nodes.First(node => node != leader);
        diverged.Bank.Corrupt();
        diverged.Runtime.Snapshots.Request(null);
        Run(platform, clients, nodes, () => diverged.HasDiverged, callAt: leader);
        Group stopped = diverged.Group;
        string verdict = diverged.Runtime.Fault!.Reason;
        platform.Restart(diverged.Id, isOrderly: true, Second);
        Run(platform, clients, nodes, () => diverged.HasDiverged && diverged.Group != stopped, callAt: null);
        Assert.NotEqual(0, diverged.Bank.Inspect().Stray);

        // It names the index, so the replay gave it, and not a later comparison.
        Assert.Equal(verdict, diverged.Runtime.Fault!.Reason);
    }

    private static void Run(RaftPlatform platform, Clients clients, Node[] nodes, Func<bool> until, Node? callAt)
    {
        for (long end = platform.Now + (60 * Second); !until(); clients.Poll())
        {
            if (platform.Now >= end)
            {
                Assert.Fail(string.Join('\n', nodes.Select(static node => node.Describe())));
            }

            if (callAt is not null && clients.IsIdle)
            {
                clients.CallAtRandom(callAt);
            }

            platform.RunFor(Millisecond / 10);
        }
    }
}
