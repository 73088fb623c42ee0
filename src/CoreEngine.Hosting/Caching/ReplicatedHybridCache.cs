using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Microsoft.Extensions.Caching.Hybrid;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace CoreEngine.Hosting.Caching;

/// <summary>The framework's contract on an <see cref="IHybridStore"/>: arguments, serializers and shared factories.
/// </summary>
internal sealed class ReplicatedHybridCache(
    IHybridStore store, HybridSettings settings, ServiceMonitor monitor, IServiceProvider services)
    : HybridCache
{
    private const int ParallelRemovalsMax = 256;

    /// <summary>Paces a key's factories while there is no quorum.</summary>
    private static readonly TimeSpan EarlierRunWait = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<Type, object> _serializers = new();
    private readonly Dictionary<(string Key, Flags Flags, Type Type), FactoryRun> _runs = [];

    // Every hit reads these two.
    private readonly Flags _defaultFlags = settings.Defaults?.Flags ?? Flags.None;
    private readonly int _keyLengthMax = settings.KeyLengthMax;

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(factory);
        cancellationToken.ThrowIfCancellationRequested();
        Flags flags = FlagsOf(options);
        if (string.IsNullOrWhiteSpace(key) || key.Length > _keyLengthMax)
        {
            ReportBypass();
            return flags.HasFlag(Flags.DisableUnderlyingData) ? default : factory(state, cancellationToken);
        }

        return store.ReadsLocally && TryHit(store.Find(key, flags), flags, out T value)
            ? new(value)
            : ReadAsync(key, state, factory, options, tags, cancellationToken);
    }

    public override async ValueTask SetAsync<T>(
        string key,
        T value,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        Check(key, nameof(key));
        if (FlagsOf(options).HasFlag(Flags.DisableDistributedCacheWrite))
        {
            // An earlier change that arrived later would outdate this local entry.
            _ = await store.LookUpAsync(key, Flags.DisableDistributedCache, cancellationToken).ConfigureAwait(false);
        }

        var origin = new ValueOrigin(Watch: null, Checked(tags), store.NextTicket());
        HybridWrite write = Serialize(key, value, origin, options);
        if (write.Flags != FlagsOf(options))
        {
            // The value is too large to share, and the one that it replaces must not stay.
            await RemoveAsync(key, cancellationToken).ConfigureAwait(false);
        }

        bool isLocal = write.Flags.HasFlag(Flags.DisableDistributedCacheWrite);
        using ChangeWatch? watch = isLocal ? store.OriginOf(key, origin.Tags, default).Watch : null;
        write = isLocal ? write with { Origin = origin with { Watch = watch } } : write;
        await store.SetAsync(write, cancellationToken).ConfigureAwait(false);
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        Check(key, nameof(key));
        return new(store.ChangeAsync(new(CacheOperation.Remove, key), default, cancellationToken));
    }

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        Check(tag, nameof(tag));
        return new(store.ChangeAsync(new(CacheOperation.RemoveTag, tag), default, cancellationToken));
    }

    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(keys, RemoveAsync, cancellationToken);

    public override ValueTask RemoveByTagAsync(
        IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(tags, RemoveByTagAsync, cancellationToken);

    private static async ValueTask RemoveAllAsync(
        IEnumerable<string>? names, Func<string, CancellationToken, ValueTask> remove, CancellationToken token)
    {
        foreach (string[] some in (names ?? []).Chunk(ParallelRemovalsMax))
        {
            await Task.WhenAll(some.Select(name => remove(name, token).AsTask())).ConfigureAwait(false);
        }
    }

    private static void Check(string text, string parameter)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(text, parameter);
        if (text.Length > CacheKey.LengthMax)
        {
            throw new ArgumentException(
                $"A key or tag has {text.Length} characters, and the limit is {CacheKey.LengthMax}. Use a hash.",
                parameter);
        }
    }

    private static string[] Checked(IEnumerable<string>? tags)
    {
        string[] all = [.. (tags ?? []).Take(HybridValue.TagsMax + 1)];
        Array.ForEach(all, static tag => Check(tag, nameof(tags)));
        if (all.Length > HybridValue.TagsMax || all.Contains(HybridIndex.Wildcard))
        {
            throw new ArgumentOutOfRangeException(
                nameof(tags), $"An entry has at most {HybridValue.TagsMax} tags, and '*' is only for removals.");
        }

        return all;
    }

    private Flags FlagsOf(HybridCacheEntryOptions? options) => options?.Flags ?? _defaultFlags;

    private void ReportBypass()
    {
        monitor.Count("bypass");
        monitor.Warn(
            $"does not cache keys that are blank or longer than {_keyLengthMax} characters. Use a hash",
            affectsHealth: false);
    }

    /// <summary>As in the framework, a value above the application's limit stays in this process.</summary>
    private Flags FlagsFor(HybridItem item, Flags flags)
    {
        if (item.Bytes.Length <= settings.ValueBytesMax || flags.HasFlag(Flags.DisableDistributedCacheWrite))
        {
            return flags;
        }

        monitor.Warn(
            $"does not share a value of {item.Bytes.Length} bytes, because HybridCacheOptions.MaximumPayloadBytes is "
            + $"{settings.ValueBytesMax}",
            affectsHealth: false);
        return flags | Flags.DisableDistributedCacheWrite;
    }

    private async ValueTask<T> ReadAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options,
        IEnumerable<string>? tags,
        CancellationToken token)
    {
        Flags flags = FlagsOf(options);
        HybridLookup lookup = await store.LookUpAsync(key, flags, token).ConfigureAwait(false);
        if (TryHit(lookup.Item, flags, out T value))
        {
            return value;
        }

        monitor.Count(lookup.IsFresh ? "miss" : "bypass");
        if (flags.HasFlag(Flags.DisableUnderlyingData))
        {
            return default!;
        }

        string[] all = Checked(tags);
        (FactoryRun? run, bool isOwn) =
            await JoinAsync((key, flags, typeof(T)), all, lookup, token).ConfigureAwait(false);
        if (run is null)
        {
            return await ReadAsync(key, state, factory, options, all, token).ConfigureAwait(false);
        }

        if (isOwn)
        {
            _ = RunAsync(run, key, state, factory, options);
        }

        HybridItem made = await run.WaitAsync(token).ConfigureAwait(false);
        return made.Original is T original ? original : Deserialize<T>(made, Flags.None);
    }

    /// <summary>Shares a run unless a change may have outdated it. Without a quorum that cannot be known, so a call
    /// then shares only a run that begins after it.</summary>
    /// <returns>No run if a value has been stored since the call looked.</returns>
    private async Task<(FactoryRun? Run, bool IsOwn)> JoinAsync(
        (string Key, Flags Flags, Type) id, string[] tags, HybridLookup lookup, CancellationToken token)
    {
        bool isFresh = lookup.IsFresh;
        long ticket = store.NextTicket();
        for (bool mayWait = true; ; mayWait = false)
        {
            FactoryRun? run;
            lock (_runs)
            {
                if (isFresh && store.Find(id.Key, id.Flags) is { } stored && stored != lookup.Item)
                {
                    return default;
                }

                run = _runs.GetValueOrDefault(id);
                if (run is not null && run.Serves(ticket, store, lookup) && run.TryJoin())
                {
                    return (run, false);
                }

                if (!mayWait || run is null)
                {
                    return (_runs[id] = new(store.OriginOf(id.Key, tags, lookup)) { IsTracked = isFresh }, true);
                }
            }

            if (isFresh)
            {
                if (run.IsTracked && await store.ConfirmAsync(id.Key, run.Origin, token).ConfigureAwait(false)
                    && run.TryJoin())
                {
                    return (run, false);
                }

                continue;
            }

            Task earlier = run.Result.Task;
            await earlier.WaitAsync(EarlierRunWait, Ambient.Time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
        }
    }

    private async Task RunAsync<TState, T>(
        FactoryRun run,
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options)
    {
        (string, Flags, Type) id = (key, FlagsOf(options), typeof(T));
        Task<HybridItem> result = CreateAsync();
        await ((Task)result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_runs)
        {
            if (_runs.GetValueOrDefault(id) == run)
            {
                _ = _runs.Remove(id);
            }
        }

        run.Origin.Watch?.Dispose();
        run.Result.SetFromTask(result);

        async Task<HybridItem> CreateAsync()
        {
            T value = await factory(state, run.Token).ConfigureAwait(false);
            HybridWrite write;
            try
            {
                write = Serialize(key, value, run.Origin, options);
            }
            catch (NotSupportedException error)
            {
                monitor.Warn($"does not cache a {typeof(T)}, because it would not come back whole", error);
                return new(default, isNull: false) { Original = value };
            }

            // An abandoned factory may have returned a part, and another run may have taken its place.
            if (run.IsTracked && !run.Token.IsCancellationRequested)
            {
                await store.FillAsync(write).ConfigureAwait(false);
            }

            return write.Item;
        }
    }

    private bool TryHit<T>(HybridItem? item, Flags flags, out T value)
    {
        value = default!;
        if (item is null)
        {
            return false;
        }

        try
        {
            value = Deserialize<T>(item, flags);
            monitor.Count("hit");
            return true;
        }
        catch (Exception error)
        {
            // Application code. Another release may have stored another type, which the factory then replaces.
            monitor.Warn(
                $"treats an entry as missing, because it cannot be read as {typeof(T)}", error, affectsHealth: false);
            return false;
        }
    }

    private T Deserialize<T>(HybridItem item, Flags flags)
    {
        if (HybridSerializer<T>.IsImmutable && (flags & Flags.DisableLocalCacheRead) == 0 && item.Shared is T shared)
        {
            return shared;
        }

        T value = item.IsNull ? default! : SerializerOf<T>().Deserialize(new(item.Bytes));
        if (HybridSerializer<T>.IsImmutable && (flags & Flags.DisableLocalCacheWrite) == 0)
        {
            item.Shared = value;
        }

        return value;
    }

    private HybridWrite Serialize<T>(string key, T value, ValueOrigin origin, HybridCacheEntryOptions? own)
    {
        var bytes = new ArrayBufferWriter<byte>();
        new HybridValue(HybridValue.Unconditional, origin.Tags, value is null).Write(bytes);
        int start = bytes.WrittenCount;
        if (value is not null)
        {
            SerializerOf<T>().Serialize(value, bytes);
        }

        var item = new HybridItem(bytes.WrittenMemory[start..], value is null)
        {
            Shared = HybridSerializer<T>.IsImmutable ? value : null,
        };
        Flags flags = FlagsFor(item, FlagsOf(own));
        return new(key, bytes.WrittenMemory, item, origin, flags, ExpirationOf(own, flags));
    }

    private TimeSpan ExpirationOf(HybridCacheEntryOptions? options, Flags flags)
    {
        bool isLocal = flags.HasFlag(Flags.DisableDistributedCacheWrite);
        TimeSpan expiration = Of(options) ?? Of(settings.Defaults) ?? TimeSpan.FromMinutes(5);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(expiration, TimeSpan.Zero);
        return expiration;

        TimeSpan? Of(HybridCacheEntryOptions? it) =>
            isLocal ? new[] { it?.LocalCacheExpiration, it?.Expiration }.Min() : it?.Expiration;
    }

    private IHybridCacheSerializer<T> SerializerOf<T>() => (IHybridCacheSerializer<T>)_serializers.GetOrAdd(
        typeof(T), static (_, services) => HybridSerializer<T>.Find(services), services);
}
