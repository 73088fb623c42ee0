using System;
using CoreEngine.Model;
using CoreEngine.Simulation.Documents;

namespace CoreEngine.Simulation.Faults;

/// <summary>Generates random document options for a seed.</summary>
/// <remarks>Uses a separate RNG, so that runs without a document are unaffected.</remarks>
internal static class DocumentDrawing
{
    /// <summary>Larger than any wall clock skew that faults cause.</summary>
    private static readonly TimeSpan AnyDrift = TimeSpan.FromMinutes(10);

    /// <summary>Generates the options.</summary>
    /// <param name="snapshots">The snapshot options of the simulation's other groups.</param>
    internal static DocumentOptions Draw(Prng random, SnapshotOptions snapshots) => new()
    {
        Number = DocumentPart.Number,
        ClockDrift = random.Chance(3, 4) ? AnyDrift : TimeSpan.FromMilliseconds(random.Between(100, 3000)),
        EventBytes = random.Chance(1, 2) ? random.Between(1, 32) * 1024 : 1024 * 1024,
        ReportEvery = TimeSpan.FromMilliseconds(random.Between(20, 2000)),
        Snapshots = snapshots with { Compression = SnapshotCompression.None },
        RightsLease = TimeSpan.FromMilliseconds(random.Between(100, 20_000)),
    };
}
