using System;
using System.Globalization;
using System.Linq;
using System.Runtime.CompilerServices;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Raft;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Hosting;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>The settings of a simulated cluster.</summary>
internal sealed record WorldOptions
{
    /// <summary>The seed for all random choices.</summary>
    public required ulong Seed { get; init; }

    /// <summary>Replicas, numbered from 1.</summary>
    public int Replicas { get; init; } = 3;

    /// <summary>How many of the first replicas are initial members; null for all. The rest can join later.</summary>
    public int? Founders { get; init; }

    /// <summary>Bytes of a log segment.</summary>
    public long SegmentBytes { get; init; } = 1024 * 1024;

    /// <summary>How disks behave.</summary>
    public DiskTiming Disk { get; init; } = new();

    /// <summary>Stream bytes of a log batch.</summary>
    public int BatchBytes { get; init; } = 256 * 1024;

    /// <summary>Pending bytes needed to start a second concurrent write; null for the default.</summary>
    public int? SubmitBytesMin { get; init; }

    /// <summary>Bytes of recent entries that a replica keeps in memory.</summary>
    public int SuffixBytes { get; init; } = LogSuffix.DefaultCapacityBytes;

    /// <summary>The log's chunks, reads and spare segments are as in production, instead of small.</summary>
    public bool HasDefaultBuffers { get; init; }

    /// <summary>The replication windows of the Raft cores.</summary>
    public ReplicationWindows Windows { get; init; } = new();

    /// <summary>Bytes of a group's queue of proposals.</summary>
    public int QueueBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>Proposals that may wait at a replica.</summary>
    public int ProposalsMax { get; init; } = Limits.ProposalsMax;

    /// <summary>After how long an undecided proposal ends as Unknown.</summary>
    public int ProposalTimeoutMs { get; init; } = 10_000;

    /// <summary>Replicas ping each other, as they always do on real links. Forwards then carry deadlines.</summary>
    public bool WatchesPeers { get; init; }

    /// <summary>When replicas take snapshots, and how much log they keep.</summary>
    /// <remarks>Uncompressed, so that a run does not depend on the installed compression library.</remarks>
    public SnapshotOptions Snapshots
    {
        get;
        init => field = value with { Compression = SnapshotCompression.None };
    } = NoSnapshots;

    /// <summary>Scrub rate in bytes per second. If 0, only recovery or a read finds corruption.</summary>
    public long ScrubBytesPerSecond { get; init; }

    /// <summary>The minimum interval between the starts of two scrub passes.</summary>
    public int ScrubEveryMs { get; init; } = 1000;

    /// <summary>The newest part of a log that stays uncompressed.</summary>
    public long UncompressedLogBytes { get; init; } = long.MaxValue;

    /// <summary>Batch delay for small proposals, in microseconds.</summary>
    public int GatherMicros { get; init; }

    /// <summary>Takes snapshots only on request.</summary>
    internal static SnapshotOptions NoSnapshots { get; } = new()
    {
        LogBytes = 0,
        Age = System.TimeSpan.Zero,
        Compression = SnapshotCompression.None,
    };

    /// <summary>The leader's heartbeat interval.</summary>
    public int HeartbeatMs { get; init; } = 50;

    /// <summary>The minimum election timeout.</summary>
    public int ElectionMinMs { get; init; } = 300;

    /// <summary>The maximum election timeout.</summary>
    public int ElectionMaxMs { get; init; } = 600;

    /// <summary>Groups of every replica: the first is watched by all monitors, the others by
    /// <see cref="OtherGroups"/>.</summary>
    public int Groups { get; init; } = 1;

    /// <summary>Group 4, if there is one, has no snapshots and stays closed after every second start.</summary>
    public bool NeglectsGroup { get; init; }

    /// <summary>Whether each replica also has a local group, <see cref="OtherGroups.Local"/>.</summary>
    public bool HasLocalGroups { get; init; }

    /// <summary>The document that every replica has; null for none.</summary>
    public DocumentOptions? Document { get; init; }

    /// <summary>Mean time between two clients of the document, in milliseconds; 0: none.</summary>
    public int DocumentPeriodMs { get; init; }

