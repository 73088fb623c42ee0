using System;
using System.Globalization;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>
/// Runs one seed. It first checks safety under continuous faults. It then heals a random quorum, keeps the other
/// replicas down, and requires progress within a time limit.
/// </summary>
internal sealed class Simulator : IDisposable
{
    private const long RetryPeriodNs = 20_000_000;
    private const long GrowthPeriodNs = 2_000_000_000;
    private const long LockstepNs = 100_000;
    private const long AuditPeriodNs = 12 * SimulatorOptions.Second;

    private readonly SimulatorOptions _options;
    private readonly Prng _audits;
    private readonly FaultDriver _driver;
    private readonly SimulatedLoad _load;
    private readonly PlanRecorder? _recorder;
    private readonly Swarm _swarm;
    private readonly World _world;
    private long _nextAudit;
    private long _nextTry;
    private long _nextGrowth;

    private Simulator(SimulatorOptions options)
    {
        _options = options;
        _swarm = SwarmOf(options);
        _audits = Stream(ChanceOf.Audits);
        _recorder = options.IsRecorded ? new PlanRecorder() : null;
        _world = MakeWorld();
        if (options.Plan is { } plan)
        {
            _driver = new FaultDriver(_world, plan.Faults, _recorder);
            _load = new SimulatedLoad(_world, plan.Operations, _recorder);
        }
        else
        {
            var buggify = new Buggify(Stream(ChanceOf.Buggify));
            _world.Monitors.Buggify = buggify;
            var drawing = new FaultDrawing(_world, _swarm, Stream(ChanceOf.Faults));
            var changes = new MemberDrawing(_world, _swarm, Stream(ChanceOf.Members));
            _driver = new FaultDriver(_world, drawing, changes, buggify, _recorder);
            _load = new SimulatedLoad(_world, _swarm, Stream(ChanceOf.Load), _recorder);
        }

        _nextAudit = _world.Now + _audits.Between(1, AuditPeriodNs);
    }

    /// <summary>The independent RNG streams. Omitting one does not affect the others.</summary>
    private enum ChanceOf : ulong
    {
        Swarm,
        Audits,
        Buggify,
        Faults,
        Load,
        Clocks,
        Core,
        Reads,
        Members,
        LostQuorum,
        Document,
        Pairs,
        ZoneSettings,
    }

    private bool IsOver => _world.Trace.Events >= _options.EventsMax;

    /// <summary>Runs a seed to its end, or to the first violation.</summary>
    internal static SeedResult Run(SimulatorOptions options)
    {
        using var simulator = new Simulator(options);
        return simulator.Run();
    }

    public void Dispose() => _world.Dispose();

    private static Swarm SwarmOf(SimulatorOptions options)
    {
        var drawn = Swarm.Draw(new Prng(options.Seed));
        if (options.Plan is { } plan)
        {
            int spares = plan.Replicas - plan.Founders;
            return drawn with { Founders = plan.Founders, Spares = spares, Network = plan.Network, Disk = plan.Disk };
        }

        drawn = options.HasZones ? drawn.WithZones() with { HasZoneSettings = options.HasZoneSettings } : drawn;

        // The trace specification does not model membership changes.
        return options.Protocol is null ? drawn : drawn with { Spares = 0, ChangePeriodNs = 0 };
    }

    private Prng Stream(ChanceOf what) =>
        new(new Prng(unchecked(_options.Seed + ((ulong)what * 0xD1342543DE82EF95))).Next());

