using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using CoreEngine.Model;
using CoreEngine.Simulation.Monitoring;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>A HotStuff cluster in one thread and in virtual time, checked after every turn.</summary>
internal sealed class ByzantineWorld : IDisposable
{
    internal const long Millisecond = 1_000_000;
    internal const long Second = 1000 * Millisecond;

    private const int MaxStepsPerInstant = 10_000;

    private readonly PriorityQueue<Action, (long Time, long Order)> _timers = new();
    private readonly bool _ownsMemory;
    private long _timersAdded;
    private int _stepsAtInstant;
    private string? _violation;

    /// <param name="memory">Reused between worlds, or null.</param>
    internal ByzantineWorld(ByzantineOptions options, SimulationMemory? memory = null)
    {
        var random = new Prng(options.Seed);
        (Options, _ownsMemory) = (options, memory is null);
        Memory = memory ?? new SimulationMemory();
        Cluster = new ClusterId(random.Next(), random.Next());
        Ids = [.. Enumerable.Range(1, options.Members + options.Spares).Select(static id => (uint)id)];
        uint[] processes = options.HasTwins ? [.. Ids, .. options.Faulty] : Ids;
        Network = new SimulatedNetwork(random.Next(), processes.Length, () => Now, Trace);
        Replicas = [.. processes.Select((id, i) => new ByzantineReplica(this, (uint)i + 1, id, new(random.Next())))];
        Honest = Array.FindAll(Replicas, static replica => replica.IsHonest);
        History = new HistoryMonitor(this);
        Signatures = new SignatureMonitor(this);
        Clients = new CheckedClients(this);
    }

    internal ByzantineOptions Options { get; }

    internal SimulationMemory Memory { get; }

    internal ClusterId Cluster { get; }

    internal SimulatedNetwork Network { get; }

    internal Trace Trace { get; } = new();

    internal uint[] Ids { get; }

    internal uint[] InitialMembers => Ids[..Options.Members];

    internal ByzantineReplica[] Replicas { get; }

    internal ByzantineReplica[] Honest { get; }

    internal HistoryMonitor History { get; }

    internal SignatureMonitor Signatures { get; }

    internal CheckedClients Clients { get; }

    /// <summary>How often each fault was injected and each notable state was reached.</summary>
    internal Dictionary<string, long> Counts { get; } = [];

    internal long Now { get; private set; } = Second;

    internal long WallNs => 1_700_000_000_000_000_000 + Now;

    internal ByzantineReplica this[uint address] => Replicas[address - 1];

    public override string ToString() =>
        $"at {Now / Millisecond} ms, event {Trace.Events}\n{string.Join('\n', Replicas.AsEnumerable())}";

    /// <summary>Starts the replicas that are down.</summary>
    internal void StartAll()
    {
        foreach (ByzantineReplica replica in Replicas.Where(static replica => !replica.IsRunning))
        {
            replica.Start();
        }
    }

    /// <summary>Cuts the links between the given addresses and all others.</summary>
    internal void Partition(params uint[] side)
    {
        foreach (uint outside in Replicas.Select(static replica => replica.Address).Except(side))
        {
            foreach (uint inside in side)
            {
                Network.Cut(inside, outside);
                Network.Cut(outside, inside);
            }
        }
    }

    /// <summary>Runs an action between turns, after a delay.</summary>
    internal void After(long delayNs, Action action) => _timers.Enqueue(action, (Now + delayNs, _timersAdded++));

    /// <summary>Runs an action again and again, at random intervals with the given mean.</summary>
    internal void Repeat(Prng random, long meanNs, Action action) => After(random.Between(1, 2 * meanNs), () =>
    {
        action();
        Repeat(random, meanNs, action);
    });

    internal void Count(string name, long times = 1) => Counts[name] = Counts.GetValueOrDefault(name) + times;

    /// <summary>Records a violation. The step throws it later, because the engine may be on the stack now.</summary>
    internal void Check(bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref ViolationText text) =>
        _violation ??= holds ? null : text.ToString();

    internal void RunFor(long durationNs)
    {
        for (long end = Now + durationNs; Now < end;)
        {
            Step(end);
        }
    }

    /// <exception cref="ScenarioException">A monitor found a violation, or the time ran out.</exception>
    internal void RunUntil(
        Func<bool> condition,
        long withinNs = 20 * Second,
        [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        for (long end = Now + withinNs; !condition();)
        {
            Check(Now < end, $"progress: waited {withinNs / Millisecond} ms for {what}");
            Step(end);
        }
    }

    public void Dispose()
    {
        Array.ForEach(Replicas, static replica => replica.Dispose());
        Memory.Reset();
        if (_ownsMemory)
        {
            Memory.Dispose();
        }
    }

    internal void Step(long limit)
    {
        long next = _timers.TryPeek(out _, out (long Time, long) due) ? long.Min(limit, due.Time) : limit;
        next = long.Min(next, Network.Real?.NextInstant ?? long.MaxValue);
        foreach (ByzantineReplica replica in Replicas)
        {
            next = long.Min(next, replica.NextInstant);
        }

        (_stepsAtInstant, Now) = next > Now ? (0, next) : (_stepsAtInstant + 1, Now);
        Network.Real?.Turn();
        while (_timers.TryPeek(out _, out due) && due.Time <= Now)
        {
            _timers.Dequeue()();
        }

        foreach (ByzantineReplica replica in Replicas)
        {
            if (replica.NextInstant <= Now)
            {
                Check(_stepsAtInstant < MaxStepsPerInstant, $"busy loop: replica {replica.Address} never sleeps");
                replica.Turn();
                History.Observe(replica);
                CheckFault(replica);
            }
        }

        if (_violation is not null)
        {
            throw new ScenarioException($"{_violation}; {this}");
        }
    }

    /// <summary>Only its own disk or state machine may stop an honest replica.</summary>
    private void CheckFault(ByzantineReplica replica)
    {
        if (replica.IsHonest && replica.Group.Fault is { } fault)
        {
            bool isExcused = replica.Ring.HasFailed || replica.Machine.DivergesAt != 0
                || (replica.Disk.Faults.IsHarmed && fault.Cause is null or InvalidDataException or IOException);
            Check(isExcused, $"honest replica stopped: {replica.Id}: {fault.Reason} {fault.Cause}");
        }
    }
}