    /// <summary>How long after the start replicas also open a partition of named documents; null: never.</summary>
    internal long? NamedDocumentsFromNs { get; init; }

    /// <summary>Mean time between two proposals in the other groups, in milliseconds; 0: none.</summary>
    public int OtherPeriodMs { get; init; }

    /// <summary>Idle time after which a group quiesces; 0 means never, which scripts need.</summary>
    public int QuiesceAfterMs { get; init; }

    /// <summary>The number of active groups at which a shard slows its heartbeats and processes its groups in slices;
    /// null for the default.</summary>
    public int? CrowdedGroups { get; init; }

    /// <summary>Whether corruption may affect a majority. The group may then stop but must stay safe.</summary>
    public bool IsBeyondContract { get; init; }

    /// <summary>Changes a replica's options at each start.</summary>
    public Func<EngineOptions, EngineOptions> Configure { get; init; } = static options => options;

    /// <inheritdoc cref="Protocol.Raft.RaftOptions.NearNs"/>
    public long NearNs { get; init; } = Protocol.Raft.PairQuorum.NearNs;

    /// <summary>Leases of the group; null for none.</summary>
    public LeaseOptions? Lease { get; init; }

    /// <summary>How far the closed timestamp may lag; null for no limit.</summary>
    public TimeSpan? CloseTarget { get; init; }

    /// <summary>Entries between two comparisons of states.</summary>
    public int DigestEvery { get; init; } = 4096;

    /// <summary>Generates commands for a user's state machine; null if only the journal is used.</summary>
    public Func<Prng, byte[]>? Command { get; init; }
}

/// <summary>
/// A whole cluster in one thread: real loops, logs, recovery and cores over simulated disks, network and time, from
/// one seed.
/// </summary>
internal sealed class World : IDisposable
{
    private const int TurnsPerInstantMax = 64;
    private const long IdleStepNs = 1_000_000;
    internal const long StartNs = 1_000_000_000;

    private readonly Prng _random;
    private readonly SimulatedReplica[] _replicas;
    private readonly bool _ownsMemory;
    private ulong _nextValue = 1;
    private readonly Prng _others;
    private long _nextOtherNs;
    private ulong _otherValue;
    /// <summary>The number of steps at one instant that counts as a busy loop.</summary>
    private const int PassesMax = 1_000;

    private int _pass;

    /// <param name="memory">Buffers that the caller reuses across runs; null allocates new ones.</param>
    internal World(WorldOptions options, SimulationMemory? memory = null)
    {
        Options = options;
        _ownsMemory = memory is null;
        Memory = memory ?? new SimulationMemory();
        _random = new Prng(options.Seed);
        _others = new Prng(~options.Seed);
        _nextOtherNs = options is { Groups: > 1, OtherPeriodMs: > 0 } ? StartNs : long.MaxValue;
        Network = new SimulatedNetwork(_random.Next(), options.Replicas, () => Now, Trace);
        Monitors = new Monitors(this, new RareStates());
        Sessions = new SimulatedSessions(this);
        Documents = new DocumentLoad(this);
        Network.Watcher = Monitors;
        Cluster = new ClusterId(_random.Next(), _random.Next());
        _replicas = new SimulatedReplica[options.Replicas];
        for (int i = 0; i < _replicas.Length; i++)
        {
            _replicas[i] = new SimulatedReplica(this, (uint)i + 1, new Prng(_random.Next()));
            _replicas[i].Format();
        }
    }

    internal WorldOptions Options { get; }

    internal SimulationMemory Memory { get; }

    internal ClusterId Cluster { get; }

    /// <summary>Virtual nanoseconds.</summary>
    internal long Now { get; private set; } = StartNs;

    /// <summary>The current time as used in plans: time since the start, and the step within that time.</summary>
    internal Instant Instant => new(Now - StartNs, _pass);

    internal SimulatedNetwork Network { get; }

    internal Trace Trace { get; } = new();

    /// <summary>Traces protocol steps; null disables tracing. Set before the start.</summary>
    internal IProtocolTracer? Tracer { get; set; }

    /// <summary>The monitors that check every step.</summary>
    internal Monitors Monitors { get; private set; }

    internal HistoryChecker Committed => Monitors.Committed;

