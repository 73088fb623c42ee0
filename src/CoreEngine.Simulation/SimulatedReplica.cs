using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Monitoring;
using Monitor = CoreEngine.Simulation.Monitoring.Monitor;

namespace CoreEngine.Simulation;

/// <summary>One simulated replica. Its disk survives crashes; its loop does not.</summary>
internal sealed partial class SimulatedReplica(World world, uint id, Prng random) : IDisposable
{
    private readonly InlineWorkers _workers = new();
    private SimulatedRing? _ring;
    private SimulatedTransport? _transport;
    private SegmentedLog? _log;
    private Group? _group;
    private GroupRuntime? _runtime;
    private RaftCore? _core;
    private bool _again;
    private long _deadline;
    private long _stopBy;

    internal uint Id => id;

    /// <summary>Counts the starts.</summary>
    internal int BootId { get; private set; }

    internal SimulatedDisk Disk { get; private set; } = new(world.Memory.Pages);

    /// <summary>How fast the disk is.</summary>
    internal DiskTiming Timing { get; set; } = world.Options.Disk;

    /// <summary>The process is paused until this time, as in a long GC pause or a suspended VM.</summary>
    internal long PausedUntil { get; set; }

    /// <summary>The replica's monotonic clock.</summary>
    internal SimulatedClock Clock { get; } = new();

    /// <summary>How far this replica's wall clock is off.</summary>
    internal long WallOffsetNs { get; set; }

    internal EngineLoop? Loop { get; private set; }

    internal JournalMachine Machine { get; private set; } = new();

    /// <summary>Creates the state machine at the next start.</summary>
    internal Func<JournalMachine> MachineMaker { get; set; } = static () => new JournalMachine();

    /// <summary>Lets a test open further groups at each start.</summary>
    internal Action<EngineLoop, GroupRecovery, GroupOptions, GroupMembership>? Opening { get; set; }

    /// <summary>What recovery reported at the last start.</summary>
    internal RecoveryReport? Report { get; private set; }

    /// <summary>Why the last start failed.</summary>
    internal LogOpenResult? Refusal { get; private set; }

    internal SimulatedRing Ring => _ring!;

    internal Group Group => _group!;

    /// <summary>Frames that will arrive here.</summary>
    internal int FramesUnderWay => _transport!.Count;

    internal GroupRuntime Runtime => _runtime!;

    /// <summary>The groups other than the monitored one.</summary>
    internal List<(GroupRuntime Group, JournalMachine Machine)> Others { get; } = [];

    /// <summary>Its document components; null if there is no document or the replica is down.</summary>
    internal DocumentPart? Document { get; private set; }

    /// <summary>The Raft core's state.</summary>
    internal RaftState Core => _core!.State;

    internal bool IsRunning => Loop is not null;

    internal GroupStatus Status => _group?.Status ?? default;

    internal bool IsLeader => IsRunning && Core.Role == Role.Leader && Group.Fault is null;

    /// <summary>Up, and its shard has not stopped on a fault.</summary>
    internal bool IsSound => Loop is not null && Loop.Fault is null && Runtime.Fault is null;

    /// <summary>Whether the replica is running and part of its log is unreadable.</summary>
    internal bool IsCorrupt => IsRunning && CorruptionRules.NeedsRepair(Core);

    /// <summary>When the replica has something to do next; <see cref="long.MaxValue"/> when it is down.</summary>
    internal long NextInstant => Loop is null || Loop.Fault is not null ? long.MaxValue
        : _again ? long.Max(world.Now, PausedUntil)
        : long.Max(PausedUntil, long.Min(long.Min(_ring!.NextEnd, _transport!.NextArrival), _deadline));

    /// <summary>Usually small enough for ranges to end at a chunk's end now and then.</summary>
    private int ChunkBytes => world.Options.HasDefaultBuffers ? Protocol.Log.LogSuffix.DefaultChunkBytes : 32 * 1024;

    internal void Format()
    {
        using var ring = new SimulatedRing(Disk, random, () => world.Now, Timing);
        Incarnation = random.Next() | 1;
        SegmentedLog.Format(ring, new LogIdentity(world.Cluster, id, Incarnation), LogOptionsOf());
    }

