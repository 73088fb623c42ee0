using System;
using System.Threading;
using System.Threading.Tasks;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace CoreEngine.Hosting.Caching;

/// <summary>Where a hybrid cache keeps its entries: on this replica, or at the other end of a client's connection.
/// </summary>
internal interface IHybridStore
{
    /// <summary>Whether this process's state is fresh enough as it is.</summary>
    bool ReadsLocally { get; }

    long NextTicket();

    /// <summary>Looks only at what this process has.</summary>
    HybridItem? Find(string key, Flags flags);

    /// <summary>Looks at a state that is as fresh as the read level demands, if there is one.</summary>
    ValueTask<HybridLookup> LookUpAsync(string key, Flags flags, CancellationToken token);

    /// <summary>Marks the beginning of a value that is made after a lookup. The caller disposes its watch.</summary>
    ValueOrigin OriginOf(string key, string[] tags, in HybridLookup lookup);

    /// <summary>Whether no change that a fresh lookup has seen has outdated a value.</summary>
    bool IsCurrent(in ValueOrigin origin, in HybridLookup lookup);

    /// <summary>Finds out exactly whether a value is current, if <see cref="IsCurrent"/> could not tell.</summary>
    ValueTask<bool> ConfirmAsync(string key, ValueOrigin origin, CancellationToken token) => new(false);

    Task SetAsync(HybridWrite write, CancellationToken token);

    /// <summary>Stores a factory's result. A failure is logged, because the caller has its value all the same.
    /// </summary>
    Task FillAsync(HybridWrite write);

    /// <summary>Commits a command that holds whatever else has changed.</summary>
    Task ChangeAsync(CacheCommand command, ReadOnlyMemory<byte> value, CancellationToken token);
}

/// <summary>A value to store. Its bytes begin with a <see cref="HybridValue"/>.</summary>
internal sealed record HybridWrite(
    string Key, ReadOnlyMemory<byte> Bytes, HybridItem Item, ValueOrigin Origin, Flags Flags, TimeSpan Expiration);

/// <param name="IsFresh">False without a quorum. There is then no item.</param>
/// <param name="Miss">For a caller that cannot watch for changes: a client, or the output cache.</param>
internal readonly record struct HybridLookup(bool IsFresh, HybridItem? Item, HybridMiss? Miss = null);

/// <summary>The state in which a replica found no entry.</summary>
/// <param name="History">The group's history, because a restore uses positions again.</param>
/// <param name="Position">See <see cref="HybridIndex.Position"/>.</param>
/// <param name="ChangedAt">Neither the key nor any tag has changed after this position.</param>
internal sealed record HybridMiss(ulong History, long Position, long ChangedAt);
