using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Goal: grids work through the public API. Method: scripted simulations, with a letter for each replica's
/// zone. Replica 1 leads, so changes at replica 2 are forwarded.</summary>
public sealed class GridTests
{
    [Theory]
    [InlineData(1, new uint[] { 3, 6, 7, 8, 9 }, true)]
    [InlineData(MembershipChange.NoGrid, new uint[] { 3, 6, 7, 8, 9 }, false)]
    [InlineData(1, new uint[] { 5, 6, 8, 9 }, false)]
    [InlineData(0, new uint[] { 3, 4, 5, 6, 7, 8, 9 }, true)]
    public void Nine_replicas_commit_with_a_majority_in_enough_zones(int failures, uint[] down, bool commits)
    {
        using Script script = Started("aaabbbccc", failures);
        Array.ForEach(down, id => script[id].Kill());
        script.World.RunFor(2 * Script.Second);
        Assert.Equal(commits, script.Propose(2).Outcome == Outcome.Committed);
    }

    [Fact]
    public void Four_of_nine_restart_from_snapshots_and_elect_a_leader()
    {
        using Script script = Started("aaabbbccc", 1);
        uint[] survivors = [4, 5, 7, 8];
        script.CommitMany(1, 3);
        script.UntilEqual();
        foreach (SimulatedReplica replica in survivors.Select(id => script[id]))
        {
            replica.Runtime.Snapshots.Request(null);
            replica.Nudge();
            script.Until(() => replica.Group.Frontiers.Trimmed >= replica.Group.Members.Epoch, "the grid is trimmed");
        }

        script.World.PowerCutAll();
        Array.ForEach(survivors, id => script[id].Start());
        script.Elect(4);
        _ = script.Commit(8);
        Assert.Equal("aaabbbccc", ZonesOf(script[8]));
    }

    [Fact]
    public void The_contract_states_the_rule_in_force_and_keeps_its_fingerprint()
    {
        using Script script = Started("abc", 1);
        Group group = script[2].Group;
        Assert.Equal((QuorumRule.Grid, 1), (group.Contract.Quorum, group.Members.GridFailures));
        Assert.Equal("grid(2 of 3 zones)/power", group.Durability);
        Assert.Equal(script.Commit(2).Certificate.Contract, group.Contract.Fingerprint());

        Assert.Equal(Outcome.Committed, script.Change(2, new() { GridFailures = 0 }).Outcome);
        Assert.Contains("1 of 3 zones commit, in 3 elect; losing", group.Contract.Describe(), StringComparison.Ordinal);

        Member[] set = [new() { Replica = 1, Zone = "" }, new() { Replica = 2 }];
        _ = script.Change(2, new() { GridFailures = MembershipChange.NoGrid, Set = set });
        Assert.Equal((Contract.Raft, "quorum/power", "bc"), (group.Contract, group.Durability, ZonesOf(script[2])));
    }

    [Fact]
    public void An_invalid_grid_is_refused_with_the_reason_and_leaves_the_level()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Assert.Equal(new Refusal(RefusalCode.ZoneMissing, 3), script.Change(2, Grid("ab", 0)).Refusal);
        Assert.Equal(new Refusal(RefusalCode.TooFewZones, 2, 1), script.Change(2, Grid("aab", 1)).Refusal);
        Assert.Equal(new Refusal(RefusalCode.TooFewZones, 3, 2), script.Change(2, Grid("abc", 2)).Refusal);
        Assert.Equal(
            RefusalCode.GridWithQuorumSizes, script.Change(2, Grid("abc", 1) with { CommitSize = 3 }).Refusal.Code);
        _ = Assert.Throws<ArgumentException>(() => script.Change(2, Grid("a c", 1)));
        _ = Assert.Throws<ArgumentOutOfRangeException>(() => script.Change(2, Grid("abc", -2)));
        script.Throughout(Script.Second, () => script[1].Group.FeatureLevel == FeatureLevels.Newest, "the level stays");
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(3u)]
    public void Zones_wait_for_every_members_release(uint older)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Assert.Equal(new Refusal(RefusalCode.FeatureLevelTooLow, older, 6), ChangeAt(FeatureLevels.Releases).Refusal);
        Assert.Equal(Outcome.Committed, ChangeAt(FeatureLevels.Zones).Outcome);
        Assert.Equal(FeatureLevels.Zones, script[2].Group.FeatureLevel);

        MembershipOutcome ChangeAt(int level)
        {
            script[older].FeatureLevel = level;
            script.Restart(older);
            script.Elect(1);
            script.UntilEqual();
            script.World.RunFor(200 * Script.Millisecond);
            return script.Change(2, Grid("abc", 1));
        }
    }

    private static Script Started(string zones, int failures)
    {
        Script script = Script.Started(
            new WorldOptions { Seed = 1, Replicas = zones.Length, Snapshots = new() { KeptLogBytes = 0 } });
        script.World.RunFor(200 * Script.Millisecond);
        Assert.Equal(Outcome.Committed, script.Change(2, Grid(zones, failures)).Outcome);
        script.UntilEqual();
        return script;
    }

    private static MembershipChange Grid(string zones, int failures) => new()
    {
        Set = [.. zones.Select(static (zone, i) => new Member { Replica = (uint)i + 1, Zone = $"{zone}" })],
        GridFailures = failures,
    };

    private static string ZonesOf(SimulatedReplica replica) =>
        string.Concat(replica.Group.Members.Members.Select(static it => it.Zone));
}
