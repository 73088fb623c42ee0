using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Raft S60 for groups that are active: a crowded shard sends few heartbeats and still fails over.</summary>
internal static class CrowdScenarios
{
    /// <summary>Heartbeats become rare, and nobody campaigns or refuses a transfer because of that.</summary>
    internal static void HeartbeatsSlowDown(ulong seed)
    {
        using Script script = Started(seed);
        (ulong term, ulong campaigns) = (script[1].Core.Term, script[2].Core.Campaign + script[3].Core.Campaign);
        int appends = 0;
        FrameFilter count = script.Rule((in FrameHeader header, ReadOnlySpan<byte> body) =>
        {
            appends += header.Type == (byte)MessageType.AppendEntries && header.To == 2 ? 1 : 0;
            return FrameFate.Pass;
        });
        script.Throughout(
            5 * Script.Second,
            () => script[1].IsLeader && script[1].Explain().Failing == ProgressCondition.None,
            "the leader stays and reports no stall");
        script.Lift(count);
        int normal = 5_000 / script.World.Options.HeartbeatMs;
        script.Holds(appends > 0 && appends <= normal / 5, $"{appends} heartbeats; {normal} is the normal number");
        script.Holds(script[1].Core.Term == term, $"the term rose");
        script.Holds(script[2].Core.Campaign + script[3].Core.Campaign == campaigns, $"a follower campaigned");

        script.World.RunFor(script.World.Options.ElectionMinMs * Script.Millisecond);
        Task<TransferResult> transfer = script[1].TransferAsync(0, Script.Second);
        script.Until(() => transfer.IsCompleted, "the transfer ends");
        script.Holds(transfer.Result.IsDone, $"the transfer ended as {transfer.Result}");
    }

    /// <summary>The stretched election timeout does not delay failover when the leader's node dies.</summary>
    internal static void DeadLeaderIsReplacedInTime(ulong seed)
    {
        using Script script = Started(seed);
        script[1].Kill();
        script.Until(() => script[2].IsLeader || script[3].IsLeader, "another replica leads", Timeouts(script, 3));
        _ = script.Commit(script.World.Leader!.Id);
    }

    /// <summary>A leader whose disk stalls steps down while its node keeps sending heartbeats.</summary>
    internal static void StalledLeaderIsReplacedInTime(ulong seed)
    {
        using Script script = Started(seed);
        script[1].Ring.IsHeld = true;
        _ = script[1].ProposeAsync(script.World.NextValue());
        script.Until(() => !script[1].IsLeader, "the leader steps down", script[1].Core.Options.StallNs * 2);
        script.Until(() => script[2].IsLeader || script[3].IsLeader, "another replica leads", Timeouts(script, 4));
    }

    /// <summary>A leader that is cut off steps down as soon as it would with every heartbeat.</summary>
    internal static void IsolatedLeaderStepsDown(ulong seed)
    {
        using Script script = Started(seed);
        script.World.Network.Isolate(1);
        script.Until(() => !script[1].IsLeader, "the leader steps down", Timeouts(script, 2));
    }

    /// <summary>Lost entries are sent again, though no heartbeat was due.</summary>
    internal static void LostEntriesAreSentAgain(ulong seed)
    {
        using Script script = Started(seed);
        int toLose = 2;
        _ = script.Rule((in FrameHeader header, ReadOnlySpan<byte> body) =>
            header.Type == (byte)MessageType.AppendEntries && toLose-- > 0 ? FrameFate.Drop : FrameFate.Pass);
        Task<Receipt> receipt = script[1].ProposeAsync(script.World.NextValue());
        script.Until(() => receipt.IsCompleted, "the proposal is decided", Timeouts(script, 1));
        script.Holds(receipt.Result.Outcome == Outcome.Committed, $"it ended as {receipt.Result.Outcome}");
    }

    /// <summary>A pause of the machine that all replicas share causes no election.</summary>
    internal static void SharedPauseKeepsTheLeader(ulong seed)
    {
        using Script script = Started(seed);
        ulong term = script[1].Core.Term;
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            replica.PausedUntil = script.World.Now + Timeouts(script, 1);
        }

        script.Throughout(Timeouts(script, 4), () => script[1].IsLeader, "the leader stays");
        script.Holds(script[1].Core.Term == term, $"the term rose");
    }

    /// <summary>Turns that run in slices commit and apply the same entries everywhere.</summary>
    internal static void SlicesServeEveryGroup(ulong seed)
    {
        const uint Groups = 40;
        using Script script = Script.Started(Options(seed) with { Groups = (int)Groups, CrowdedGroups = 8 });
        script.Until(
            () => script[1].Others.TrueForAll(static other => other.Group.View.Status.Leader != 0), "all have leaders");
        var receipts = new List<Task<Receipt>>();
        for (uint i = 0; i < 10 * Groups; i++)
        {
            receipts.Add(script[1].ProposeTo(2 + (i % (Groups - 1)), i + 1));
            script.World.RunFor(i % Groups == 0 ? Script.Millisecond : 0);
        }

        script.Until(() => receipts.TrueForAll(static receipt => receipt.IsCompleted), "all are decided");
        script.Holds(
            receipts.TrueForAll(static receipt => receipt.Result.Outcome == Outcome.Committed), $"one did not commit");
        script.Until(
            () => script.World.Replicas.ToArray().All(
                replica => replica.Others.Sum(static other => other.Machine.Entries.Count) == receipts.Count),
            "every replica applies them all",
            Timeouts(script, 1));
    }

    private static WorldOptions Options(ulong seed) =>
        new() { Seed = seed, QuiesceAfterMs = 60_000, CrowdedGroups = 1 };

    private static long Timeouts(Script script, int count) =>
        count * script.World.Options.ElectionMaxMs * Script.Millisecond;

    private static Script Started(ulong seed)
    {
        Script script = Script.Started(Options(seed));
        script.OnlyCandidate(0);
        _ = script.Commit(1);
        script.World.RunFor(Script.Second);
        script.Until(() => SlowHeartbeats.AreOn(script[1].Core), "both followers accept slow heartbeats");
        return script;
    }
}