    /// <summary>Wipes the directory and reformats it with the same replica ID.</summary>
    internal void Reformat()
    {
        Invariant.Holds(Loop is null);
        Disk = new SimulatedDisk(world.Memory.Pages);
        world.Monitors.Wiped(this);
        Format();
        Disk.Faults.Harm = DiskHarm.Wiped;
    }

    /// <summary>Replaces the disk with an unformatted one.</summary>
    internal void ReplaceDisk()
    {
        Invariant.Holds(Loop is null);
        Disk = new SimulatedDisk(world.Memory.Pages);
        Disk.Faults.Harm = DiskHarm.Replaced;
    }

    /// <summary>The monotonic clock goes faster or slower from now on.</summary>
    internal void Drift(long partsPerMillion)
    {
        Clock.Drift(world.Now, partsPerMillion);
        _deadline = Loop is null ? long.MaxValue : Clock.WorldOf(Loop.NextDeadline());
    }

    /// <summary>Recovers from the disk and joins the network.</summary>
    /// <exception cref="InvariantException">Recovery rejected the disk.</exception>
    internal void Start()
    {
        bool started = TryStart();
        Invariant.Holds(started);
    }

    /// <summary>Recovers from the disk and joins the network.</summary>
    /// <returns>False if recovery rejected the disk because of an injected fault. The replica stays down, and
    /// <see cref="Refusal"/> has the reason.</returns>
    /// <exception cref="InvariantException">Recovery rejected a disk without injected faults.</exception>
    internal bool TryStart()
    {
        LogOpenResult result = Recover();
        if (result.Log is null)
        {
            NoteRefusal(result);
        }

        return result.Log is not null;
    }

    /// <summary>Recovers from the disk and joins the network, or stays down with the reason; nothing is
    /// checked.</summary>
    internal LogOpenResult Recover()
    {
        Invariant.Holds(Loop is null);
        BootId++;
        PausedUntil = 0;
        Disk.Faults.ForgetFailedReads();

        // Each start gets its own RNG, so earlier disk activity does not affect later choices.
        var chances = new Prng(unchecked(world.Options.Seed + ((ulong)BootId << 32) + id));
        _ring = new SimulatedRing(Disk, random, () => world.Now, Timing);
        var recovery = new GroupRecovery(ShardBuilder.Recoveries, ChunkBytes, world.Options.SuffixBytes);
        LogOpenResult result = SegmentedLog.Open(_ring, LogOptionsOf(chances.Next()), id, world.Cluster, recovery);
        Report = result.Report;
        if (result.Log is null)
        {
            _ring.Dispose();
            return result;
        }

        _log = result.Log;
        if ((Disk.Faults.Harm & DiskHarm.LostWrite) != 0 && !Disk.Faults.IsLossFound(result.Corruptions))
        {
            // The lost write may be undetectable. Keep the replica down, or it would look like an engine bug.
            _ring.Dispose();
            _log.Dispose();
            return result with { Log = null };
        }

        SnapshotStore snapshots = SnapshotStore.Open(_ring, world.Memory.Slabs);
        recovery.Join(snapshots, _log.Index);
        RecoveredGroup recovered = recovery.Find(1);
        world.Monitors.Restarted(this, recovered);
        long refused = world.Network.Refused;
        _transport = world.Network.Join(id, _log.Identity.Incarnation, recovery.Peers.Admits);
        world.Monitors.Rare.Sometimes(
            RareState.WipedRefused, Disk.Faults.Harm == DiskHarm.Wiped && world.Network.Refused > refused);
        EngineOptions options = world.Options.Configure(OptionsOf());
        uint bootId = unchecked((uint)chances.Next());
        options = options with { Taps = new EngineTaps(Tap, static transport => transport) };
        var setup = new LoopSetup(options, bootId, _ring, _transport, _log, _workers, recovery.Peers)
        {
            Scratch = world.Memory.ScratchOf(id),
            Clock = () => Clock.Local(world.Now),
            Snapshots = snapshots,
            Recovery = recovery,
        };
        Loop = ShardBuilder.Create(setup, watchesPeers: world.Options.WatchesPeers || world.Network.Real is not null);
        Machine = MachineMaker();
        uint[] members = [.. InitialMembers()];
        GroupRuntime runtime = GroupOpening.Create(
            Loop,
            recovered,
            new GroupRequest("journal", Machine, GroupOptionsOf()),
            new GroupMembership(members, chances.Next(), _log.Identity.Incarnation));
        Loop.Add(runtime);
        _runtime = runtime;
        var membership = new GroupMembership(members, chances.Next(), _log.Identity.Incarnation);
        Others.AddRange(OtherGroups.Open(world, Loop, recovery, GroupOptionsOf(), membership));
        Document = world.Options.Document is null
            ? null
            : DocumentPart.Open(world, Loop, recovery, GroupOptionsOf(), membership);
        Opening?.Invoke(Loop, recovery, GroupOptionsOf(), membership);
        _ring.Ended = (token, result) =>
            world.Trace.Add(world.Now, TraceKind.Completed, id, token, unchecked((ulong)result));
        world.Trace.Add(world.Now, TraceKind.Started, id, (ulong)BootId, _log.Identity.Incarnation);
        _group = new Group(runtime);
        _again = true;
        return result;
    }

