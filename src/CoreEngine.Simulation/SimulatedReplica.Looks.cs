using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Raft;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>What a look from outside tells: of the medium, and of what the loop waits for.</summary>
internal sealed partial class SimulatedReplica
{
    private int _openings;

    /// <summary>What it last told its host's log, for people.</summary>
    internal string LastWord { get; private set; } = "";

    private void Say(string text)
    {
        LastWord = text;
        world.Trace.Say(world.Now, id, text);
    }

    /// <summary>What the medium alone holds of the group: recovered from a copy, the replica untouched.</summary>
    internal RecoveredGroup ReadDisk() => RecoverDisk().Find(1);

    /// <summary>It could open what the medium alone holds, and would find no damage in it.</summary>
    internal bool IsDiskIntact => RecoverDisk(out LogOpenResult result) is var recovery
        && result.Log is not null
        && !recovery.Find(1).IsCorrupt;

    /// <summary>
    /// The medium holds the entry's record, voided by a truncation or not: in the turn that truncated it nobody noted
    /// that it had been flushed before.
    /// </summary>
    internal bool HasFlushed(ulong index, ulong term)
    {
        using SimulatedRing ring = RingOverDisk();
        var probe = new RecordProbe(index, term);
        using SegmentedLog? log = SegmentedLog.Open(ring, LogOptionsOf(1), id, world.Cluster, probe).Log;
        return probe.IsFound;
    }

    /// <summary>It knows the lives of all founders, or will when it starts again; who has given up the log of that time
    /// behind a snapshot knows it by what it has.</summary>
    internal bool HasFounded => IsSound
        ? Core.ConfigEpoch != 0
        : RecoverDisk().Find(1) is { First: not null } or { Trimmed.Index: > 0 } or { Suffix.LastIndex: > 0 };

    /// <summary>Which lives of others it has met, or has noted on its medium.</summary>
    internal PeerIncarnations PeersMet => IsSound ? Loop!.Peers : RecoverDisk().Peers;

    /// <summary>Who was refused is admitted now, for somebody has told: the transports try again.</summary>
    private void RedialIfLearned()
    {
        if (Loop!.Service<IncarnationResolver>().Openings != _openings)
        {
            _openings = Loop.Service<IncarnationResolver>().Openings;
            world.Network.Redial(id);
        }
    }

    /// <summary>A ring of its own over a copy of what the medium alone holds.</summary>
    internal SimulatedRing RingOverDisk() =>
        new(Disk.OfDisk(), new Prng(id), () => world.Now, new DiskTiming());

    private GroupRecovery RecoverDisk()
    {
        GroupRecovery recovery = RecoverDisk(out LogOpenResult result);
        world.Check(
            Monitor.Recovery, result.Log is not null, $"the disk of replica {id} is refused: {result.Message}");
        return recovery;
    }

    private GroupRecovery RecoverDisk(out LogOpenResult result)
    {
        // Chance of its own: looking must not change what happens.
        using SimulatedRing ring = RingOverDisk();
        var recovery = new GroupRecovery(ShardBuilder.Recoveries, ChunkBytes, world.Options.SuffixBytes);
        result = SegmentedLog.Open(ring, LogOptionsOf(1), id, world.Cluster, recovery);
        using SegmentedLog? log = result.Log;
        using SnapshotStore snapshots = SnapshotStore.Open(ring, world.Memory.Slabs);
        recovery.Join(snapshots);
        return recovery;
    }

    /// <summary>What it wants a turn for, for people.</summary>
    internal string WhyAwake => string.Create(
        CultureInfo.InvariantCulture,
        $"again {_again}, ring {_ring?.NextEnd}, frame {_transport?.NextArrival}, deadline {_deadline}, "
        + $"now {world.Now}; groups {string.Join(", ", Groups())}; {Core.Role}, {MembersAsSeen}");

    private IEnumerable<string> Groups() => Loop!.Groups.ToArray().Select(static group => string.Create(
        CultureInfo.InvariantCulture,
        $"{group.Id}: core {group.Core.Deadline}, all {group.Deadline}, "
        + $"snapshots {group.Snapshots.Deadline}, busy {group.Snapshots.IsBusy}, more {group.Applier.HasMore}"));

    /// <summary>Looks for one entry of the first group.</summary>
    private sealed class RecordProbe(ulong index, ulong term) : ILogVisitor
    {
        internal bool IsFound { get; private set; }

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record) =>
            IsFound |= header.Type == RecordType.Entry && header.Group == 1
                && header.Index == index && header.Term == term;

        public void OnCorruption(LogCorruption corruption)
        {
            // What cannot be read bears nothing out.
        }
    }

    /// <summary>What would end the thread of a shard is a find.</summary>
    private bool TurnLoop()
    {
        try
        {
            return Loop!.Turn(Clock.Local(world.Now), world.Wall + WallOffsetNs);
        }
        catch (Exception error) when (error is InvalidOperationException or ArgumentException or ArithmeticException
            or IndexOutOfRangeException or NullReferenceException or KeyNotFoundException or InvalidCastException)
        {
            world.Check(Monitor.OfFault(error), holds: false, $"replica {id}: {error}");
            world.ThrowIfBroken();
            throw;
        }
    }
}