    private World MakeWorld()
    {
        // Followers commit only in groups without leases. A threshold among the delays turns that on and off.
        bool hasPairs = _options.Seed % 4 <= (_options.HasZones ? 1UL : 0);
        Prng pairs = Stream(ChanceOf.Pairs);
        var world = new World(new WorldOptions
        {
            Seed = _options.Seed,
            Replicas = _swarm.Replicas,
            Founders = _swarm.Founders,
            Disk = _swarm.Disk,
            BatchBytes = 64 * 1024,
            QueueBytes = 64 * 1024,
            ProposalsMax = 256,
            ProposalTimeoutMs = _swarm.ProposalTimeoutMs,
            IsBeyondContract = _swarm.IsBeyondContract,
            QuiesceAfterMs = _swarm.QuiesceAfterMs,
            Groups = _swarm.Groups,
            CrowdedGroups = _swarm.Groups > 2 ? 1 : null,
            NeglectsGroup = true,
            Document = _options.HasDocument ? DocumentDrawing.Draw(Stream(ChanceOf.Document), _swarm.Snapshots) : null,
            DocumentPeriodMs = (int)(_swarm.BurstPeriodNs / 1_000_000) + 5,
            OtherPeriodMs = (int)(_swarm.BurstPeriodNs * 4 / 1_000_000) + 20,
            SubmitBytesMin = _swarm.SubmitBytesMin,
            Snapshots = _swarm.Snapshots,
            ScrubBytesPerSecond = _swarm.ScrubBytesPerSecond,
            ScrubEveryMs = _swarm.ScrubEveryMs,
            GatherMicros = _swarm.GatherMicros,
            UncompressedLogBytes = _swarm.UncompressedLogBytes,
            Configure = _options.HasZoneSettings ? ZoneSettings.Draw(Stream(ChanceOf.ZoneSettings)) : static it => it,
            Command = _options.Command,
            Lease = hasPairs && pairs.Chance(7, 8) ? null : Swarm.LeaseOf(Stream(ChanceOf.Reads)),
            NearNs = !hasPairs ? long.MaxValue : pairs.Chance(3, 4) ? 0 : _swarm.Network.DelayMaxNs,
        }, _options.Memory);
        world.Trace.Writer = _options.Writer;
        world.Trace.HashEvery = _options.HashEvery;
        world.Trace.HashWriter = _options.HashWriter;
        world.Tracer = _options.Protocol;
        world.Network.Faults = _swarm.Network;
        Prng clocks = Stream(ChanceOf.Clocks);
        foreach (SimulatedReplica replica in world.Replicas)
        {
            replica.WallOffsetNs = clocks.Between(-_swarm.WallSkewNs, _swarm.WallSkewNs);
            if (_options.Machine is { } make)
            {
                replica.MachineMaker = () => JournalMachine.Before(make());
            }
        }

        return world;
    }

    private SeedResult Run()
    {
        long start = _world.Now;
        Violation? failure = null;
        try
        {
            _options.Plant?.Invoke(_world);
            _world.StartAll();
            UnderFaults(start + _options.FaultsNs);
            Recover();
        }
        catch (InvariantException error)
        {
            failure = _world.Violation
                ?? new Violation(Monitor.OfInvariant(error), error.Message)
                {
                    Scene = _world.Scene(),
                    Calls = error.StackTrace ?? "",
                };
        }
        catch (EngineOpenException error)
        {
            failure = new Violation(Monitor.Recovery, error.Message) { Scene = _world.Scene() };
        }

        return new SeedResult(
            _options.Seed,
            failure,
            _world.Trace.Hash,
            _world.Trace.Events,
            _world.Now - start,
            _load.Operations,
            _world.Committed.Acknowledged.Count,
            _world.Monitors.Reads.Granted,
            _driver.Counts.ToArray(),
            _world.Monitors.Rare,
            PlanOfRun());
    }

    private FaultPlan? PlanOfRun() => _recorder is null ? null : new FaultPlan
    {
        Seed = _options.Seed,
        Replicas = _swarm.Replicas,
        Founders = _swarm.Founders,
        FaultsNs = _options.FaultsNs,
        Network = _swarm.Network,
        Disk = _swarm.Disk,
        Core = _recorder.Core,
        Faults = _recorder.Faults,
        Operations = _recorder.Operations,
    };

    private void UnderFaults(long end)
    {
        while (_world.Now < end && !IsOver)
        {
            _world.Step(long.Min(end, long.Min(_driver.NextInstant, _load.NextInstant)));
            ShardChecker.Check(_world);
            if (_world.Now >= _nextAudit)
            {
                _nextAudit = _world.Now + _audits.Between(1, AuditPeriodNs);
                _world.Monitors.Durability.Audit(_world.Monitors.Elections);
            }

            _driver.Turn();
            _load.Turn();
            _world.ThrowIfBroken();
        }
    }