    private void NoteRefusal(LogOpenResult result)
    {
        Refusal = result;
        world.Trace.Add(world.Now, TraceKind.Refused, id, (ulong)result.Status, 0);
        DiskHarm harm = Disk.Faults.Harm;
        bool isIo = result.Status == LogOpenStatus.IoFailed;
        bool isExcused = (isIo && (Disk.IsFull || Disk.Faults.HasFailedReads)) || harm != DiskHarm.None;
        RareStates rare = world.Monitors.Rare;
        rare.Sometimes(RareState.FullDiskRefused, isIo && Disk.IsFull);
        rare.Sometimes(RareState.ReadFailedAtStart, isIo && Disk.Faults.HasFailedReads);
        rare.Sometimes(RareState.RotRefused, (harm & DiskHarm.Rotten) != 0);
        bool isUnseen = result.Status == LogOpenStatus.Opened;
        rare.Sometimes(RareState.LostWriteUnseen, isUnseen);
        rare.Sometimes(RareState.LostWriteRefused, (harm & DiskHarm.LostWrite) != 0 && !isUnseen);
        rare.Sometimes(RareState.ReplacedRefused, (harm & DiskHarm.Replaced) != 0);
        world.Check(Monitor.Recovery, isExcused, $"replica {id} refuses its own disk: {result.Message}");
        world.ThrowIfBroken();
    }

    /// <summary>Expires the election timeout now.</summary>
    internal void TimeOut()
    {
        Core.ElectionDeadlineNs = world.Now;
        Nudge();
    }

    /// <summary>Why it makes no progress, by its own clock.</summary>
    internal ProgressReport Explain() => StallExplainer.Explain(Runtime.Context, Clock.Local(world.Now));

    /// <summary>Whether worker tasks are held back, which stalls the state machine.</summary>
    internal bool AreWorkersHeld { get; set; }

    /// <summary>Forces a turn now, regardless of the replica's deadline.</summary>
    internal void Nudge()
    {
        Loop!.Schedule.Signal(Runtime);
        _again = true;
    }

    /// <summary>Schedules an immediate turn after a call from the application.</summary>
    internal void Wake() => _again = true;

    /// <summary>Runs one turn of the loop, then its worker tasks.</summary>
    internal void Turn()
    {
        _again = TurnLoop() | (!AreWorkersHeld && _workers.RunAll());
        RedialIfLearned();
        Document?.Turn();

        // Anything that changes the deadline between turns also requests a turn.
        _deadline = Clock.WorldOf(Loop!.NextDeadline());
        RaftState core = Core;
        world.Trace.Add(
            world.Now, TraceKind.Turned, id, (core.Term << 8) | (ulong)core.Role, Runtime.Frontiers.Committed);
    }

