using System;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>
/// Goal: a replica that is known to have lost acknowledged entries stays out of elections across restarts. Method: its
/// disk only pretends to write, so a power cut takes it back in time. The monitors are off, because they report that.
/// </summary>
public sealed class RollbackTests
{
    [Fact]
    public void A_restarted_replica_does_not_vote_until_it_has_caught_up()
    {
        using Script script = RolledBack(out FrameFilter noRepair);
        script[1].Kill();
        script.Restart(2);

        // Replica 3 lacks the entry that replicas 1 and 2 committed.
        script.OnlyCandidate(3);
        script.Throughout(3 * Script.Second, () => script.World.Leader is null, "replica 3 is not elected");
        Assert.Equal(StateLoss.All, script[2].Core.Repair.PossibleLoss);

        script.Lift(noRepair);
        script.EntriesToAll();
        script[1].Start();
        script.OnlyCandidate(1);
        script.Until(() => !script[2].IsCorrupt, "replica 2 has caught up");
        _ = script.Commit(1);
        script.UntilEqual();
        script.Restart(2);
        Assert.False(script[2].IsCorrupt);
    }

    [Fact]
    public void The_last_survivor_can_still_force_recovery()
    {
        using Script script = RolledBack(out _);
        script[1].Kill();
        script[3].Kill();
        script.Restart(2);
        script.OnlyCandidate(2);
        _ = script[2].Group.ForceRecoverAsync(acceptDataLoss: true);
        script[2].Wake();
        script.UntilLeader();
        _ = script.Commit(2);
        script.Restart(2);
        script.UntilLeader();
        Assert.Equal(Model.Outcome.Committed, script.Commit(2).Outcome);
    }

    private static Script RolledBack(out FrameFilter noRepair)
    {
        var script = Script.Started(new WorldOptions { Seed = 1 });
        _ = script.Commit(1);
        script.UntilEqual();
        script.World.Monitors.IsEnabled = false;
        SimulatedReplica replica = script[2];
        replica.Disk.IsLying = true;
        script.EntriesOnlyTo(2);
        script.CommitMany(1, 20);
        replica.PowerCut();
        replica.Disk.IsLying = false;
        noRepair = script.Rule(static (in FrameHeader header, ReadOnlySpan<byte> _) =>
            Frames.Is(header, MessageType.RepairReply) ? FrameFate.Drop : FrameFate.Pass);
        replica.Start();
        Assert.False(replica.IsCorrupt);
        script.Until(() => !CorruptionRules.MayVote(replica.Core), "the leader has reported the rollback");
        script.World.RunFor(100 * Script.Millisecond);
        return script;
    }
}
