using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>One data directory, and the process that runs a journal group and a document on it.</summary>
/// <remarks>It stands in for <see cref="EngineHost"/>, which needs threads. Disposing ends only the process.</remarks>
internal sealed class Server(Site site, uint id, uint[] configured, bool joins) : IDisposable
{
    internal const long TimeoutNs = Site.Second;

    private const long SegmentBytes = 1024 * 1024;

    private readonly Prng _random = new(site.Random.Next());
    private InlineWorkers _workers = new();
    private SimulatedTransport? _transport;
    private long _deadline;
    private bool _hasCluster;

    internal uint Id => id;

    /// <summary>Itself and the peers in its settings.</summary>
    internal uint[] Configured => configured;

    internal LogIdentity Identity { get; } = new(site.Cluster, id, site.Random.Next() | 1);

    internal SimulatedDisk Disk { get; } = new(site.Memory.Pages);

    internal bool IsRunning => _transport is not null;

    /// <summary>It has learned that it began a second cluster, and never starts again.</summary>
    internal bool IsFenced { get; private set; }

    /// <summary>The cluster has continued without it, so a leader may contradict its log.</summary>
    internal bool IsObsolete { get; set; }

    internal Func<EngineOptions, EngineOptions> Configure { get; init; } = static options => options;

    internal ReplicaStanding? Standing { get; set; }

    /// <summary>Runs at each start, and gets the action that opens the groups.</summary>
    internal Action<Action> OnStart { get; init; } = static open => open();

    /// <summary>Whether a handshake with a peer can take place.</summary>
    internal Func<uint, bool> CanDial { get; init; } = static _ => true;

    internal bool HasGroups => IsRunning && Part is not null;

    // These describe the latest start.
    internal SimulatedRing Ring { get; private set; } = null!;

    internal EngineLoop Loop { get; private set; } = null!;

    internal Group Journal { get; private set; } = null!;

    internal Group Control { get; private set; } = null!;

    internal DocumentPart Part { get; private set; } = null!;

    /// <summary>Null until the call that opens the document would have returned.</summary>
    internal Document? Document =>
        HasGroups && Part.Replication?.Begun.Task is { IsCompleted: true, Result: null } ? Part.Document : null;

    internal EngineOptions Options => Configure(new()
    {
        Replica = id,
        Directory = "simulated",
        Listen = AddressOf(id),
        Peers = [.. configured.Except([id]).Select(static peer => new Peer(peer, AddressOf(peer)))],
        Join = joins || _hasCluster,
        SegmentBytes = SegmentBytes,
        ProposalTimeout = TimeSpan.FromTicks(TimeoutNs / 100),
        ScrubBytesPerSecond = 0,
        Log = line => site.Trace.Say(site.Now, id, line),
    });

    internal long NextInstant =>
        _transport is null ? long.MaxValue : long.Min(_deadline, long.Min(Ring.NextEnd, _transport.NextArrival));

    /// <summary>Only a label: the simulated network goes by ID.</summary>
    internal static IPEndPoint AddressOf(uint replica) => new(IPAddress.Loopback, (int)replica);

    public override string ToString() => !HasGroups
        ? $"replica {id} is {(IsRunning ? "listening" : "down")}"
        : $"replica {id}: document open {Document is not null}, {Describe(Journal)}, {Describe(Control)}";

    public void Dispose()
    {
        if (_transport is not null)
        {
            _transport.Dispose();
            _transport = null;
            Ring.Abandon();
            Ring.Dispose();
            Loop.Shard.Log.Dispose();
            Loop.Shard.Snapshots.Dispose();
        }
    }

    internal SimulatedRing OpenRing() => new(Disk, _random, () => site.Now, new DiskTiming(100_000, 8_000_000));

    internal void Format()
    {
        using SimulatedRing ring = OpenRing();
        _ = SegmentedLog.Format(ring, Identity, CreateLogOptions());
    }

    /// <summary>Runs without groups, as a host without peers does before its first start.</summary>
    internal void Listen()
    {
        _ = StartLoop();
        long start = site.Now;
        while (LoneStart.MustListen(Loop.Peers, LoneStart.DefaultWait(Options), new((site.Now - start) / 100)))
        {
            site.RunFor(Site.Second / 20);
        }

        _hasCluster = Loop.Peers.KnownBy != 0;
        Dispose();
    }

    /// <summary>Ends the faults of its disk, and starts it if it is down.</summary>
    internal void Heal()
    {
        if (IsRunning)
        {
            (Ring.IsHeld, Ring.FailAfter) = (false, -1);
        }
        else if (!IsFenced)
        {
            GroupRecovery recovery = StartLoop();
            OnStart(() => OpenGroups(recovery));
        }
    }

    /// <summary>Schedules a turn after a call from outside the loop.</summary>
    internal void Wake() => _deadline = 0;

