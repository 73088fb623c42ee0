using System.Collections.Immutable;

namespace CoreEngine.Members.Autopilot;

/// <summary>What a replica last said of itself. Times are monotonic nanoseconds.</summary>
/// <param name="Replicas">The number in its settings.</param>
/// <param name="Asks">Its directory was empty, and it does not hold all that it should yet.</param>
internal sealed record Intent(uint Replica, ulong Incarnation, int Replicas, bool Asks)
{
    /// <summary>It belongs to a formed cluster that does not list the receiver's incarnation.</summary>
    internal bool Excludes { get; init; }

    /// <summary>It was restored, and no group has formed on it.</summary>
    internal bool HoldsBackup { get; init; }

    /// <summary>What it sees in the way of the receiver's request, or empty.</summary>
    internal string Obstacle { get; init; } = "";

    internal long HeardNs { get; init; }

    /// <summary>Since when no other incarnation has spoken for this ID.</summary>
    internal long AloneSinceNs { get; init; }

    /// <summary>When this ID recently came back as another empty incarnation.</summary>
    internal ImmutableArray<long> Returns { get; init; } = [];
}
