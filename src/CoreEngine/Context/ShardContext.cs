using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Telemetry;
using CoreEngine.Threading;

namespace CoreEngine.Context;

/// <summary>What all stages of a shard share: options, the time of the turn, the log and the network.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class ShardContext
{
    private readonly Func<long> _clock;
    private readonly Action<EngineFault> _stop;

    internal ShardContext(LoopSetup setup, Completions completions, Action<EngineFault> stop)
    {
        Options = setup.Options;
        Ring = setup.Ring;
        Transport = setup.Transport;
        Log = setup.Log;
        Snapshots = setup.Snapshots ?? new SnapshotStore(setup.Ring);
        Medium = setup.Medium;
        Workers = setup.Workers;
        Life = setup.Life;
        Completions = completions;
        _stop = stop;
        _clock = setup.Clock;
        LinksChangedNs = _clock();
        Scratch = setup.Scratch ?? new byte[Limits.FrameBytesMax];
        Invariant.Holds(Scratch.Length >= Limits.FrameBytesMax);
        ProposalTimeoutNs = Nanoseconds(setup.Options.ProposalTimeout);
        LeaderlessPatienceNs = 2 * Nanoseconds(setup.Options.ElectionMax);
    }

    /// <summary>The groups, in the order in which they were opened.</summary>
    internal List<GroupContext> Groups { get; } = [];

    internal EngineOptions Options { get; }

    internal IIoRing Ring { get; }

    internal ITransport Transport { get; }

    internal SegmentedLog Log { get; }

    internal SnapshotStore Snapshots { get; }

    internal MediumClass Medium { get; }

    internal IWorkers Workers { get; }

    internal Completions Completions { get; }

    internal LoopCounters Counters { get; } = new();

    /// <summary>Any thread. Set before the first group opens; null in the simulator.</summary>
    internal CallMonitor? Monitor { get; set; }

    /// <summary>Room for one frame body that is not made of entries.</summary>
    internal byte[] Scratch { get; }

    internal uint Replica => Options.Replica;

    /// <summary>Tells the proposals of this life of the process from those of an earlier one.</summary>
    internal uint Life { get; }

    /// <summary>The number of times that a group has left this shard.</summary>
    internal uint GroupsClosed { get; set; }

    internal long ProposalTimeoutNs { get; }

    internal long LeaderlessPatienceNs { get; }

    /// <summary>Monotonic nanoseconds, read once per turn.</summary>
    internal long Now { get; private set; }

    /// <summary>Wall clock of this turn, nanoseconds since 1970: for stamps only.</summary>
    internal long WallNs { get; private set; }

    /// <summary>Some link holds frames that <see cref="ITransport.Flush"/> has not pushed out.</summary>
    internal bool FlushNeeded { get; set; }

    /// <summary>Work was started in this turn that no event announces: turn once more before parking.</summary>
    internal bool TurnAgain { get; set; }

    internal bool IsLogFull => Log.IsFull;

    /// <summary>When a link came up or went down last, or the shard began. Monotonic nanoseconds.</summary>
    internal long LinksChangedNs { get; set; }

    /// <summary>Any thread: the calls into application code that have not returned.</summary>
    internal ApplicationCalls Calls { get; } = new();

    /// <summary>Monotonic nanoseconds, read again: for what must not be believed of a process that stood still since
    /// the turn began.</summary>
    internal long FreshNow() => long.Max(Now, _clock());

    internal static long Nanoseconds(TimeSpan span) => span.Ticks * 100;

    /// <summary>Shared by the engine's shards. Null in the simulator.</summary>
    internal Roster? Roster { get; set; }

    /// <summary>Where a replica listens by the host's options, or else by the roster; null if unknown.</summary>
    internal EndPoint? AddressOf(uint replica)
    {
        if (replica == Replica)
        {
            return Options.Advertise ?? Options.Listen;
        }

        foreach (Peer peer in Options.Peers)
        {
            if (peer.Replica == replica)
            {
                return peer.EndPoint;
            }
        }

        return Roster?.AddressOf(replica);
    }

    /// <summary>Sets the time for the turn that begins.</summary>
    internal void BeginTurn(long monotonicNs, long wallNs)
    {
        (Now, WallNs) = (monotonicNs, wallNs);
        (Log.Now, Log.WallClockNs) = (monotonicNs, wallNs);
        Counters.Turns++;
    }

    /// <summary>Queues a frame for the next flush. If the link is down or full, counts it as dropped.</summary>
    internal bool TrySend(Lane lane, in FrameHeader frame, ReadOnlySpan<byte> body, ReadOnlySpan<byte> tail = default)
    {
        if (!Transport.TrySend(frame.To, lane, frame, body, tail))
        {
            Counters.FramesDropped++;
            return false;
        }

        FlushNeeded = true;
        Counters.FramesSent++;
        return true;
    }

    /// <summary>Stops the shard and all its groups.</summary>
    internal void Stop(EngineFault fault) => _stop(fault);
}
