using System.Collections.Generic;

namespace CoreEngine.Simulation.Faults;

/// <summary>Records faults and operations as they occur.</summary>
internal sealed class PlanRecorder
{
    internal List<Fault> Faults { get; } = [];

    internal List<Operation> Operations { get; } = [];

    internal List<uint> Core { get; } = [];
}