    /// <summary>The first violation found, or null.</summary>
    internal Violation? Violation { get; private set; }

    internal SimulatedReplica[] Replicas => _replicas;

    internal SimulatedReplica this[uint replica] => _replicas[replica - 1];

    /// <summary>Virtual wall clock: the same everywhere for now.</summary>
    internal long Wall => 1_700_000_000_000_000_000 + Now;

    internal void StartAll()
    {
        foreach (SimulatedReplica replica in _replicas)
        {
            replica.Start();
        }
    }

    /// <summary>A new object for each replica, indexed by its ID.</summary>
    internal T[] PerReplica<T>(Func<T> create) => [.. Enumerable.Range(0, Options.Replicas + 1).Select(_ => create())];

    /// <summary>The power of every replica fails at this instant.</summary>
    internal void PowerCutAll()
    {
        foreach (SimulatedReplica replica in _replicas)
        {
            replica.PowerCut();
        }
    }

    /// <summary>The leader of the highest term, as the replicas themselves see it; null when nobody leads.</summary>
    internal SimulatedReplica? Leader
    {
        get
        {
            SimulatedReplica? leader = null;
            foreach (SimulatedReplica replica in _replicas)
            {
                if (replica.IsLeader && (leader is null || replica.Status.Term > leader.Status.Term))
                {
                    leader = replica;
                }
            }

            return leader;
        }
    }

    /// <summary>The number of commands generated so far.</summary>
    internal ulong Proposed => _nextValue - 1;

    /// <summary>A command that nobody has proposed before.</summary>
    internal ulong NextValue() => _nextValue++;

    /// <summary>Records a value from a plan, so that generated values are higher.</summary>
    internal void NoteValue(ulong value) => _nextValue = ulong.Max(_nextValue, value + 1);

    /// <summary>Virtual time of an instant.</summary>
    internal static long TimeOf(Instant instant) => StartNs + instant.Ns;

    /// <summary>The user command for a value; null without a user's state machine.</summary>
    internal byte[]? CommandOf(ulong value) =>
        Options.Command?.Invoke(new Prng(unchecked(~Options.Seed + (value * 0x9E3779B97F4A7C15))));

    /// <summary>The whole command of a value.</summary>
    internal byte[] BytesOf(ulong value) => CommandEnvelope.Seal(value, CommandOf(value));

    /// <summary>Clients of the document.</summary>
    internal DocumentLoad Documents { get; }

    /// <summary>Clients that propose in sessions.</summary>
    internal SimulatedSessions Sessions { get; }

    /// <summary>Advances to the next event, but not beyond a limit, and runs it.</summary>
    /// <exception cref="InvariantException">A monitor found a violation.</exception>
    internal void Step(long limit = long.MaxValue)
    {
        long next = long.MaxValue;
        foreach (SimulatedReplica replica in _replicas)
        {
            next = long.Min(next, replica.NextInstant);
        }

        next = long.Min(next, long.Min(_nextOtherNs, Documents.NextInstant));
        next = long.Min(next, Network.Real?.NextInstant ?? long.MaxValue);

        // With every replica down only time passes.
        next = next == long.MaxValue ? Now + IdleStepNs : long.Max(Now, next);
        long before = Now;
        Now = long.Max(Now, long.Min(next, limit));
        _pass = Now == before ? _pass + 1 : 0;
        CheckSpin();
        Network.Real?.Turn();
        LoadOthers();
        Documents.Turn();
        foreach (SimulatedReplica replica in _replicas)
        {
            if (replica.NextInstant > Now)
            {
                continue;
            }

            for (int i = 0; i < TurnsPerInstantMax && replica.NextInstant <= Now; i++)
            {
                replica.Turn();
            }

            Monitors.Observe(replica);
        }

        ThrowIfBroken();
    }

    /// <summary>Detects a shard that keeps requesting immediate turns, which would spin a CPU core.</summary>
    private void CheckSpin()
    {
        if (_pass < PassesMax)
        {
            return;
        }

        foreach (SimulatedReplica replica in _replicas)
        {
            Check(
                Monitor.Progress,
                replica.NextInstant > Now,
                $"replica {replica.Id} loops forever at one instant: {replica.WhyAwake}");
        }

        ThrowIfBroken();
    }

