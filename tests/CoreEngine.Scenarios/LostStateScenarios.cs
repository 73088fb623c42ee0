using System;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Raft S39, at home: a replica whose own snapshot cannot be read.</summary>
internal static class LostStateScenarios
{
    private const int Many = 60;

    /// <summary>S18: entries that its machine has taken in cannot be read any more, and all others have trimmed them. A
    /// snapshot of its own takes their place, and it counts again.</summary>
    internal static void LostHereAndTrimmedElsewhere(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions
        {
            Seed = seed,
            Snapshots = WorldOptions.NoSnapshots with { KeptLogBytes = 0 },
        });
        script.Append(1, Many);
        script.UntilEqual();
        TakeSnapshot(script, script[1]);
        TakeSnapshot(script, script[2]);
        LogSuffix log = script[3].Core.Log;
        script.Holds(log.BaseIndex < Many / 2 && script[1].Core.Log.BaseIndex > Many / 2, $"nothing was trimmed");
        log.Holes.Add(new Hole(Many / 2, (Many / 2) + 3, log.TermAt(Many / 2), 0, IsChecked: false));
        script.Until(() => log.Holes.Count == 0, "what nobody can give is replaced", 5 * Script.Second);
        script[2].Kill();
        _ = script.Commit(1);
        script.UntilEqual();
    }

    /// <summary>S18: nothing tells what stood in a place that rotted, and the replica gives no vote. Then the segment
    /// with that place is given up, behind a snapshot: the doubt stays, through a restart too, until a leader has
    /// confirmed what there is.</summary>
    internal static void DoubtOutlivesItsPlace(ulong seed)
    {
        using Script script = Trimming(seed);
        SimulatedReplica rotten = script[2];
        script.Append(1, Many);
        script.UntilEqual();
        SimulatedFile segment = OfflineDisk.FirstSegment(rotten);
        int end = OfflineDisk.EndOfData(segment) / LogFormat.PageBytes;

        // What can be read again behind it is of another term: something may have been overwritten in between.
        script.Elect(3);
        _ = script.Commit(3);
        script.UntilEqual();
        rotten.Kill();
        for (int page = LogFormat.HeaderPages + 6; page < end; page++)
        {
            segment.FlipBit((page * LogFormat.PageBytes * 8L) + 8000);
        }

        FrameFilter noHelp = script.Rule(static (in FrameHeader header, ReadOnlySpan<byte> body) =>
            Frames.Is(header, MessageType.RepairReply) ? FrameFate.Drop : FrameFate.Pass);
        rotten.Start();
        script.Holds((rotten.Core.Repair.PossibleLoss & StateLoss.Log) != 0, $"replica 2 opens without a doubt");
        GiveUpASegment(script, rotten, leader: 3);

        script.Holds(
            (rotten.Core.Repair.PossibleLoss & StateLoss.Log) != 0, $"the doubt has ended without a leader's word");
        script.Restart(2);
        script.Holds((rotten.Core.Repair.PossibleLoss & StateLoss.Log) != 0, $"the doubt went with the segment");
        script.Lift(noHelp);
        script.Until(() => !rotten.IsCorrupt, "a leader has confirmed what there is");
        _ = script.Commit(3);
        script.UntilEqual();
        script.Restart(2);
        script.Holds(!rotten.IsCorrupt, $"the doubt is back after a restart");
        script.UntilEqual();
    }

    /// <summary>S39: a replica finds its own snapshot damaged at its start. It opens in Recovery mode with nothing,
    /// gives no vote, through a restart too, and leads nobody, until a leader has sent what it lost.</summary>
    internal static void DamagedSnapshotIsFetched(ulong seed)
    {
        using Script script = Trimming(seed);
        SimulatedReplica rotten = script[2];

        // As long as the first segment is there, the log alone gives the whole state.
        GiveUpASegment(script, rotten, leader: 1);

        // What one more replica acknowledges must not be forgotten with its help.
        script.EntriesOnlyTo(2);
        _ = script.Commit(1);
        script.UntilSpread(1);
        rotten.Kill();
        string name = rotten.Disk.Names.First(static each => SnapshotFormat.TryParse(each, out _, out _));
        SimulatedFile file = rotten.Disk.Find(name)!;
        var chance = new Prng(seed);
        long start = chance.Chance(1, 2) ? 0 : SnapshotFormat.FirstChunk;
        int length = start == 0 ? SnapshotManifest.Bytes : SnapshotChunk.HeaderBytes;
        file.FlipBit((start + chance.Between(0, length)) * 8);
        FrameFilter noHelp = script.Rule(static (in FrameHeader header, ReadOnlySpan<byte> body) =>
            Frames.Is(header, MessageType.RepairReply) || Frames.Is(header, MessageType.InstallSnapshot)
                ? FrameFate.Drop
                : FrameFate.Pass);
        script[1].Kill();
        for (int life = 0; life < 2; life++)
        {
            rotten.Start();
            script.Holds(
                rotten.IsCorrupt && rotten.Runtime.Core.Status.Mode == Mode.Recovery
                    && rotten.Runtime.Frontiers.Applied == 0,
                $"life {life}: replica 2 takes a damaged snapshot for its state");
            script.OnlyCandidate(3);
            script.Throughout(
                3 * Script.Second, () => script.World.Leader is null, "nobody leads by the vote of who has forgotten");
            script.OnlyCandidate(2);
            script.Throughout(
                3 * Script.Second, () => script.World.Leader is null, "nobody leads who has lost its state");
            if (life == 0)
            {
                rotten.PowerCut();
            }
        }

        script.Lift(noHelp);
        script.EntriesToAll();
        script[1].Start();
        script.Free();
        script.UntilEqual();
        script.Until(() => !rotten.IsCorrupt, "replica 2 is whole again");
        script.Holds(rotten.Machine.Entries.Count > Many, $"replica 2 lacks what its snapshot held");
        _ = script.Commit(script.World.Leader!.Id);
        script.UntilEqual();
        script.Restart(2);
        script.UntilEqual();
        script.Holds(!rotten.IsCorrupt, $"replica 2 is damaged again after a restart");
    }

    /// <summary>Three replicas that write small batches and keep no log behind a snapshot.</summary>
    private static Script Trimming(ulong seed) => Script.Started(new WorldOptions
    {
        Seed = seed,
        BatchBytes = 64 * 1024,
        SubmitBytesMin = 64,
        Snapshots = WorldOptions.NoSnapshots with { KeptLogBytes = 0 },
    });

    private static void GiveUpASegment(Script script, SimulatedReplica holder, uint leader)
    {
        for (int round = 0; holder.Loop!.Shard.Log.SegmentsDropped == 0; round++)
        {
            script.Holds(round < 30, $"no segment is ever given up");
            script.Append(leader, Many);
            script.UntilEqual();
            foreach (SimulatedReplica replica in script.World.Replicas)
            {
                TakeSnapshot(script, replica);
            }
        }
    }

    private static void TakeSnapshot(Script script, SimulatedReplica replica)
    {
        long taken = replica.Runtime.Snapshots.Taken;
        replica.Runtime.Snapshots.Request(null);
        replica.Nudge();
        script.Until(() => replica.Runtime.Snapshots.Taken > taken, $"replica {replica.Id} takes a snapshot");
    }
}