    /// <summary>Heals a random quorum, and waits for progress there.</summary>
    private void Recover()
    {
        if (IsOver)
        {
            return;
        }

        _driver.Rest();
        _world.CalmOthers();
        _world.CloseChanges();
        if (_swarm.LosesQuorum && _world.Tracer is null && LosesQuorum())
        {
            return;
        }

        bool[]? all = _swarm.IsLockstep && BootstrapPhase.AreDisksSound(_world) ? HealedQuorum.All(_world) : null;
        uint leftOut = all is null ? 0 : FallInStep(all);
        bool[]? core = HealedQuorum.Draw(_world, Stream(ChanceOf.Core), leftOut, _options.Plan?.Core ?? []);
        if (core is null)
        {
            // Outside the fault model, the group may stop. Safety was still checked at every step.
            _world.Monitors.Rare.Sometimes(RareState.QuorumOfDisksLost);
            return;
        }

        _recorder?.Core.AddRange(_world.Replicas.Select(static replica => replica.Id).Where(id => core[id]));
        if (TryBootstrap(core))
        {
            GoOn(core);
        }
    }

    /// <summary>Requires the healed quorum to elect a leader, commit and converge.</summary>
    private void GoOn(bool[] core)
    {
        foreach (SimulatedReplica replica in _world.Replicas)
        {
            BootstrapPhase.Prepare(replica, core[replica.Id]);
        }

        long end = _world.Now + _options.LivenessNs;
        _nextGrowth = _world.Now + GrowthPeriodNs;
        Task<Receipt>? last = null;
        bool goesOn = Comes(() => LeaderIn(core) is not null, "no leader in the healed quorum", end, core)
            && Comes(() => IsCommitted(ref last, core), "no proposal commits in the healed quorum", end, core);
        if (!goesOn)
        {
            return;
        }

        Wait(() => IsEqual(core), "the healed quorum does not converge", end, core);
        foreach (SimulatedReplica replica in _world.Replicas)
        {
            if (core[replica.Id] && IsMember(replica))
            {
                _world.Committed.CheckHolds(replica);
                IdleChecker.Check(_world, replica);
            }
        }

        _world.Monitors.Durability.Audit(_world.Monitors.Elections);
        _world.ThrowIfBroken();
        DocumentConvergence.Await(_world, core);
    }

    /// <summary>Runs quorum loss and forced recovery instead of healing a quorum.</summary>
    private bool LosesQuorum()
    {
        var lost = new LostQuorum(_world, Stream(ChanceOf.LostQuorum), (condition, error) =>
        {
            Wait(condition, error, _world.Now + _options.LivenessNs, new bool[_swarm.Replicas + 1]);
            return !IsOver;
        });
        return lost.TryRun();
    }

    /// <summary>Waits for a condition that needs a leader. The initial leader may already be deposed.</summary>
    /// <returns>False if injected faults have made an election impossible.</returns>
    private bool Comes(Func<bool> condition, string error, long end, bool[] core)
    {
        bool mayElect = true;
        Wait(() => condition() || !(mayElect = MayElect(core)), error, end, core);
        if (!mayElect)
        {
            _world.Monitors.Rare.Sometimes(RareState.QuorumOfDisksLost);
        }

        return mayElect;
    }

    /// <summary>Heals one more replica if the healed ones have advanced so that only a witness holds the newest entries
    /// (Raft S33).</summary>
    /// <returns>False if no remaining replica would help: the faults have exceeded the fault model.</returns>
    private bool MayElect(bool[] core)
    {
        if (IsOver || _world.Now < _nextGrowth)
        {
            return true;
        }

        _nextGrowth = _world.Now + GrowthPeriodNs;
        uint grown = HealedQuorum.Grow(_world, core);
        if (grown != 0)
        {
            BootstrapPhase.Prepare(_world[grown], isCore: true);
        }

        return grown != 0 || !HealedQuorum.IsBeyondHelp(_world, core);
    }

    /// <summary>Completes bootstrap if the initial members have not done so yet.</summary>
    /// <returns>False if an earlier disk fault prevents bootstrap.</returns>
    private bool TryBootstrap(bool[] core)
    {
        bool isFounded = BootstrapPhase.HasFounded(_world, core);
        if (isFounded || !BootstrapPhase.AreDisksSound(_world))
        {
            return isFounded;
        }

        foreach (SimulatedReplica replica in _world.Replicas)
        {
            BootstrapPhase.Prepare(replica, BootstrapPhase.IsInitialMember(_world, replica));
        }

        long end = _world.Now + _options.LivenessNs;
        Wait(() => BootstrapPhase.HaveAllFounded(_world), "bootstrap does not complete while all are up", end, core);
        return true;
    }

