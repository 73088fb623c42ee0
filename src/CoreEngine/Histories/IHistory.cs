using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Histories;

/// <summary>Replicated state of any kind, as one replica sees it. Health, status and the admission of a newcomer are
/// folds over these, and name no kind. Any thread.</summary>
internal interface IHistory
{
    /// <summary>The ID of its group or document; null if it has no log of its own.</summary>
    uint? Id { get; }

    string Name { get; }

    /// <summary>The name under which the application's release declares it; null if it is opened on demand.</summary>
    string? Declaration { get; }

    /// <summary>Its log holds data of the application, and does not just coordinate.</summary>
    bool HoldsData { get; }

    /// <summary>Why it has stopped on this replica, or null.</summary>
    EngineFault? Fault { get; }

    /// <summary>What needs attention, but need not keep it from serving.</summary>
    IEnumerable<string> Problems { get; }

    /// <summary>The same of the services that are built on it, such as an outbox. Liveness leaves them out.</summary>
    IEnumerable<string> ServiceProblems => [];

    /// <summary>Finds out whether this replica holds what it should and serves it.</summary>
    /// <param name="timeout">Ends the probe with a finding, and not with an exception.</param>
    Task<Finding> ProbeAsync(CancellationToken timeout);

    /// <summary>What a newcomer still lacks before it counts as a copy, or null.</summary>
    /// <param name="holders">By ID, how many running members serve each document.</param>
    /// <param name="timeout">Ends the wait for a busy shard.</param>
    ValueTask<string?> FindLackAsync(IReadOnlyDictionary<uint, int> holders, CancellationToken timeout);
}

/// <param name="Serves">False makes the replica unready.</param>
/// <param name="Cause">What is wrong, with the remedy, or null.</param>
/// <param name="NeedsPeers">It is waiting for other replicas, rather than faulted or catching up.</param>
internal sealed record Finding(bool Serves, string? Cause, bool NeedsPeers = false)
{
    /// <summary>For each part that only other replicas hold, those replicas.</summary>
    internal IReadOnlyList<uint>[] RemoteHolders { get; init; } = [];

    /// <summary>The name with which the cause begins, before a colon and a space. Null if it has none.</summary>
    internal string? History { get; init; }

    /// <summary>Its cause lies in this replica, so liveness shows it.</summary>
    internal bool IsLocal { get; private init; }

    internal static Finding Local(string? cause) => new(true, cause) { IsLocal = true };
}
