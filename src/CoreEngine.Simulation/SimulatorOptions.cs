using System;
using CoreEngine.Model;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Hosting;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>How long one seed runs.</summary>
internal sealed record SimulatorOptions
{
    internal const long Second = 1_000_000_000;

    /// <summary>The seed for all random choices.</summary>
    internal required ulong Seed { get; init; }

    /// <summary>Virtual time under faults.</summary>
    internal long FaultsNs { get; init; } = 20 * Second;

    /// <summary>Virtual time in which a healed quorum must make progress.</summary>
    internal long LivenessNs { get; init; } = 20 * Second;

    /// <summary>Ends after this many events; for replay.</summary>
    internal long EventsMax { get; init; } = long.MaxValue;

    /// <summary>Receives every event as a line; null for none.</summary>
    internal Action<string>? Writer { get; init; }

    /// <summary>The number of events between calls of <see cref="HashWriter"/>.</summary>
    internal long HashEvery { get; init; } = long.MaxValue;

    /// <summary>If set, receives the event count and hash, to locate where two runs diverge.</summary>
    internal Action<long, ulong>? HashWriter { get; init; }

    /// <summary>Receives every step of the protocol; null for none. Changes nothing that happens.</summary>
    internal IProtocolTracer? Protocol { get; init; }

    /// <summary>Buffers that the caller reuses across runs; null allocates new ones.</summary>
    internal SimulationMemory? Memory { get; init; }

    /// <summary>Modifies the simulation before it starts, to inject a defect that a checker must find.</summary>
    internal Action<World>? Plant { get; init; }

    /// <summary>A plan to replay instead of random faults and operations. Its seed must match.</summary>
    internal FaultPlan? Plan { get; init; }

    /// <summary>Whether to record the run as a plan.</summary>
    internal bool IsRecorded { get; init; }

    /// <summary>Every replica has a document, and clients change it.</summary>
    internal bool HasDocument { get; init; }

    /// <summary>Operators assign zones and grid quorums, and whole zones fail.</summary>
    internal bool HasZones { get; init; }

    /// <summary>In half of the seeds with zones, <see cref="ZoneSettings"/> take the operators' place.</summary>
    internal bool HasZoneSettings => HasZones && Seed % 2 == 1;

    /// <summary>Creates the user's state machine at each replica start; null uses only the journal.</summary>
    internal Func<HostedMachine>? Machine { get; init; }

    /// <summary>Generates the user's commands.</summary>
    internal Func<Prng, byte[]>? Command { get; init; }
}

/// <summary>The result of one seed.</summary>
/// <param name="Seed">The seed.</param>
/// <param name="Failure">The violation found, or null.</param>
/// <param name="Hash">The hash of all events.</param>
/// <param name="Events">Events.</param>
/// <param name="VirtualNs">Simulated time.</param>
/// <param name="Operations">Operations of the load.</param>
/// <param name="Acknowledged">Proposals answered Committed.</param>
/// <param name="Reads">Reads granted.</param>
/// <param name="Faults">Fault counts by <see cref="FaultKind"/>.</param>
/// <param name="Rare">Rare states reached.</param>
/// <param name="Plan">The recorded plan; null unless recording was enabled.</param>
internal sealed record SeedResult(
    ulong Seed,
    Violation? Failure,
    ulong Hash,
    long Events,
    long VirtualNs,
    long Operations,
    long Acknowledged,
    long Reads,
    long[] Faults,
    RareStates Rare,
    FaultPlan? Plan = null);
