using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using Xunit;
// Goal: sessions and idempotency keys expire on time after clock jumps and during upgrades.
// Method: scripted simulations.

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class ExpiryTests
{
    private const long FiveYears = 5 * 365 * 86_400 * Script.Second;

    [Theory]
    [InlineData(FiveYears, 0, 1u, false)]
    [InlineData(FiveYears, 0, 2u, false)]
    [InlineData(FiveYears, 0, 2u, true)]
    [InlineData(0, -FiveYears, 1u, false)]
    public void Expiry_continues_after_the_wall_clock_jumps_back(long before, long after, uint leader, bool restarts)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        script[1].WallOffsetNs = before;
        ulong stamp = script.Commit(1).Stamp;
        script[1].WallOffsetNs = after;
        script.UntilEqual();
        if (restarts)
        {
            script.World.PowerCutAll();
            script.World.StartAll();
        }

        script.Elect(leader);
        script.UntilEqual();
        _ = script.OpenSession(3);
        Assert.True(script.ProposeWithKey(3, 1, 5).Stamp > stamp);
        script.World.RunFor(4800 * Script.Millisecond);
        Assert.Equal(1, script[3].Runtime.Sessions.Open);
        Assert.Equal(RefusalCode.RepeatDiffers, script.ProposeWithKey(3, 1, 5).Refusal.Code);

        script.World.RunFor(2 * Script.Second);
        Assert.Equal(0, script[3].Runtime.Sessions.Open);
        Assert.Equal(Outcome.Committed, script.ProposeWithKey(3, 1, 5).Outcome);
        QueryResult<int> read = script.Complete(script[3].CountAsync(Read.Stale(TimeSpan.FromSeconds(1))));
        Assert.Equal(RefusalCode.None, read.Point.Refusal.Code);
    }

    [Fact]
    public void A_forward_jump_does_not_expire_a_session_that_is_in_use()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        ulong session = script.OpenSession(2);
        script[1].WallOffsetNs = FiveYears;
        for (int i = 0; i < 3; i++)
        {
            script.World.RunFor(3 * Script.Second);
            Receipt kept = script.Complete(
                SimulatedSessions.ControlAsync(script[2], SessionControl.KeepAlive, session, 0));
            Assert.Equal(Outcome.Committed, kept.Outcome);
        }
    }

    [Fact]
    public void A_clock_that_jumps_ahead_moves_the_timestamps_only_if_a_majority_follows_it()
    {
        using var script = new Script(new WorldOptions { Seed = 1 });
        script.World.Network.Real = new RealLinks(script.World.Network, 3, 1);
        Array.ForEach([1u, 2u, 3u], id => script.World.Network.Real.SetUplink(id, 100_000_000));
        script.World.StartAll();
        script.UntilLeader();
        Assert.Equal(Outcome.Committed, script.ProposeWithKey(3, 1, 1000).Outcome);

        ulong later = script.Commit(3).Stamp + (1_000_000UL << 16);
        uint leader = script[3].Group.Status.Leader;
        script[leader].WallOffsetNs = FiveYears;
        for (int attempt = 0; attempt < 2; attempt++)
        {
            Assert.InRange(script.Commit(3).Stamp, 0UL, later);
            script.World.RunFor(2 * Script.Second);
        }

        script[(leader % 3) + 1].WallOffsetNs = FiveYears;
        script.World.RunFor(2 * Script.Second);
        Assert.InRange(script.Commit(3).Stamp, later, ulong.MaxValue);
        Assert.Equal(RefusalCode.RepeatDiffers, script.ProposeWithKey(3, 1, 1000).Refusal.Code);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_key_keeps_its_retention_when_all_clocks_step_and_then_expires(bool whileStopped)
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Assert.Equal(Outcome.Committed, script.ProposeWithKey(3, 1, 10).Outcome);
        script.World.RunFor(Script.Second);
        if (whileStopped)
        {
            script.World.PowerCutAll();
        }

        Array.ForEach([1u, 2u, 3u], id => script[id].WallOffsetNs = FiveYears);
        if (whileStopped)
        {
            script.World.StartAll();
            script.Elect(2);
        }

        Assert.Equal(Outcome.Committed, script.ProposeWithKey(3, 2, 10).Outcome);
        script.World.RunFor(8 * Script.Second);
        Assert.Equal(RefusalCode.RepeatDiffers, script.ProposeWithKey(3, 1, 10).Refusal.Code);
        script.World.RunFor(3 * Script.Second);
        Assert.Equal(Outcome.Committed, script.ProposeWithKey(3, 1, 10).Outcome);
        script.UntilEqual();
    }

    [Fact]
    public void Keys_raise_the_level_once_every_member_supports_it()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        bool IsAt(int level) => script[1].Group.FeatureLevel == level;
        _ = script.Commit(1);
        script.Throughout(Script.Second, () => IsAt(FeatureLevels.Newest), "a group without keys needs no new level");

        script[3].FeatureLevel = FeatureLevels.PackedCommands;
        script.Restart(3);
        _ = script.ProposeWithKey(1, 3, 1);
        script.Throughout(3 * Script.Second, () => IsAt(FeatureLevels.Newest), "an old member holds the level");

        script[3].FeatureLevel = FeatureLevels.PackedNames;
        script.Restart(3);
        script.Until(() => IsAt(FeatureLevels.PackedNames), "the level follows the oldest member");
        script[1].WallOffsetNs = FiveYears;
        _ = script.ProposeWithKey(1, 4, 1000);
        Assert.False(script[1].Runtime.Sessions.Table.Clock.IsRunning);

        script[3].FeatureLevel = FeatureLevels.Highest;
        script.Restart(3);
        script.Until(() => script[3].Runtime.Sessions.Table.Clock.IsRunning, "the keys' clock starts");
        script.UntilEqual();
    }
}