    /// <summary>Starts a graceful shutdown, which transfers leadership. <see cref="TryStop"/> completes it.</summary>
    internal void BeginStop()
    {
        Closing.Begin(Loop!);
        _stopBy = world.Now + (Loop!.Shard.Options.CloseTimeout.Ticks * 100);
        _again = true;
    }

    /// <summary>Seals the log if the shutdown has completed or timed out.</summary>
    /// <returns>False while the shutdown is still in progress.</returns>
    internal bool TryStop()
    {
        if (Loop!.Fault is null && !Closing.IsDrained(Loop) && world.Now < _stopBy)
        {
            return false;
        }

        world.Trace.Add(world.Now, TraceKind.Killed, id, 1, 0);
        Closing.Seal(Loop);
        Leave();
        return true;
    }

    /// <summary>The process dies; the disk's cache survives.</summary>
    internal void Kill()
    {
        Invariant.Holds(Loop is not null);
        world.Trace.Add(world.Now, TraceKind.Killed, id, 0, 0);
        world.Monitors.Snapshots.Crashed(this);
        _ring!.Kill();
        Leave();
    }

    /// <summary>The power fails: unsynced data and writes in flight are torn.</summary>
    internal void PowerCut()
    {
        world.Trace.Add(world.Now, TraceKind.PowerCut, id, 0, 0);
        if (Loop is not null)
        {
            world.Monitors.Snapshots.Crashed(this);
            _ring!.PowerCut();
            Leave();
        }
        else
        {
            Disk.PowerCut(random);
        }
    }

    /// <summary>Proposes one value and reports the receipt to the checkers.</summary>
    internal Task<Receipt> ProposeAsync(ulong value, Model.Durability level = Model.Durability.QuorumDurable)
    {
        world.Trace.Add(world.Now, TraceKind.Proposed, id, value, 0);
        world.Committed.Propose(this, value);
        ValueTask<Receipt> pending = Group.ProposeAsync(world.BytesOf(value), level);
        _again = true;
        return Watch(value, pending);
    }

    /// <summary>Requests a leadership transfer. Target 0 selects the best candidate.</summary>
    internal Task<TransferResult> TransferAsync(uint target, long withinNs)
    {
        _again = true;
        return Runtime.Driver.TransferAsync(target, withinNs).AsTask();
    }

    /// <summary>Proposes a value to a group other than the monitored one, and checks the receipt.</summary>
    internal Task<Receipt> ProposeTo(uint id, ulong value)
    {
        Span<byte> command = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(command, value);
        _again = true;
        GroupRuntime group = Loop!.Find(id)!;
        return world.Monitors.Others.Watch(this, group, value, new Group(group).ProposeAsync(command));
    }

    /// <summary>Reads the number of applied entries linearizably.</summary>
    internal Task<QueryResult<int>> CountAsync() => CountAsync(Read.Linearizable);

    /// <summary>Reads the number of applied entries at the given read level.</summary>
    /// <param name="meanwhile">An optional action that runs inside the query, after counting.</param>
    internal Task<QueryResult<int>> CountAsync(in Read read, Action? meanwhile = null)
    {
        int floor = world.Monitors.Reads.Floor;
        _again = true;
        return Watch(read, floor, world.Now, Group.QueryAsync<JournalMachine, Action?, int>(Count, meanwhile, read));
    }

    public override string ToString() => Loop is null || _group is null
        ? string.Create(CultureInfo.InvariantCulture, $"{id} down, or not open")
        : string.Create(
            CultureInfo.InvariantCulture, $"{id} {Status} fault {Loop.Fault?.Reason ?? Group.Fault?.Reason}");

    public void Dispose()
    {
        if (Loop is not null)
        {
            Leave();
        }
    }

    internal async Task<Receipt> Watch(ulong value, ValueTask<Receipt> pending)
    {
        Receipt receipt = await pending.ConfigureAwait(false);
        world.Answered(this, value, receipt);
        return receipt;
    }

    private static int Count(JournalMachine machine, Action? meanwhile)
    {
        int count = machine.Entries.Count;
        meanwhile?.Invoke();
        return count;
    }