    /// <summary>Runs all voters with equal delays until all of them know the leader.</summary>
    /// <returns>That leader.</returns>
    private uint FallInStep(bool[] all)
    {
        _world.Network.Faults = new NetworkFaults(DelayMinNs: LockstepNs, DelayMaxNs: LockstepNs + 1);
        foreach (SimulatedReplica replica in _world.Replicas)
        {
            FaultEffects.SetTiming(replica, new DiskTiming(WriteMinNs: LockstepNs, WriteMaxNs: LockstepNs + 1));
            BootstrapPhase.Prepare(replica, all[replica.Id]);
        }

        long end = _world.Now + _options.LivenessNs;
        Wait(() => LeaderIn(all) is not null, "no leader while all are up", end, all);
        Wait(() => IsEqual(all), "the replicas do not converge while all are up", end, all);
        return _world.Leader?.Id ?? 0;
    }

    /// <summary>Whether the replica is in the leader's configuration. Removed ones do not catch up.</summary>
    private bool IsMember(SimulatedReplica replica) =>
        _world.Leader?.Core.Configuration.Find(replica.Id) is not null;

    private void Wait(Func<bool> condition, string error, long end, bool[] core)
    {
        while (!condition() && !IsOver)
        {
            _world.Check(
                Monitor.Progress,
                _world.Now < end,
                $"{error} within {_options.LivenessNs} ns; {Stalled(core)}");
            _world.Step(long.Min(end, _world.Now + RetryPeriodNs));
            ShardChecker.Check(_world);
            _world.ThrowIfBroken();
        }
    }

    private SimulatedReplica? LeaderIn(bool[] core) =>
        _world.Leader is { } leader && core[leader.Id] ? leader : null;

    /// <summary>Proposes until one proposal is committed: a change of leaders may cost some.</summary>
    private bool IsCommitted(ref Task<Receipt>? last, bool[] core)
    {
        if (last is { IsCompleted: true, Result.Outcome: Outcome.Committed })
        {
            return true;
        }

        // Refusals are immediate, so time must pass before a retry.
        if (last is not { IsCompleted: false } && _world.Now >= _nextTry)
        {
            _nextTry = _world.Now + RetryPeriodNs;
            last = LeaderIn(core)?.ProposeAsync(_world.NextValue());
        }

        return false;
    }

    private bool IsEqual(bool[] core)
    {
        ulong committed = LeaderIn(core)?.Core.CommitIndex ?? 0;
        return committed > 0
            && _world.Replicas.All(replica => !core[replica.Id] || !IsMember(replica) || IsCalmAt(replica, committed));
    }

    private static bool IsCalmAt(SimulatedReplica replica, ulong committed)
    {
        FrontierValues values = replica.Runtime.Frontiers.Values;
        return values.Applied == committed && values.Appended == committed && values.Durable == committed
            && replica.Runtime.Slots.InUse == 0 && !replica.Core.Transfer.IsOpen
            && replica.Core.Reads.Count + replica.Core.ForwardedReads.Count == 0
            && !replica.Runtime.Reads.Inbox.HasQueued;
    }

    /// <summary>Describes the lagging replicas and what they are waiting for.</summary>
    private string Stalled(bool[] core)
    {
        var text = new System.Text.StringBuilder("the quorum is");
        foreach (SimulatedReplica replica in _world.Replicas)
        {
            if (core[replica.Id])
            {
                FrontierValues values = replica.Runtime.Frontiers.Values;
                _ = text.Append(
                    CultureInfo.InvariantCulture,
                    $" {replica.Id} ({replica.Core.Role}, term {replica.Core.Term}, E {values.Appended}, "
                    + $"D {values.Durable}, C {values.Committed}, A {values.Applied}, "
                    + $"{replica.Runtime.Slots.InUse} waiting, "
                    + $"log {(replica.Loop!.Shard.IsLogFull ? "full" : "open")}, "
                    + $"{replica.MembersAsSeen})");
            }
        }

        return text.ToString();
    }
}
