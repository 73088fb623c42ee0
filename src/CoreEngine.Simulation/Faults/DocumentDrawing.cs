using System;
using CoreEngine.Model;
using CoreEngine.Simulation.Documents;

namespace CoreEngine.Simulation.Faults;

/// <summary>What the document of a seed's world is like.</summary>
/// <remarks>Chance of its own: a world without a document is the same as ever.</remarks>
internal static class DocumentDrawing
{
    /// <summary>Further than faults put wall clocks apart.</summary>
    private static readonly TimeSpan AnyDrift = TimeSpan.FromMinutes(10);

    /// <summary>Draws one.</summary>
    /// <param name="snapshots">As the other groups of that world have them.</param>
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
