using System;
using System.Linq;
using System.Net;
using CoreEngine.HotStuff;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Recovery;
using CoreEngine.Shards;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>One process with a HotStuff group: the real loop, log and recovery on a simulated disk.</summary>
internal sealed class ByzantineReplica : IDisposable
{
    private readonly ByzantineWorld _world;
    private readonly Prng _random;
    private InlineWorkers _workers = new();
    private uint _keyGeneration;
    private long _deadline;

    internal ByzantineReplica(ByzantineWorld world, uint address, uint id, Prng random)
    {
        (_world, Address, Id, _random) = (world, address, id, random);
        IsHonest = !world.Options.Faulty.Contains(id);
        Keys = SimulatedSignatures.Keys(id, world.InitialMembers);
        CreateMachine = () => new JournalMachine { InlineSafe = world.Options.IsInline };
        Disk = new SimulatedDisk(world.Memory.Pages);
        Disk.CapacityBytes = world.Options.SmallVolumes.Contains(id) ? world.Options.VolumeBytes : null;
        Ring = new SimulatedRing(Disk, random, () => world.Now, new DiskTiming());
        SegmentedLog.Format(Ring, new LogIdentity(world.Cluster, id, address), CreateLogOptions());
    }

    /// <summary>The address in the simulated network. It differs from the ID only for a twin.</summary>
    internal uint Address { get; }

    internal uint Id { get; }

    internal bool IsHonest { get; }

    internal GroupKeys Keys { get; set; }

    internal Member Member => new() { Replica = Id, Key = Keys.Member };

    internal SimulatedDisk Disk { get; }

    internal SimulatedRing Ring { get; private set; }

    /// <summary>How fast the disk is, from the next start on.</summary>
    internal DiskTiming Timing { get; set; } = new();

    internal Func<JournalMachine> CreateMachine { get; set; }

    /// <summary>The length of the commands that only this replica's validator rejects, or 0.</summary>
    internal int RejectedLength { get; set; }

    /// <summary>Lets a test open further groups at each start.</summary>
    internal Action<EngineLoop, GroupRecovery, GroupOptions, GroupMembership>? Opening { get; set; }

    internal bool IsRunning { get; private set; }

    // These describe the latest start and stay readable after a crash.
    internal EngineLoop Loop { get; private set; } = null!;

    internal ReplicaEndpoint Endpoint { get; private set; } = null!;

    internal Group Group { get; private set; } = null!;

    internal JournalMachine Machine { get; private set; } = null!;

    internal RecoveryReport? Report { get; private set; }

    internal HotStuffDriver Driver => (HotStuffDriver)Group.Runtime.Driver;

    internal HotStuffStatus Status => Group.HotStuffStatus!.Value;

    internal bool IsHealthy => IsRunning && Group.Fault is null;

    /// <summary>Replaces each frame that the engine sends. Returning null drops it.</summary>
    internal Func<Frame, Frame?>? Outgoing { get; set; }

    /// <summary>Sees each frame just before the engine does.</summary>
    internal Action<Frame>? Incoming { get; set; }

    /// <summary>By message type, the dishonest frames that the engine has read.</summary>
    internal long[] LiesReceived { get; } = new long[byte.MaxValue + 1];

    internal long PausedUntil { get; set; }

    internal long WallOffsetNs { get; set; }

    internal long NextInstant => !IsRunning || Loop.Fault is not null
        ? long.MaxValue
        : long.Max(PausedUntil, long.Min(_deadline, long.Min(Ring.NextEnd, Endpoint.NextArrival)));

    public override string ToString() => $"{Address}{(IsHonest ? "" : $" (faulty {Id})")}: " + (!IsRunning
        ? "down"
        : $"epoch {Status.Epoch}, term {Status.Term}, height {Status.Height}, voting {Status.IsVoting}, "
            + $"{Group.Frontiers}, {Status.Dropped}, disk {Disk.Faults.Harm}, {Disk.Overflows} overflows "
            + $"{Group.Fault?.Reason}");

    /// <summary>Recovers from the disk. Only a corrupt or full disk may keep the replica down.</summary>
    internal void Start()
    {
        Invariant.Holds(!IsRunning);
        (PausedUntil, _deadline, _workers) = (0, 0, new InlineWorkers());
        Ring = new SimulatedRing(Disk, _random, () => _world.Now, Timing);
        var recovery = new GroupRecovery(ShardBuilder.Recoveries);
        LogOpenResult result = SegmentedLog.Open(Ring, CreateLogOptions(), Id, _world.Cluster, recovery);
        Report = result.Report;
        _world.Trace.Add(_world.Now, TraceKind.Started, Address, (ulong)result.Status, 0);
        try
        {
            Open(result.Log ?? throw new EngineOpenException(result.Message), recovery);
        }
        catch (EngineOpenException error) when (Disk.Faults.IsHarmed || Disk.IsFull)
        {
            _world.Trace.Say(_world.Now, Address, error.Message);
            _world.Count(Disk.IsFull ? "starts refused on a full disk" : "starts refused on a corrupt disk");
            Dispose();
        }
    }