    internal void TurnIfDue()
    {
        if (NextInstant > site.Now)
        {
            return;
        }

        bool isBusy = Loop.Turn(site.Now, site.WallNs) | _workers.RunAll();
        Part?.Turn();
        _deadline = isBusy ? 0 : Loop.NextDeadline();
        EngineFault? fault = Loop.Fault;
        if (Part is not null)
        {
            site.Trace.Add(site.Now, TraceKind.Turned, id, Journal.Runtime.Frontiers.Committed, 0);
            fault ??= Journal.Fault ?? Control.Fault ?? Part.Log.Fault;
        }

        if (IsFenced || fault is not null)
        {
            site.Reach(fault is null ? "fence" : ExcuseFor(fault));
            Dispose();
        }
    }

    private static string Describe(Group group) =>
        $"[{group.Status.Role}, {group.Frontiers}, {SimulatedReplica.TextOf(group.Runtime.Configuration)}]";

    private string ExcuseFor(EngineFault fault) =>
        Ring.HasFailed ? "failed write"
        : IsObsolete && fault.Reason.Contains("contradicts", StringComparison.Ordinal) ? "old disk stopped"
        : throw new ScenarioException($"replica {id} stopped on an intact disk: {fault.Reason} {fault.Cause}");

    private GroupRecovery StartLoop()
    {
        (Ring, _workers, _deadline, Part) = (OpenRing(), new InlineWorkers(), 0, null!);
        var recovery = new GroupRecovery(ShardBuilder.Recoveries, 32 * 1024);
        LogOpenResult result = SegmentedLog.Open(Ring, CreateLogOptions(), id, site.Cluster, recovery);
        SegmentedLog log = result.Log ?? throw new EngineOpenException(result.Message);
        SnapshotStore snapshots = SnapshotStore.Open(Ring, site.Memory.Slabs);
        recovery.Join(snapshots, log.Index);
        _transport = site.Network.Join(
            id, log.Identity.Incarnation, (peer, met) => CanDial(peer) && recovery.Peers.Admits(peer, met));
        uint bootId = unchecked((uint)_random.Next());
        Loop = ShardBuilder.Create(new LoopSetup(Options, bootId, Ring, _transport, log, _workers, recovery.Peers)
        {
            Scratch = site.Memory.ScratchOf(id),
            Clock = () => site.Now,
            Snapshots = snapshots,
            Recovery = recovery,
        });

        // A real engine creates a document's log only after the control group has formed.
        List<uint> voters = [.. recovery.StoredVoters];
        _ = recovery.Peek(DocumentPart.Number) is { First: not null } && voters.Remove(id);
        Loop.Shard.Roster = new Roster(Options, [.. voters.Distinct()]) { Fence = _ => IsFenced = true };
        return recovery;
    }

    private void OpenGroups(GroupRecovery recovery)
    {
        Journal = Open(recovery, "journal", new JournalMachine(), GroupOptions.Raft());
        var machine = new ControlMachine { Standing = Standing };
        Control = Open(recovery, ControlGroup.Name, machine, ControlGroup.Options);
        Loop.Service<DocumentTurns>().Serve(Control.Runtime);

        var document = new DocumentOptions { Number = DocumentPart.Number };
        var local = new GroupOptions { Group = document.Number, IsLocal = true, DigestEvery = 0 };
        Group changes = Open(recovery, "document", new DocumentMachine(document.EventBytes, null, false), local);
        var world = new WorldOptions { Seed = 0, Document = document };
        Part = new DocumentPart(Loop, Control.Runtime, changes.Runtime, world, Identity.Incarnation);
    }

    private Group Open(GroupRecovery recovery, string name, IStateMachine machine, GroupOptions options)
    {
        Roster roster = Loop.Shard.Roster!;
        bool isCurrent = Roster.Spans(options) && roster.HasGroups && !roster.IsJoining;
        uint[] members = isCurrent ? roster.InitialMembers : roster.Configured;
        options = options with
        {
            QueueBytes = 64 * 1024,
            ProposalsMax = 256,

            // Ordered changes have random keys, which must not decide the size of a file.
            Snapshots = new() { LogBytes = 16 * 1024, KeptLogBytes = 0, Compression = SnapshotCompression.None },
        };
        GroupRuntime runtime = GroupOpening.Create(
            Loop,
            recovery.Find(options.Group),
            new GroupRequest(name, machine, options),
            new GroupMembership(members, _random.Next(), Identity.Incarnation) { IsCurrent = isCurrent });
        Loop.Add(runtime);
        return new Group(runtime);
    }

    private LogOptions CreateLogOptions() => new()
    {
        SegmentBytes = SegmentBytes,
        BatchBytes = 256 * 1024,
        SubmitBytesMin = 32 * 1024,
        ZeroBytes = (int)SegmentBytes,
        ScanBytes = 64 * 1024,
        Slabs = site.Memory.Slabs,
        Seed = _random.Next(),
    };
}
