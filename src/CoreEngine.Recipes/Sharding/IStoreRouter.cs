using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The group that a key was last known to belong to.</summary>
/// <param name="Group">The group ID, or 0 if no owner is known yet. Requests to group 0 are refused.</param>
/// <param name="Range">The keys around it that have the same route.</param>
internal readonly record struct Route(uint Group, KeyRange Range);

/// <summary>Sends commands and queries to the data groups of a store, from any replica. It is thread-safe.</summary>
/// <remarks>A call is one attempt. After any outcome but <see cref="GroupOutcome.Applied"/>, call
/// <see cref="BackoffAsync"/> and locate the keys again.</remarks>
internal interface IStoreRouter
{
    TimeProvider Time { get; }

    /// <summary>The store or its engine was disposed, and every request is refused.</summary>
    bool IsClosed { get; }

    /// <summary>The history of the map's group when it was last read; 0 before that.</summary>
    ulong History { get; }

    /// <summary>Whether the map is known to be in another history. It reads the map once if need be.</summary>
    ValueTask<bool> HasLeftAsync(ulong history, CancellationToken cancellationToken);

    /// <summary>After a group has reported clock skew, logs it and returns a time that a majority of the cluster has
    /// reached, or 0.</summary>
    Task<ulong> PollClocksAsync(uint group, uint leader, ulong groupClock, CancellationToken cancellationToken);

    /// <summary>Returns a random ID, which a test can seed.</summary>
    UInt128 NewId();

    /// <summary>Looks a key up in the cached map.</summary>
    Route Locate(StoreKey key);

    /// <summary>Makes one attempt at a group, skipping the replicas that are unreachable or do not run it.</summary>
    ValueTask<GroupReply> SendAsync(GroupCall call, CancellationToken cancellationToken);

    /// <summary>Proposes a storage command. A reply longer than <paramref name="maxReplyBytes"/> is Unknown.</summary>
    ValueTask<GroupReply> ProposeAsync(
        uint group, ReadOnlyMemory<byte> command, int maxReplyBytes, CancellationToken cancellationToken);

    /// <summary>Runs a linearizable storage query, whose reply may have up to 700 KiB.</summary>
    ValueTask<GroupReply> QueryAsync(uint group, ReadOnlyMemory<byte> query, CancellationToken cancellationToken);

    /// <summary>Starts to refresh the cached map, and waits longer with each attempt, counted from 0.</summary>
    ValueTask BackoffAsync(int attempt, CancellationToken cancellationToken);
}
