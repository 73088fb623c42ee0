using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Internal;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace CoreEngine.Hosting.Caching;

/// <summary>A replica keeps a hybrid cache's entries in the group, or in this process if their flags say so.</summary>
internal sealed class HybridStore(
    Engine engine,
    Group group,
    CacheMachine machine,
    CacheClient client,
    Formation formation,
    CacheOptions options,
    ServiceMonitor monitor) : IHybridStore, IDisposable
{
    private const Flags NoReads = Flags.DisableLocalCacheRead | Flags.DisableDistributedCacheRead;
    private const string Consequence = "runs its factories or endpoints and stores nothing";
    private const int FillAttemptsMax = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>A caller that has its value does not wait longer for it to be stored.</summary>
    internal static readonly TimeSpan FillWait = TimeSpan.FromSeconds(1);

    private readonly QuorumWatch _quorum = new(engine, group, monitor);
    private readonly Read _level = options.Read.Within(options.Read.Timeout ?? options.Timeout);
    private readonly MemoryCache _local =
        new(new MemoryCacheOptions { SizeLimit = options.SizeLimit, Clock = new Clock() });
    private readonly Lock _localGate = new();
    private volatile bool _hasLocal;
    private long _tickets;

    /// <summary>When a change first found the group new although no peer lacked it, or 0.</summary>
    private long _expectedSince;

    public bool ReadsLocally => _level.Level == ReadLevel.Local && IsUsable;

    /// <summary>Whether this replica's state belongs to the running group and its present history.</summary>
    internal bool IsUsable => group is { Fault: null, HasLeft: false } && _quorum.HasFormed && !client.IsOutdated;

    internal HybridIndex Index => machine.Table.Hybrid!;

    internal Group Group => group;

    internal CacheOptions Options => options;

    public void Dispose() => _local.Dispose();

    internal static bool MayReadShared(Flags flags) =>
        (flags & NoReads) != NoReads && !flags.HasFlag(Flags.DisableDistributedCache);

    public long NextTicket() => Interlocked.Increment(ref _tickets);

    [SuppressMessage("Reliability", "CA2000", Justification = "the caller disposes the watch")]
    public ValueOrigin OriginOf(string key, string[] tags, in HybridLookup lookup) =>
        new(Index.Watch(key, tags), tags, NextTicket());

    public bool IsCurrent(in ValueOrigin origin, in HybridLookup lookup) => origin.Watch!.IsCurrent(Index);

    public async ValueTask<HybridLookup> LookUpAsync(string key, Flags flags, CancellationToken token)
    {
        if (ReadsLocally)
        {
            return new(true, Find(key, flags));
        }

        if (!_quorum.HasFormed)
        {
            _quorum.Fail(Consequence, "The group forms once every replica has added it.");
            return default;
        }

        long start = Ambient.Time.GetTimestamp();
        for (Read level = _level; !_quorum.IsDown;)
        {
            ReadResult read = await group.ReadAsync(level, token).ConfigureAwait(false);
            if (read.IsGranted)
            {
                return !client.IsOutdated || await TryClearAsync(token).ConfigureAwait(false)
                    ? new(true, Find(key, flags))
                    : default;
            }

            TimeSpan left = _level.Timeout!.Value - Ambient.Time.GetElapsedTime(start);
            if (left <= RetryDelay || !read.Refusal.IsTransient)
            {
                _quorum.Fail(Consequence, $"{read.Refusal}");
                return default;
            }

            level = level.Within(left);
            await Ambient.Delay(RetryDelay, token).ConfigureAwait(false);
        }

        // A weaker level or a fallback may be granted without a quorum.
        bool needsQuorum = _level is { Level: ReadLevel.Linearizable, FallbackAge: null };
        bool isFresh = !needsQuorum
            && (await group.ReadAsync(_level.Within(RetryDelay), token).ConfigureAwait(false)).IsGranted;
        return isFresh && !client.IsOutdated ? new(true, Find(key, flags)) : default;
    }

    public HybridItem? Find(string key, Flags flags)
    {
        if (_hasLocal && (flags & Flags.DisableLocalCacheRead) == 0
            && _local.Get<HybridWrite>(key) is { } local && local.Origin.Watch!.IsCurrent(Index))
        {
            return local.Item;
        }

        return MayReadShared(flags) && Index.Find(key) is { } item && item.Deadline > client.LogTime ? item : null;
    }

    public async Task SetAsync(HybridWrite write, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        if (write.Flags.HasFlag(Flags.DisableDistributedCacheWrite))
        {
            SetLocal(write);
            return;
        }

        CacheCommand set = CommandOf(write.Key, write.Bytes.Length, write.Expiration, options);
        if (write.Origin.Watch is null)
        {
            await ChangeAsync(set, write.Bytes, token).ConfigureAwait(false);
        }
        else if (!await TrySetIfCurrentAsync(set, write, token).ConfigureAwait(false))
        {
            return;
        }

        lock (_localGate)
        {
            if (_local.Get<HybridWrite>(write.Key)?.Origin.Ticket < write.Origin.Ticket)
            {
                _local.Remove(write.Key);
            }
        }

        // The writer's own immutable instance is reused, as in the framework.
        if (write.Item.Shared is { } shared && !write.Flags.HasFlag(Flags.DisableLocalCacheWrite)
            && FindStored(write) is { } item)
        {
            item.Shared ??= shared;
        }
    }

    public async Task FillAsync(HybridWrite write)
    {
        if (!_quorum.IsDown)
        {
            await TrySetAsync().WaitAsync(FillWait, Ambient.Time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task TrySetAsync()
        {
            using ChangeWatch watch = write.Origin.Watch!.Share();
            try
            {
                await SetAsync(write, CancellationToken.None).ConfigureAwait(false);
            }
            catch (TimeoutException error)
            {
                _quorum.Fail(Consequence, error.Message);
            }
            catch (Exception error) when (error is ArgumentException or InvalidOperationException)
            {
                monitor.Warn($"did not store a result. {error.Message}");
            }
        }
    }

    /// <summary>A cache whose group is still being added has nothing that a change could outdate.</summary>
    public async Task ChangeAsync(CacheCommand command, ReadOnlyMemory<byte> value, CancellationToken token)
    {
        if (_quorum.HasFormed || !await IsBeingAddedAsync(token).ConfigureAwait(false))
        {
            await client.ClearIfOutdatedAsync().WaitAsync(token).ConfigureAwait(false);
            _ = await client.WriteAsync(command, new(value), CacheCall.Async(token)).ConfigureAwait(false);
            monitor.EndOutage();
        }
    }

    /// <param name="key">The key.</param>
    /// <param name="tags">The tags whose changes count, or null for all.</param>
    internal HybridMiss MissOf(string key, string[]? tags = null)
    {
        HybridIndex index = Index;
        return new(group.History, index.Position, tags is null ? index.ChangedAt(key) : index.ChangedAt(key, tags));
    }

    internal static CacheCommand CommandOf(string key, int bytes, TimeSpan expiration, CacheOptions limits)
    {
        ReplicatedCache.CheckSize(bytes, limits);
        return new(CacheOperation.Set, key) { Relative = (long)Math.Ceiling(expiration.TotalMilliseconds) };
    }

    private async Task<bool> TryClearAsync(CancellationToken token)
    {
        try
        {
            await client.ClearIfOutdatedAsync().WaitAsync(token).ConfigureAwait(false);
            return !client.IsOutdated;
        }
        catch (Exception error) when (error is TimeoutException or InvalidOperationException)
        {
            _quorum.Fail(Consequence, error.Message);
            return false;
        }
    }

    /// <summary>The watch vouches for the value up to this replica's position. The group checks the changes after it,
    /// but only by their hashes, so it may refuse a value that is still current.</summary>
    /// <returns>False if the value is outdated, or has become a local entry.</returns>
    private async Task<bool> TrySetIfCurrentAsync(CacheCommand set, HybridWrite write, CancellationToken token)
    {
        for (int attempts = 0; ; attempts++)
        {
            HybridIndex index = Index;
            long since = index.Position;
            if (!write.Origin.Watch!.IsCurrent(index))
            {
                return false;
            }

            if (attempts == FillAttemptsMax)
            {
                SetLocal(write);
                return false;
            }

            await ChangeAsync(set, HybridValue.WithSince(write.Bytes.Span, since), token).ConfigureAwait(false);
            if (!index.MayHaveChanged(write.Key, write.Origin.Tags, since) || FindStored(write) is not null)
            {
                return true;
            }
        }
    }

    private HybridItem? FindStored(HybridWrite write) =>
        Index.Find(write.Key) is { } item && item.Deadline > client.LogTime && item.IsNull == write.Item.IsNull
        && item.Bytes.Span.SequenceEqual(write.Item.Bytes.Span) ? item : null;

    /// <summary>Waits for a group that is about to form. One that a rolling release adds may need this instance to
    /// start first, so nothing waits for that.</summary>
    private async Task<bool> IsBeingAddedAsync(CancellationToken token)
    {
        for (CacheCall call = Formation.Begin(CacheCall.Async(token)); !_quorum.HasFormed;)
        {
            Rollout? rollout = await _quorum.AskIfNewAsync().WaitAsync(token).ConfigureAwait(false);
            if (rollout?.Lacking(group.Name) is [_, ..])
            {
                return true;
            }

            if (!formation.IsPending && (rollout is null || IsOverdue()))
            {
                return rollout is not null;
            }

            await formation.PauseAsync(call).ConfigureAwait(false);
        }

        return false;

        bool IsOverdue()
        {
            _ = Interlocked.CompareExchange(ref _expectedSince, Ambient.Time.GetTimestamp(), 0);
            return Ambient.Time.GetElapsedTime(Volatile.Read(ref _expectedSince)) >= options.Timeout;
        }
    }

    private void SetLocal(HybridWrite write)
    {
        if (write.Flags.HasFlag(Flags.DisableLocalCacheWrite) || !_quorum.HasFormed)
        {
            return;
        }

        lock (_localGate)
        {
            _hasLocal = true;
            if (_local.Get<HybridWrite>(write.Key)?.Origin.Ticket > write.Origin.Ticket)
            {
                return;
            }

            long watchBytes = (write.Origin.Tags.Length + 1) * HybridIndex.RecordBytes;
            var entry = new MemoryCacheEntryOptions
            {
                AbsoluteExpirationRelativeToNow = TimeSpan.FromDays(double.Min(write.Expiration.TotalDays, 36_500)),
                Size = (2 * CacheEntry.SizeOf(write.Key, write.Bytes.Length)) + watchBytes,
            };
            _ = entry.RegisterPostEvictionCallback(
                static (_, _, _, watch) => ((ChangeWatch)watch!).Dispose(), write.Origin.Watch!.Share());
            _ = _local.Set(write.Key, write, entry);
        }
    }

    private sealed class Clock : ISystemClock
    {
        public DateTimeOffset UtcNow => Ambient.UtcNow;
    }
}
