using System;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo;

/// <summary>An interval in which the cluster accepted no writes because the demo had killed a process.</summary>
/// <param name="Name">What was killed.</param>
/// <param name="Start">When, as CLOCK_MONOTONIC nanoseconds.</param>
/// <param name="End">When a write was acknowledged again.</param>
internal sealed record FailoverWindow(string Name, long Start, long End)
{
    internal TimeSpan Length => TimeSpan.FromTicks((End - Start) / 100);

    /// <summary>Whether an operation overlaps the window.</summary>
    internal bool Touches(long invoked, long returned) => invoked <= End && returned >= Start;

    /// <summary>The clock that windows and histories share.</summary>
    internal static long Now() => HistoryWriter.MonotonicNanoseconds();
}
