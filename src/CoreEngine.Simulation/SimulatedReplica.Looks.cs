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

/// <summary>Inspects a replica's disk and loop without affecting them.</summary>
internal sealed partial class SimulatedReplica
{
    private int _openings;

    /// <summary>The replica's last log message, for diagnostics.</summary>
    internal string LastWord { get; private set; } = "";

    private void Say(LogLine line)
    {
        LastWord = line.Message;
        world.Trace.Say(world.Now, id, line);
    }

    /// <summary>Recovers the group from a copy of the durable data, without affecting the replica.</summary>
    internal RecoveredGroup ReadDisk() => RecoverDisk().Find(1);

    /// <summary>Whether recovery from the durable data would succeed and find no corruption.</summary>
    internal bool IsDiskIntact => RecoverDisk(out LogOpenResult result) is var recovery
        && result.Log is not null
        && !recovery.Find(1).IsCorrupt;

    /// <summary>
    /// Whether the entry's record is on disk, even if it was truncated since. A flush in the same turn as the
    /// truncation is not recorded elsewhere.
    /// </summary>
    internal bool HasFlushed(ulong index, ulong term)
    {
        using SimulatedRing ring = RingOverDisk();
        var probe = new RecordProbe(index, term);
        using SegmentedLog? log = SegmentedLog.Open(ring, LogOptionsOf(1), id, world.Cluster, probe).Log;
        return probe.IsFound;
    }

    /// <summary>Whether the replica knows the incarnations of all initial members, or will after a restart. A snapshot
    /// that replaced that part of the log also counts.</summary>
    internal bool HasFounded => IsSound
        ? Core.ConfigEpoch != 0
        : RecoverDisk().Find(1) is { First: not null } or { Trimmed.Index: > 0 } or { Suffix.LastIndex: > 0 };

    /// <summary>The peer incarnations that the replica knows, in memory or on disk.</summary>
    internal PeerIncarnations PeersMet => IsSound ? Loop!.Peers : RecoverDisk().Peers;

    /// <summary>Reconnects once a peer has confirmed a previously rejected incarnation.</summary>
    private void RedialIfLearned()
    {
        if (Loop!.Service<IncarnationResolver>().Openings != _openings)
        {
            _openings = Loop.Service<IncarnationResolver>().Openings;
            world.Network.Redial(id);
        }
    }

    /// <summary>A separate I/O ring over a copy of the durable data.</summary>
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
        // Uses a separate RNG, so that inspection does not change the run.
        using SimulatedRing ring = RingOverDisk();
        var recovery = new GroupRecovery(ShardBuilder.Recoveries, ChunkBytes, world.Options.SuffixBytes);
        result = SegmentedLog.Open(ring, LogOptionsOf(1), id, world.Cluster, recovery);
        using SegmentedLog? log = result.Log;
        using SnapshotStore snapshots = SnapshotStore.Open(ring, world.Memory.Slabs);
        recovery.Join(snapshots);
        return recovery;
    }

    /// <summary>Why the replica needs another turn, for diagnostics.</summary>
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
            // An unreadable record proves nothing.
        }
    }

    /// <summary>Runs one turn. An exception that would end a shard's thread is a violation.</summary>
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