    private async Task<QueryResult<int>> Watch(
        Read read, int floor, long askedNs, ValueTask<QueryResult<int>> pending)
    {
        QueryResult<int> result = await pending.ConfigureAwait(false);
        int count = result.IsGranted ? result.Value : 0;
        world.Trace.Add(world.Now, TraceKind.Read, id, (ulong)count, (ulong)result.Point.Refusal.Code);
        world.Monitors.ReadEnded(this, read, floor, askedNs, result);
        return result;
    }

    private IRaftCore Tap(RaftCore core)
    {
        core.State.Options.NearNs = world.Options.NearNs;
        if (core.State.Options.Group != 1)
        {
            return core;
        }

        _core = core;
        return world.Tracer?.Tap(core) ?? (IRaftCore)core;
    }

    private void Leave()
    {
        _transport!.Dispose();

        // Even after a graceful stop, discard background I/O so that the next start sees the worst case.
        _ring!.Abandon();
        _ring.Dispose();
        _log!.Dispose();
        Loop!.Shard.Snapshots.Dispose();
        Loop = null;
        _group = null;
        _runtime = null;
        Others.Clear();
        Document = null;
    }

    private LogOptions LogOptionsOf() => LogOptionsOf(random.Next());

    private LogOptions LogOptionsOf(ulong seed) => new()
    {
        SegmentBytes = world.Options.SegmentBytes,
        BatchBytes = world.Options.BatchBytes,
        SubmitBytesMin = world.Options.SubmitBytesMin ?? int.Min(32 * 1024, world.Options.BatchBytes / 4),
        SparesWanted = world.Options.HasDefaultBuffers ? 2 : 1,
        ZeroBytes = world.Options.GatherMicros > 0 ? 64 * 1024 : (int)world.Options.SegmentBytes,
        CursorBytes = (world.Options.HasDefaultBuffers ? 256 : 16) * 1024,
        ScanBytes = 64 * 1024,
        UncompressedBytes = world.Options.UncompressedLogBytes,
        Compressor = RunLengthBlock.Compress,
        Slabs = world.Memory.Slabs,
        Seed = seed,
    };

    private GroupOptions GroupOptionsOf() => GroupOptions.Raft() with
    {
        QueueBytes = world.Options.QueueBytes,
        ProposalsMax = world.Options.ProposalsMax,
        Windows = world.Options.Windows,
        Lease = world.Options.Lease,
        CloseTarget = world.Options.CloseTarget,
        DigestEvery = world.Options.DigestEvery,

        // The trace specification does not model snapshots, so traced runs keep their whole logs.
        Snapshots = world.Tracer is null ? world.Options.Snapshots : WorldOptions.NoSnapshots,
    };

    private EngineOptions OptionsOf() => new()
    {
        Replica = id,
        Directory = "simulated",
        Listen = new IPEndPoint(IPAddress.Loopback, 0),
        Peers = [.. PeersOf()],
        Join = Joins,
        Heartbeat = TimeSpan.FromMilliseconds(world.Options.HeartbeatMs),
        ElectionMin = TimeSpan.FromMilliseconds(world.Options.ElectionMinMs),
        ElectionMax = TimeSpan.FromMilliseconds(world.Options.ElectionMaxMs),
        QuiesceAfter = TimeSpan.FromMilliseconds(world.Options.QuiesceAfterMs),
        CrowdedGroups = world.Options.CrowdedGroups ?? EngineOptions.DefaultCrowdedGroups,
        ProposalTimeout = TimeSpan.FromMilliseconds(world.Options.ProposalTimeoutMs),
        FeatureLevel = FeatureLevel,
        CounterStart = uint.MaxValue - id,
        ScrubBytesPerSecond = world.Options.ScrubBytesPerSecond,
        ScrubEvery = TimeSpan.FromMilliseconds(world.Options.ScrubEveryMs),
        GatherFor = TimeSpan.FromMicroseconds(world.Options.GatherMicros),
        LogQueue = Say,
    };

    private IEnumerable<Peer> PeersOf() => Enumerable.Range(1, world.Options.Replicas)
        .Where(i => i != id)
        .Select(static i => new Peer((uint)i, new IPEndPoint(IPAddress.Loopback, 0)));
}
