using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>Where the output cache keeps its responses: on this replica, or at the other end of a client's connection.
/// Only an eviction fails without a quorum.</summary>
internal interface IResponseStore
{
    /// <summary>A state that the group has reached, known without asking it; null if there is none.</summary>
    HybridMiss? Reached { get; }

    /// <summary>A fresh lookup has a miss even if it has an item.</summary>
    ValueTask<HybridLookup> FindAsync(string key, CancellationToken token);

    /// <summary>Returns the current state, whose last change is that of these tags; null without a quorum.</summary>
    ValueTask<HybridMiss?> CheckAsync(string[] tags, CancellationToken token);

    /// <summary>Stores a response, unless one of its tags was evicted after <paramref name="since"/>.</summary>
    ValueTask SetAsync(
        string key, byte[] value, string[] tags, TimeSpan validFor, HybridMiss? since, CancellationToken token);

    ValueTask EvictByTagAsync(string tag, CancellationToken token);
}
