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

/// <summary>A value to store. Its bytes begin with a <see cref="HybridValue"/>.</summary>
internal sealed record HybridWrite(
    string Key, ReadOnlyMemory<byte> Bytes, HybridItem Item, ValueOrigin Origin, Flags Flags, TimeSpan Expiration);

/// <summary>Where a hybrid cache keeps its entries: in the group, or in this process if their flags say so.</summary>
internal sealed class HybridStore(
    Engine engine,
    Group group,
    CacheMachine machine,
    CacheClient client,
    Formation formation,
    CacheOptions options,
    ServiceMonitor monitor) : IDisposable
{
    private const Flags NoReads = Flags.DisableLocalCacheRead | Flags.DisableDistributedCacheRead;
    private const string Consequence = "runs its factories or endpoints and stores nothing";
    private const int FillAttemptsMax = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>A caller that has its value does not wait longer for it to be stored.</summary>
    private static readonly TimeSpan FillWait = TimeSpan.FromSeconds(1);

    private readonly QuorumWatch _quorum = new(engine, group, monitor);
    private readonly Read _level = options.Read.Within(options.Read.Timeout ?? options.Timeout);
    private readonly MemoryCache _local =
        new(new MemoryCacheOptions { SizeLimit = options.SizeLimit, Clock = new Clock() });
    private readonly Lock _localGate = new();
    private volatile bool _hasLocal;
    private long _tickets;

    /// <summary>When a change first found the group new although no peer lacked it, or 0.</summary>
    private long _expectedSince;

    /// <summary>Whether the replica's state is fresh enough as it is.</summary>
    internal bool ReadsLocally =>
        _level.Level == ReadLevel.Local && group is { Fault: null, HasLeft: false } && _quorum.HasFormed;

    internal HybridIndex Index => machine.Table.Hybrid!;

    public void Dispose() => _local.Dispose();

    internal long NextTicket() => Interlocked.Increment(ref _tickets);

    [SuppressMessage("Reliability", "CA2000", Justification = "the caller disposes the watch")]
    internal ValueOrigin OriginOf(string key, string[] tags) => new(Index.Watch(key, tags), tags, NextTicket());

    /// <summary>Waits until the replica is as fresh as the read level demands. False if it cannot be.</summary>
    internal async ValueTask<bool> CatchUpAsync(CancellationToken token)
    {
        if (ReadsLocally)
        {
            return true;
        }

        if (!_quorum.HasFormed)
        {
            _quorum.Fail(Consequence, "The group forms once every replica has added it.");
            return false;
        }

        long start = Ambient.Time.GetTimestamp();
        for (Read level = _level; !_quorum.IsDown;)
        {
            ReadResult read = await group.ReadAsync(level, token).ConfigureAwait(false);
            if (read.IsGranted)
            {
                return true;
            }

            TimeSpan left = _level.Timeout!.Value - Ambient.Time.GetElapsedTime(start);
            if (left <= RetryDelay || !read.Refusal.IsTransient)
            {
                _quorum.Fail(Consequence, $"{read.Refusal}");
                return false;
            }

            level = level.Within(left);
            await Ambient.Delay(RetryDelay, token).ConfigureAwait(false);
        }

        // A weaker level or a fallback may be granted without a quorum.
        bool needsQuorum = _level is { Level: ReadLevel.Linearizable, FallbackAge: null };
        return !needsQuorum
            && (await group.ReadAsync(_level.Within(RetryDelay), token).ConfigureAwait(false)).IsGranted;
    }

    internal HybridItem? Find(string key, Flags flags)
    {
        if (_hasLocal && (flags & Flags.DisableLocalCacheRead) == 0
            && _local.Get<HybridWrite>(key) is { } local && local.Origin.Watch!.IsCurrent(Index))
        {
            return local.Item;
        }

        bool mayRead = (flags & NoReads) != NoReads && !flags.HasFlag(Flags.DisableDistributedCache);
        return mayRead && Index.Find(key) is { } item && item.Deadline > client.LogTime ? item : null;
    }

    internal async Task SetAsync(HybridWrite write, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        if (write.Flags.HasFlag(Flags.DisableDistributedCacheWrite))
        {
            SetLocal(write);
            return;
        }

        ReplicatedCache.CheckSize(write.Bytes.Length, options);
        var set = new CacheCommand(CacheOperation.Set, write.Key)
        {
            Relative = (long)Math.Ceiling(write.Expiration.TotalMilliseconds),
        };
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

    /// <summary>Stores a factory's result. A failure is logged, because the caller has its value all the same.
    /// </summary>
    internal async Task FillAsync(HybridWrite write)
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
    internal async Task ChangeAsync(CacheCommand command, ReadOnlyMemory<byte> value, CancellationToken token)
    {
        if (_quorum.HasFormed || !await IsBeingAddedAsync(token).ConfigureAwait(false))
        {
            _ = await client.WriteAsync(command, new(value), CacheCall.Async(token)).ConfigureAwait(false);
            monitor.EndOutage();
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
