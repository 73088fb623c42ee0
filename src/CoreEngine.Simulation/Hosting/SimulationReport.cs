using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;

namespace CoreEngine.Simulation;

/// <summary>The result of simulating a state machine. Immutable.</summary>
/// <param name="Seeds">Clusters that ran to their end, the failed one included.</param>
/// <param name="Simulated">Virtual time of all of them together.</param>
/// <param name="Operations">Proposals and reads of the load.</param>
/// <param name="Acknowledged">Commands that were answered Committed.</param>
/// <param name="Faults">Crashes, partitions, pauses, disk faults and other injected faults.</param>
/// <param name="FailedSeed">The lowest seed that failed; null when none did.</param>
/// <param name="Failure">The failure in that seed; null when none failed.</param>
public sealed record SimulationReport(
    int Seeds,
    TimeSpan Simulated,
    long Operations,
    long Acknowledged,
    long Faults,
    ulong? FailedSeed,
    string? Failure)
{
    /// <summary>Whether every seed passed.</summary>
    public bool IsSound => FailedSeed is null;

    /// <summary>One line for a test's message.</summary>
    public override string ToString()
    {
        string done = string.Create(
            CultureInfo.InvariantCulture,
            $"{Seeds} seeds, {Simulated.TotalSeconds:F0} simulated seconds, {Operations} operations "
            + $"({Acknowledged} acknowledged), {Faults} faults");
        return FailedSeed is null
            ? done + ": passed"
            : string.Create(CultureInfo.InvariantCulture, $"{done}; seed {FailedSeed} failed: {Failure}");
    }

    internal static SimulationReport Of(IReadOnlyList<SeedResult?> results)
    {
        // Seeds above a failed one may have run or not: they are no part of the report.
        List<SeedResult> run = [.. results.TakeWhile(static result => result is not null).Cast<SeedResult>()];
        SeedResult? failed = run.Find(static result => result.Failure is not null);
        run = failed is null ? run : run[..(run.IndexOf(failed) + 1)];
        return new SimulationReport(
            run.Count,
            TimeSpan.FromTicks(run.Sum(static result => result.VirtualNs) / 100),
            run.Sum(static result => result.Operations),
            run.Sum(static result => result.Acknowledged),
            run.Sum(static result => result.Faults.Sum()),
            failed?.Seed,
            failed?.Failure?.ToString());
    }
}
