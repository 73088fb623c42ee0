using System.Collections.Generic;

namespace CoreEngine.Simulation.Faults;

/// <summary>All faults and operations of a run. Replaying the plan reproduces the run event by event.</summary>
/// <remarks>
/// Random choices outside the plan, such as frame loss and write latency, use one RNG per link and disk. Removing a
/// fault therefore does not change the other choices.
/// </remarks>
internal sealed record FaultPlan
{
    /// <summary>The seed of everything that is not in the plan.</summary>
    internal required ulong Seed { get; init; }

    /// <summary>How many replicas the world has.</summary>
    internal required int Replicas { get; init; }

    /// <summary>The number of initial members. The other replicas wait to be added.</summary>
    internal required int Founders { get; init; }

    /// <summary>Virtual time under faults.</summary>
    internal required long FaultsNs { get; init; }

    /// <summary>The network's baseline faults.</summary>
    internal required NetworkFaults Network { get; init; }

    /// <summary>Disk timing in the absence of faults.</summary>
    internal required DiskTiming Disk { get; init; }

    /// <summary>The replicas that are healed in the end; empty when the run ended before.</summary>
    internal IReadOnlyList<uint> Core { get; init; } = [];

    /// <summary>The faults, in time order.</summary>
    internal IReadOnlyList<Fault> Faults { get; init; } = [];

    /// <summary>The operations, in time order.</summary>
    internal IReadOnlyList<Operation> Operations { get; init; } = [];
}
