using System;
using System.Linq;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Recovery;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>A simulated world with its usual faults and monitors, in which each replica opens one more group.
/// </summary>
internal interface IPlatform : IDisposable
{
    int Size { get; }

    long Now { get; }

    Trace Trace { get; }

    /// <param name="open">Called at each start of a replica.</param>
    void Start(Action<EngineLoop, GroupRecovery, GroupOptions, GroupMembership> open);

    void RunFor(long durationNs);

    bool IsRunning(uint replica);

    DiskFaults MishapsOf(uint replica);

    /// <summary>Schedules a turn after a call from outside the loop.</summary>
    void Wake(uint replica);

    /// <summary>Stops a replica if it runs, and starts it after a delay.</summary>
    void Restart(uint replica, bool isOrderly, long downNs);

    /// <summary>Ends all faults. Corrupt bytes stay corrupt.</summary>
    void Heal();
}

internal sealed class RaftPlatform : IPlatform
{
    private readonly World _world;
    private readonly FaultDriver _faults;
    private readonly FaultEffects _restarts;
    private bool _hasFaults;

    internal RaftPlatform(Prng random, bool hasFaults, SimulationMemory memory)
    {
        Swarm swarm = Swarm.Draw(random) with { Founders = random.Pick([3, 3, 5]), Spares = 0, ChangePeriodNs = 0 };

        // These take a replica away until an operator replaces the member.
        swarm.Weights.AsSpan((int)FaultKind.LostWrite..((int)FaultKind.ReplaceDisk + 1)).Clear();
        var options = new WorldOptions
        {
            Seed = random.Next(),
            Replicas = swarm.Replicas,
            Disk = hasFaults ? swarm.Disk : new(),
            QueueBytes = 64 * 1024,
            ProposalsMax = 256,
            ProposalTimeoutMs = hasFaults ? swarm.ProposalTimeoutMs : 10_000,
            QuiesceAfterMs = swarm.QuiesceAfterMs,
            Snapshots = swarm.Snapshots,
            GatherMicros = swarm.GatherMicros,
        };
        (_world, _hasFaults) = (new World(options, memory), hasFaults);

        // A leader drops a forwarded proposal that another has overtaken, so reordering is a fault too.
        _world.Network.Faults = hasFaults ? swarm.Network : new(DelayMinNs: 100_000, DelayMaxNs: 100_001);
        _restarts = new FaultEffects(_world);
        var buggify = new Buggify(new Prng(random.Next())) { IsOff = !hasFaults };
        _world.Monitors.Buggify = buggify;
        _faults = new FaultDriver(
            _world, new(_world, swarm, new Prng(random.Next())), new(_world, swarm, random), buggify, null);
    }

    public int Size => _world.Options.Replicas;

    public long Now => _world.Now;

    public Trace Trace => _world.Trace;

    public void Start(Action<EngineLoop, GroupRecovery, GroupOptions, GroupMembership> open)
    {
        foreach (SimulatedReplica replica in _world.Replicas)
        {
            replica.Opening = open;
        }

        _world.StartAll();
    }

    public void RunFor(long durationNs)
    {
        for (long end = Now + durationNs; Now < end;)
        {
            _world.Step(long.Min(end, long.Min(_restarts.NextEnd, _hasFaults ? _faults.NextInstant : end)));
            ShardChecker.Check(_world);
            _restarts.EndDue();
            if (_hasFaults)
            {
                _faults.Turn();
            }
        }
    }

    public bool IsRunning(uint replica) => _world[replica].IsRunning;

    public DiskFaults MishapsOf(uint replica) => _world[replica].Disk.Faults;

    public void Wake(uint replica) => _world[replica].Wake();

    /// <summary>Freezes a process. Its frames wait, and its timers are overdue when it continues.</summary>
    internal void Pause(uint replica, long durationNs) => _world[replica].PausedUntil = Now + durationNs;

    public void Restart(uint replica, bool isOrderly, long downNs) =>
        _ = (isOrderly && _restarts.TryDo(new(_world.Instant, FaultKind.Stop, replica, downNs)))
            || _restarts.TryDo(new(_world.Instant, FaultKind.Kill, replica, downNs));

    public void Heal()
    {
        _hasFaults = false;
        _faults.Rest();
    }

    public void Dispose() => _world.Dispose();
}

internal sealed class HotStuffPlatform : IPlatform
{
    private readonly ByzantineWorld _world;
    private readonly EnvironmentFaults _faults;
    private readonly bool _hasFaults;
    private bool _isHealed;

    internal HotStuffPlatform(Prng random, bool hasFaults, SimulationMemory memory)
    {
        ByzantineOptions options = ByzantineOptions.Draw(random) with { Members = 4, Spares = 0, Faulty = [] };

        // A volume that fills up is a fault too.
        options = hasFaults ? options : options with { SmallVolumes = [] };
        (_world, _hasFaults) = (new ByzantineWorld(options, memory), hasFaults);
        _faults = new EnvironmentFaults(_world, new Prng(random.Next()));
    }

    public int Size => _world.Options.Members;

    public long Now => _world.Now;

    public Trace Trace => _world.Trace;

    public void Start(Action<EngineLoop, GroupRecovery, GroupOptions, GroupMembership> open)
    {
        foreach (ByzantineReplica replica in _world.Replicas)
        {
            replica.Opening = (loop, recovery, options, members) =>
            {
                GroupKeys keys = SimulatedSignatures.Keys(replica.Id, _world.InitialMembers);
                HotStuffOptions any = options.Byzantine! with { ValidateCommand = null };
                open(loop, recovery, options with { Keys = keys, Byzantine = any }, members);
            };
        }

        _world.StartAll();
        if (_hasFaults)
        {
            _faults.Start();
        }
    }

    /// <summary>A replica that cannot even record a trim gets the 2 MiB that the manual asks for.</summary>
    public void RunFor(long durationNs)
    {
        _world.RunFor(durationNs);
        foreach (ByzantineReplica replica in _world.Replicas)
        {
            if (_isHealed && replica is { IsRunning: true, Disk.CapacityBytes: not null }
                && replica.Loop.Shard.Log.IsExhausted)
            {
                replica.Disk.CapacityBytes = _world.Options.VolumeBytes + (2 << 20);
            }
        }
    }

    public bool IsRunning(uint replica) => _world[replica].IsRunning;

    public DiskFaults MishapsOf(uint replica) => _world[replica].Disk.Faults;

    public void Wake(uint replica) => _world[replica].Wake();

    public void Restart(uint replica, bool isOrderly, long downNs)
    {
        ByzantineReplica process = _world[replica];
        if (process.IsRunning)
        {
            process.Crash();
        }

        _world.After(downNs, () =>
        {
            if (!process.IsRunning)
            {
                process.Start();
            }
        });
    }

    /// <summary>A corrupt member and a diverged or full one are more faults than four members tolerate. A snapshot then
    /// needs their signatures, and so the operator must give them space.</summary>
    public void Heal()
    {
        bool isAnyHarmed = _world.Replicas.Any(static it => it.Disk.Faults.IsHarmed);
        foreach (ByzantineReplica replica in _world.Replicas)
        {
            replica.Disk.CapacityBytes = isAnyHarmed ? null : replica.Disk.CapacityBytes;
        }

        _faults.Heal();
        _isHealed = true;
    }

    public void Dispose() => _world.Dispose();
}
