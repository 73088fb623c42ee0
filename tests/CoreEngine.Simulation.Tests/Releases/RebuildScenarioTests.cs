using System;
using System.Linq;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>Scripted rebuilds, for orders of events that random deployments rarely reach.</summary>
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
        RunUntil(() => leader.Runtime.Releases!.Rebuilds.ContainsKey(diverged.Id), callAt: leader);

        // The transfer stays open. The leader's retry is then due in the turn in which it learns of the next term.
        platform.Pause(diverged.Id, 200 * Millisecond);
        RunUntil(() => leader.Runtime.Context.Shard.Snapshots.Newest(leader.Runtime.Id)?.Manifest.Index
            >= leader.Runtime.Releases!.Rebuilds[diverged.Id]);
        ulong term = leader.Group.Status.Term;
        platform.Pause(leader.Id, 5 * Second);
        RunUntil(() => leader.Group.Status.Term > term);
        platform.RunFor(Second);

        RunUntil(() => nodes.All(node => node.IsServing && node.Bank.Inspect() == leader.Bank.Inspect()));
        Assert.Equal(0, diverged.Bank.Inspect().Stray);
        Assert.Single(nodes.DistinctBy(static node => node.Group.Status.Leader));
        history.Verify();

        void RunUntil(Func<bool> condition, Node? callAt = null)
        {
            for (long end = platform.Now + (60 * Second); !condition(); clients.Poll())
            {
                Assert.True(platform.Now < end, string.Join('\n', nodes.Select(static node => node.Describe())));
                if (callAt is not null && clients.IsIdle)
                {
                    clients.CallAtRandom(callAt);
                }

                platform.RunFor(Millisecond / 10);
            }
        }
    }
}
