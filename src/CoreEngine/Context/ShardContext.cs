using System;
using System.Collections.Generic;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Telemetry;
using CoreEngine.Threading;

namespace CoreEngine.Context;

/// <summary>The state that all stages of a shard share: options, the turn's time, the log and the network.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class ShardContext
{
    private const long CommitStallNsMin = 2_000_000_000;

    /// <summary>The thread pool takes a turn's further jobs, because it runs many with one wake-up.</summary>
    private const int LoneJobsPerTurnMax = 2;

    /// <summary>Returns monotonic nanoseconds; simulated time in the simulator.</summary>
    private readonly Func<long> _clock;

    private readonly Action<EngineFault> _stop;
    private int _jobsInTurn;

    internal ShardContext(LoopSetup setup, Completions completions, Action<EngineFault> stop)
    {
        Options = setup.Options;
        Ring = setup.Ring;
        Transport = setup.Transport;
        Log = setup.Log;
        Snapshots = setup.Snapshots ?? new SnapshotStore(setup.Ring);
        Medium = setup.Medium;
        Workers = setup.Workers;
        BootId = setup.BootId;
        Completions = completions;
        _stop = stop;
        _clock = setup.Clock;
        LinksChangedNs = _clock();
        Scratch = setup.Scratch ?? new byte[Limits.FrameBytesMax];
        Invariant.Holds(Scratch.Length >= Limits.FrameBytesMax);
        ProposalTimeoutNs = Nanoseconds(setup.Options.ProposalTimeout);
        LeaderlessTimeoutNs = 2 * Nanoseconds(setup.Options.ElectionMax);
        CommitStallNs = long.Max(CommitStallNsMin, 4 * Nanoseconds(setup.Options.ElectionMax));
        LogWait = new LogWait(this);
        ConfirmedClock = new ConfirmedClock(this);
    }

    /// <summary>The open groups, in the order in which they were opened.</summary>
    internal List<GroupContext> Groups { get; } = [];

    internal EngineOptions Options { get; }

    /// <summary>Performs the shard's disk I/O, and is what the shard sleeps on. Any thread may wake it.</summary>
    internal IIoRing Ring { get; }

    /// <summary>The links to peers. Frames may be lost, and are sure to leave only after a flush.</summary>
    internal ITransport Transport { get; }

    /// <summary>The measured round trip and delivery rate to each peer.</summary>
    internal PeerPaths Paths { get; } = new();

    /// <summary>The write-ahead log that all groups of the shard share.</summary>
    internal SegmentedLog Log { get; }

    internal SnapshotStore Snapshots { get; }

    /// <summary>Null in the simulator.</summary>
    internal SnapshotSpace? SnapshotSpace { get; set; }

    /// <summary>Any thread. Given a group, the voters that leave it and those that stay, finds one that leaves although
    /// the group needs it to serve, or 0. Null in the simulator, which has no calls between replicas.</summary>
    internal Func<uint, uint[], uint[], CancellationToken, Task<uint>>? FindLastServing { get; set; }

    /// <summary>The failures that this replica's durable writes survive.</summary>
    internal MediumClass Medium { get; }

    /// <summary>Runs work that must not block the shard's thread.</summary>
    internal IWorkers Workers { get; }

    /// <summary>The callers whose results are ready. All are dispatched by the end of the turn.</summary>
    internal Completions Completions { get; }

    /// <summary>Any thread. Null in a shard that belongs to no engine.</summary>
    internal PeerCalls? PeerCalls { get; set; }

    /// <summary>A group's <see cref="ErasureState.Requested"/> has risen.</summary>
    internal bool HasNewErasure { get; set; }

    internal LoopCounters Counters { get; } = new();

    /// <summary>Any thread. Set before the first group opens; null in the simulator.</summary>
    internal CallMonitor? Monitor { get; set; }

    /// <summary>A buffer for one frame body without entries. Any stage may overwrite it, so never keep it.</summary>
    internal byte[] Scratch { get; }

    internal uint Replica => Options.Replica;

    /// <summary>Random at each start, so that a replayed entry cannot complete a proposal of this run.</summary>
    internal uint BootId { get; }

    /// <summary>The number of times that a group has left this shard.</summary>
    internal uint GroupsClosed { get; set; }

    internal long ProposalTimeoutNs { get; }

    /// <summary>How long a proposal waits in the queue for a leader: two maximum election timeouts.</summary>
    internal long LeaderlessTimeoutNs { get; }

    /// <summary>How long commits or log writes may stand still before that is reported.</summary>
    internal long CommitStallNs { get; }

    internal LogWait LogWait { get; }

    internal ConfirmedClock ConfirmedClock { get; }

    /// <summary>Monotonic nanoseconds, read once per turn.</summary>
    internal long Now { get; private set; }

    /// <summary>The turn's wall-clock time in nanoseconds since 1970. It may jump, so no timeout uses it.</summary>
    internal long WallNs { get; private set; }

    /// <summary>The time of the last turn that sent node heartbeats; 0 before the first.</summary>
    internal long BeatNs { get; set; }

    /// <summary>The longest that <see cref="IsDueWithBeat"/> waits: somewhat more than the default heartbeat.</summary>
    internal long BeatWaitNs => BeatNs == 0 ? 0 : 60_000_000;

    /// <summary>Some link holds frames that <see cref="ITransport.Flush"/> has not pushed out.</summary>
    internal bool FlushNeeded { get; set; }

    /// <summary>This turn started work whose end raises no event, so the loop must turn again before parking.</summary>
    internal bool TurnAgain { get; set; }

    /// <summary>False once a group's protocol does not. All groups of a shard have the same fault model.</summary>
    internal bool TrustsPeers { get; set; } = true;

    /// <summary>A peer knows this replica under an earlier incarnation.</summary>
    internal bool WasWiped { get; set; }

    /// <summary>Writes are refused. HotStuff first gets half a segment's time to agree on a snapshot.</summary>
    internal bool IsLogFull => TrustsPeers ? Log.IsFull : Log.IsNearlySpent;

    /// <summary>Any thread: the cause and remedy while <see cref="IsLogFull"/>, and otherwise null.</summary>
    internal string? DiskProblem { get; set; }

    /// <summary>When a link last came up or went down, or else when the shard started. Monotonic nanoseconds.</summary>
    internal long LinksChangedNs { get; set; }

    /// <summary>Any thread: the calls into application code that have not returned.</summary>
    internal ApplicationCalls Calls { get; } = new();

    /// <summary>
    /// Reads the monotonic clock again, for checks that must hold even if the process was paused during the turn. Never
    /// earlier than <see cref="Now"/>.
    /// </summary>
    internal long FreshNow() => long.Max(Now, _clock());

    internal static long Nanoseconds(TimeSpan span) => span.Ticks * 100;

    /// <summary>Shared by the engine's shards. Null in the simulator.</summary>
    internal Roster? Roster { get; set; }

    /// <inheritdoc cref="Roster"/>
    internal Housekeeping? Housekeeping { get; set; }

    /// <summary>A replica's address from the engine's options, or else from the roster; null if unknown.</summary>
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
        _jobsInTurn = 0;
    }

    /// <summary>Whether a periodic message is due. It waits for a node heartbeat, whose packet it then shares.
    /// </summary>
    internal bool IsDueWithBeat(long dueNs) => Now >= dueNs && (BeatNs == Now || Now >= dueNs + BeatWaitNs);

    internal void RunStateMachine(IThreadPoolWorkItem job)
    {
        if (_jobsInTurn++ < LoneJobsPerTurnMax)
        {
            Workers.RunAlone(job);
        }
        else
        {
            Workers.Run(job);
        }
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