    /// <summary>Resets the monitors after a forced recovery, which starts a new history from one replica's
    /// log.</summary>
    internal void BeginHistory()
    {
        // Forced recovery does not affect the document, so its monitors are kept.
        Monitors = new Monitors(this, Monitors.Rare) { Documents = Monitors.Documents };
        Network.Watcher = Monitors;
    }

    /// <summary>Stops membership requests and discards those that have not started.</summary>
    internal void CloseChanges()
    {
        // Requests made at this instant either start or are sent.
        Step(Now);
        foreach (SimulatedReplica replica in _replicas)
        {
            if (replica.IsRunning)
            {
                RaftDriver.Of(replica.Runtime).MemberChanges.EndAll();
            }
        }

        Network.Forget((byte)MessageType.MemberRequest);
    }

    /// <summary>Stops the load on the other groups and the document.</summary>
    internal void CalmOthers()
    {
        _nextOtherNs = long.MaxValue;
        Documents.Calm();
    }

    /// <summary>Bursts of proposals in the other groups, with pauses in which they may quiesce.</summary>
    private void LoadOthers()
    {
        if (Now < _nextOtherNs)
        {
            return;
        }

        _nextOtherNs = Now + _others.Between(1, 2 * Options.OtherPeriodMs * 1_000_000L);
        SimulatedReplica replica = _replicas[_others.Between(0, _replicas.Length)];
        uint group = (uint)_others.Between(2, Options.Groups + 1);
        for (long left = _others.Between(1, 20); left > 0 && replica.Loop?.Find(group) is not null; left--)
        {
            _ = replica.ProposeTo(group, ++_otherValue);
        }
    }

    internal void RunFor(long nanoseconds)
    {
        long end = Now + nanoseconds;
        while (Now < end)
        {
            Step(end);
        }
    }

    /// <summary>Records a violation when the condition is false; the step in which it happened ends by
    /// throwing.</summary>
    /// <remarks>Checkers run inside engine turns and must not throw through the engine's stack frames.</remarks>
    internal void Check(
        Monitor monitor, bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref ViolationText violation)
    {
        if (!holds)
        {
            Violation ??= new Violation(monitor, violation.ToString());
        }
    }

    /// <exception cref="InvariantException">Something is wrong; the message names the monitor and the seed.</exception>
    internal void ThrowIfBroken()
    {
        if (Violation is not null)
        {
            Violation = Violation with { Scene = Scene() };
            throw new InvariantException(Violation.ToString());
        }
    }

    /// <summary>Describes the simulation's state, for a violation report.</summary>
    internal string Scene() => string.Create(
        CultureInfo.InvariantCulture,
        $"seed {Options.Seed}, event {Trace.Events}, {Now / 1_000_000} virtual ms; {Describe()}");

    /// <summary>Checks the receipt of a completed proposal.</summary>
    internal void Answered(SimulatedReplica replica, ulong value, in Receipt receipt)
    {
        Trace.Add(Now, TraceKind.Answered, replica.Id, value, (ulong)receipt.Outcome);
        Monitors.Answered(replica, value, receipt);
    }

    /// <summary>Runs until the condition holds.</summary>
    /// <exception cref="InvalidOperationException">It did not hold within the virtual time; the message carries the
    /// seed.</exception>
    internal void RunUntil(Func<bool> condition, string what, long withinNs = 30_000_000_000)
    {
        long end = Now + withinNs;
        while (!condition())
        {
            if (Now >= end)
            {
                throw new InvalidOperationException(string.Create(
                    CultureInfo.InvariantCulture,
                    $"seed {Options.Seed}: not within {withinNs / 1_000_000} virtual ms: {what}; {Describe()}"));
            }

            Step();
        }
    }

    /// <summary>One line per replica.</summary>
    internal string Describe() => string.Join<SimulatedReplica>("; ", _replicas);

    public void Dispose()
    {
        foreach (SimulatedReplica replica in _replicas)
        {
            replica.Dispose();
        }

        Memory.Reset();
        if (_ownsMemory)
        {
            Memory.Dispose();
        }
    }
}