    /// <summary>Ends the process. A power loss also tears the writes that were not synced.</summary>
    internal void Crash(bool losesPower = false)
    {
        _world.Trace.Add(_world.Now, losesPower ? TraceKind.PowerCut : TraceKind.Killed, Address, 0, 0);
        if (losesPower)
        {
            Ring.PowerCut();
        }
        else
        {
            Ring.Kill();
        }

        Dispose();
    }

    internal MemberKey AddKey() => Keys.AddSigner(SimulatedSignatures.Signer(Id, ++_keyGeneration));

    /// <summary>Schedules a turn after a call from outside the loop.</summary>
    internal void Wake()
    {
        Loop.Schedule.Signal(Group.Runtime);
        _deadline = 0;
    }

    internal void Turn()
    {
        bool isBusy = Loop.Turn(_world.Now, _world.WallNs + WallOffsetNs) | _workers.RunAll();
        _deadline = isBusy ? 0 : Loop.NextDeadline();
        _world.Trace.Add(_world.Now, TraceKind.Turned, Address, Status.Term, Group.Runtime.Frontiers.Committed);
    }

    public void Dispose()
    {
        Ring.Abandon();
        Ring.Dispose();
        if (IsRunning)
        {
            IsRunning = false;
            Endpoint.Dispose();
            Loop.Shard.Log.Dispose();
            Loop.Shard.Snapshots.Dispose();
        }
    }

    private void Open(SegmentedLog log, GroupRecovery recovery)
    {
        SnapshotStore snapshots = SnapshotStore.Open(Ring, _world.Memory.Slabs);
        recovery.Join(snapshots, log.Index);
        Endpoint = new ReplicaEndpoint(_world, this);
        uint bootId = unchecked((uint)_random.Next());
        var setup = new LoopSetup(CreateEngineOptions(), bootId, Ring, Endpoint, log, _workers, recovery.Peers)
        {
            Scratch = _world.Memory.ScratchOf(Address),
            Clock = () => _world.Now,
            Snapshots = snapshots,
            Recovery = recovery,
        };
        Loop = ShardBuilder.Create(setup, watchesPeers: _world.Network.Real is not null);
        (Machine, IsRunning) = (CreateMachine(), true);
        GroupRuntime runtime = GroupOpening.Create(
            Loop,
            recovery.Find(1),
            new GroupRequest("journal", Machine, CreateGroupOptions()),
            new GroupMembership(_world.InitialMembers, _random.Next(), Address));
        Loop.Add(runtime);
        Group = new Group(runtime);
        Opening?.Invoke(Loop, recovery, CreateGroupOptions(), new(_world.InitialMembers, _random.Next(), Address));
    }

    private LogOptions CreateLogOptions() => new()
    {
        SegmentBytes = _world.Options.SegmentBytes,
        ZeroBytes = 1024 * 1024,
        ScanBytes = 64 * 1024,
        Slabs = _world.Memory.Slabs,
        Seed = _random.Next(),
    };

    private GroupOptions CreateGroupOptions()
    {
        var options = new HotStuffOptions
        {
            RoundsPerLeader = _world.Options.RoundsPerLeader,
            AllowUnauthenticatedPeers = true,
            ValidateCommand = command => command.Length >= sizeof(ulong) && command.Length != RejectedLength,
            IgnoresRollback = !IsHonest,
        };
        GroupOptions defaults = GroupOptions.HotStuff(Keys, options);
        return defaults with
        {
            QueueBytes = _world.Options.HasDefaultLimits ? defaults.QueueBytes : 1024 * 1024,
            ProposalsMax = _world.Options.HasDefaultLimits ? defaults.ProposalsMax : 256,
            DigestEvery = _world.Options.DigestEvery,
            Snapshots = _world.Options.Snapshots,
        };
    }

    private EngineOptions CreateEngineOptions() => new()
    {
        Replica = Id,
        Directory = "simulated",
        Listen = new IPEndPoint(IPAddress.Loopback, 0),
        Peers = [.. _world.Ids.Where(id => id != Id).Select(static id => new Peer(id, new(IPAddress.Loopback, 0)))],
        ProposalTimeout = TimeSpan.FromSeconds(_world.Options.HasDefaultLimits ? 10 : 3),
        ScrubBytesPerSecond = _world.Options.ScrubBytesPerSecond,
        ScrubEvery = TimeSpan.FromSeconds(3),
        LogQueue = line => _world.Trace.Say(_world.Now, Address, line),
    };
}
