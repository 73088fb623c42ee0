using System.Collections.Generic;

namespace CoreEngine.Simulation;

/// <summary>The result of one Byzantine or real-link seed. <paramref name="Failure"/> is null if no check failed.
/// </summary>
internal sealed record RunResult(
    ulong Seed, string? Failure, ulong Hash, long Events, IReadOnlyDictionary<string, long> Counts);
