using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>A replica with an empty log starts from a recent membership's keys.</summary>
public sealed class RecentKeysTests
{
    /// <summary>Replicas 1 to 3 play thieves who hold the initial keys. The real group has replaced them.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void FormerKeysSupplyBlocksAndSnapshotsOnlyWithoutRecentKeys(bool hasRecentKeys)
    {
        using var world = new ByzantineWorld(new ByzantineOptions());
        var log = new List<string>();
        world.Trace.Writer = log.Add;
        Array.ForEach(world.Replicas[..3], thief => thief.Start());
        world.Commit(1);
        Assert.True(world.Await(world[1].Group.SnapshotAsync().AsTask()).IsTaken);
        world.Commit(1);

        MemberKey[] recent = [.. world.Ids.Select(id => SimulatedSignatures.Member(id, id == 4 ? 0u : 1u))];
        Start(world[4], hasRecentKeys ? recent : null);
        world.RunFor(2 * Bft.Second);
        world.Commit(1);
        world.RunFor(3 * Bft.Second);

        Assert.Equal(hasRecentKeys ? 0 : 3, world[4].Machine.Entries.Count);
        Assert.Equal(hasRecentKeys, world[4].Group.Frontiers.Appended == 0);
        Assert.Equal(hasRecentKeys, log.Any(line => line.Contains("do not vouch", StringComparison.Ordinal)));
        Assert.Equal(hasRecentKeys, world[4].Group.Runtime.Context.Problems.ContainsKey(LogEvent.AwaitingSnapshot));
    }

    /// <summary>The group's only snapshot is older than the recent keys, so the members must take another.</summary>
    [Fact]
    public void ANewMemberJoinsFromRecentKeysAndVotesAlsoAfterARestart()
    {
        using var world = new ByzantineWorld(new ByzantineOptions { Spares = 1 });
        Array.ForEach(world.Replicas[..4], member => member.Start());
        world.Commit(1);
        Assert.True(world.Await(world[1].Group.SnapshotAsync().AsTask()).IsTaken);
        world[3].AddKey();
        Reconfigure(world, world.Replicas[..4]);

        Start(world[5], [.. world.Replicas[..4].Select(member => member.Keys.Member)]);
        Reconfigure(world, world.Replicas);
        world.RunUntil(() => world[5].Status is { Epoch: 3, IsVoting: true });
        Assert.Empty(world[5].Group.Problems);

        world[5].Crash();
        world[5].Start();
        world[4].Crash();
        world.CommitEverywhere();
    }

    [Fact]
    public void RecentKeysThatAreTheInitialOnesNeedNoSnapshot()
    {
        using var world = new ByzantineWorld(new ByzantineOptions());
        Array.ForEach(world.Replicas, member => Start(member, member.Keys.Trusted.Members));
        world.CommitEverywhere();
        Assert.All(world.Replicas, member => Assert.Equal(0UL, member.Group.Frontiers.Trimmed));
    }

    private static void Start(ByzantineReplica replica, IReadOnlyList<MemberKey>? recent)
    {
        replica.Keys = new GroupKeys(replica.Id, SimulatedSignatures.Signer(replica.Id), replica.Keys.Trusted)
        {
            Recent = recent is null ? null : new TrustedKeys(SimulatedSignatures.Instance, recent, []),
        };
        replica.Start();
    }

    private static void Reconfigure(ByzantineWorld world, ByzantineReplica[] replicas)
    {
        Member[] members = [.. replicas.Select(replica => replica.Member)];
        world.History.Requested.Add([.. members.Select(member => member.Key!)]);
        _ = world[1].Group.ReconfigureAsync(members);
        Assert.Equal(Outcome.Committed, world.Await(world[2].Group.ReconfigureAsync(members)).Outcome);
    }
}
