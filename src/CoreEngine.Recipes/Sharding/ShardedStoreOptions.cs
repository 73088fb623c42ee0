using System;
using System.Collections.Generic;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A range of a new store, which gets a data group of its own.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Replicas">The replicas that host the group, or null to let the store choose.</param>
public sealed record InitialRange(KeyRange Range, IReadOnlyList<uint>? Replicas = null);

/// <summary>The settings of a sharded store. Use the same values on all replicas.</summary>
public sealed record ShardedStoreOptions
{
    /// <summary>The ranges that the store is created with, which must cover every key once. They are ignored once the
    /// store exists. The default is a single range.</summary>
    public IReadOnlyList<InitialRange> InitialRanges { get; init; } = [];

    /// <summary>How many replicas host a data group when the store chooses them, from 1 to 7. The default, null, means
    /// three, or all replicas of a smaller cluster.</summary>
    public int? ReplicasPerGroup { get; init; }

    /// <summary>The replicas that host the map's group. The default, null, means all.</summary>
    public IReadOnlyList<uint>? MapReplicas { get; init; }

    /// <summary>The permanent ID of the map's group. Data groups take the next 1,048,575 IDs, which nothing else may
    /// use. The default, null, derives an ID of at least 2³¹ from the store's name.</summary>
    public uint? MapGroup { get; init; }

    /// <summary>How long a call retries before it reports Unavailable or Unknown. The attempt in flight may add up to
    /// 5%, and <see cref="ExternalConsistency"/> its wait. The default is 10 seconds.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Whether a commit waits out <see cref="MaxClockError"/> before it returns, so that a snapshot opened
    /// afterwards on any replica includes it. The wait is about twice that bound. The default is false.</summary>
    public bool ExternalConsistency { get; init; }

    /// <summary>How far any replica's wall clock can be from true time: positive and at most 250 ms. The store notices
    /// only a skew that messages between the replicas prove. <see cref="ExternalConsistency"/> requires it, and nothing
    /// else uses it.</summary>
    public TimeSpan? MaxClockError { get; init; }

    /// <summary>About how many bytes a move pauses and copies at a time, from 1 KiB to 64 MiB. Larger slices move
    /// faster and pause their keys for longer. Slices grow beyond it while keys are added faster than they move.
    /// The default is 256 KiB.</summary>
    public int SliceBytes { get; init; } = 256 * 1024;

    /// <summary>The snapshot policy of the data groups.</summary>
    public SnapshotOptions Snapshots { get; init; } = new();

    /// <summary>Is told when a data group is opened or deleted on this replica, or cannot be, and about clock skew.
    /// May be null.</summary>
    public ILogger? Logger { get; init; }
}
