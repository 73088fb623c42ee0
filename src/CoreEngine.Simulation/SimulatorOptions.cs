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

    /// <summary>Decides everything.</summary>
    internal required ulong Seed { get; init; }

    /// <summary>Virtual time under faults.</summary>
    internal long FaultsNs { get; init; } = 20 * Second;

    /// <summary>Virtual time in which a healed quorum must make progress.</summary>
    internal long LivenessNs { get; init; } = 20 * Second;

    /// <summary>Ends after so many events; for replay.</summary>
    internal long EventsMax { get; init; } = long.MaxValue;

    /// <summary>Is given every event as a line; null for none.</summary>
    internal Action<string>? Writer { get; init; }

    /// <summary>After so many events each, <see cref="HashWriter"/> is given their number and the hash.</summary>
    internal long HashEvery { get; init; } = long.MaxValue;

    /// <summary>Tells where two runs part; null for nobody.</summary>
    internal Action<long, ulong>? HashWriter { get; init; }

    /// <summary>Is given every step of the protocol; null for none. Changes nothing that happens.</summary>
    internal IProtocolTracer? Protocol { get; init; }

    /// <summary>Kept from seed to seed by the caller; null: this seed's own.</summary>
    internal SimulationMemory? Memory { get; init; }

    /// <summary>Changes the world before it starts: plants what a checker must find.</summary>
    internal Action<World>? Plant { get; init; }

    /// <summary>What is done to the world, instead of what chance would do; its seed must be the same.</summary>
    internal FaultPlan? Plan { get; init; }

    /// <summary>Notes what is done, for a plan of it.</summary>
    internal bool IsRecorded { get; init; }

    /// <summary>Every replica has a document, and clients change it.</summary>
    internal bool HasDocument { get; init; }

    /// <summary>Makes a host's machine at each start of a replica; null for the journal alone.</summary>
    internal Func<HostedMachine>? Machine { get; init; }

    /// <summary>Makes the host's commands.</summary>
    internal Func<Prng, byte[]>? Command { get; init; }
}

/// <summary>What became of one seed.</summary>
/// <param name="Seed">The seed.</param>
/// <param name="Failure">What was found wrong, by which monitor; null when all is well.</param>
/// <param name="Hash">Of every event.</param>
/// <param name="Events">Events.</param>
/// <param name="VirtualNs">Simulated time.</param>
/// <param name="Operations">Operations of the load.</param>
/// <param name="Acknowledged">Proposals answered Committed.</param>
/// <param name="Reads">Reads granted.</param>
/// <param name="Faults">By <see cref="FaultKind"/>.</param>
/// <param name="Rare">Rare states reached.</param>
/// <param name="Plan">What was done; null unless it was to be recorded.</param>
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
