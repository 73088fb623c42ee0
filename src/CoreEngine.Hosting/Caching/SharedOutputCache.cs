using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Caching;

/// <summary>The output cache's store. It drops a response that was being rendered while one of its tags was evicted.
/// </summary>
/// <remarks>The framework's calls do not say which lookup a response follows, and one key can be rendered several times
/// at once. So the state in which a rendering began flows with its request.</remarks>
internal sealed class SharedOutputCache(IResponseStore store) : IOutputCacheStore
{
    /// <summary>Once it has the store's answer, the middleware stops sharing it without waiting for anything.</summary>
    private static readonly TimeSpan ReturnMax = TimeSpan.FromMilliseconds(100);

    /// <summary>The application's policies run between the check of a response and its storing.</summary>
    private static readonly TimeSpan PoliciesMax = TimeSpan.FromSeconds(1);

    private readonly AsyncLocal<Rendering?> _current = new();
    private readonly SharedWork _shared = new();

    internal IResponseStore Store => store;

    /// <remarks>It is not an async method, whose caller would not see the rendering.</remarks>
    public ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (_current.Value is not { IsRequest: true, Key: null } rendering)
        {
            _current.Value = rendering = new();
        }

        rendering.Key = key;
        return FindAsync(key, rendering, cancellationToken);
    }

    public ValueTask SetAsync(
        string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(value);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(validFor, TimeSpan.Zero);
        tags ??= [];
        if (tags.Contains(null))
        {
            throw new ArgumentException("A tag is null.", nameof(tags));
        }

        if (_current.Value is not { } rendering || (!rendering.IsComplete && rendering.Key != key))
        {
            return store.SetAsync(key, value, tags, validFor, since: null, cancellationToken);
        }

        _current.Value = rendering.IsRequest ? rendering : null;
        HybridMiss? since = rendering.Since;
        return since is not null ? new(rendering.HoldAsync(StoreAsync, ReturnMax).AsTask()) : default;

        async ValueTask<bool> StoreAsync()
        {
            await store.SetAsync(key, value, tags, validFor, since, cancellationToken).ConfigureAwait(false);
            return true;
        }
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        return store.EvictByTagAsync(tag, cancellationToken);
    }

    private async ValueTask<byte[]?> FindAsync(string key, Rendering rendering, CancellationToken cancellationToken)
    {
        if (rendering.Context is { EnableOutputCaching: true, AllowCacheLookup: true })
        {
            rendering.Hold = _shared.Begin(rendering.Page);
        }

        HybridLookup lookup =
            await rendering.HoldAsync(() => store.FindAsync(key, cancellationToken), ReturnMax).ConfigureAwait(false);
        if (lookup.Item is null)
        {
            rendering.Hold?.End();
        }

        rendering.Since = lookup.Miss;

        // A caller that has a hit renders nothing, so its next write does not follow this lookup.
        rendering.Key = lookup.Item is null || rendering.IsRequest ? key : null;
        return lookup.Item?.Bytes.ToArray();
    }

    /// <summary>The middleware gives a response that it may store to all requests that have waited for it, and some of
    /// those may have begun after an eviction. Otherwise they render their own.</summary>
    private async ValueTask CheckAsync(OutputCacheContext context, CancellationToken cancellationToken)
    {
        Rendering? rendering = _current.Value;
        rendering?.IsComplete = true;
        if (rendering is null || !context.AllowCacheStorage)
        {
            return;
        }

        bool isShared = context.AllowLocking && context.Tags.Count > 0 && rendering.Since is not null;
        if (isShared)
        {
            rendering.HoldUntilCompleted(_shared);
        }

        // A request that has made no lookup asks in any case, so that the next one begins from a newer state.
        if (rendering.Key is null || isShared)
        {
            HybridMiss? now = await rendering
                .HoldAsync(() => store.CheckAsync([.. context.Tags], cancellationToken), PoliciesMax)
                .ConfigureAwait(false);
            bool isCurrent = now?.History == rendering.Since?.History && now?.ChangedAt <= rendering.Since?.Position;
            rendering.Since = isCurrent ? rendering.Since : null;
        }

        context.AllowCacheStorage = rendering.Since is not null;
    }

    /// <summary>Marks the beginning and the end of each request's rendering. It enables no caching itself.</summary>
    internal sealed class Policy(IServiceProvider services, string name) : IOutputCachePolicy
    {
        /// <summary>Found on first use, because the cache depends on the options that hold this policy.</summary>
        private SharedOutputCache Cache =>
            field ??= (SharedOutputCache)services.GetRequiredKeyedService<IOutputCacheStore>(name);

        /// <remarks>It is not an async method, whose caller would not see the rendering.</remarks>
        public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation)
        {
            string page = SharedWork.PageOf(context.HttpContext.Request);
            Cache._current.Value = new() { Context = context, Page = page, Since = Cache.Store.Reached };
            return new(Cache._shared.WaitAsync(page, cancellation));
        }

        public ValueTask ServeFromCacheAsync(OutputCacheContext context, CancellationToken cancellation)
        {
            Cache._current.Value?.Hold?.End();
            return default;
        }

        public ValueTask ServeResponseAsync(OutputCacheContext context, CancellationToken cancellation) =>
            Cache.CheckAsync(context, CancellationToken.None);
    }

    private sealed class Rendering
    {
        /// <summary>Null for a lookup that the application has made itself.</summary>
        internal OutputCacheContext? Context { get; init; }

        internal string Page { get; init; } = "";

        internal bool IsRequest => Context is not null;

        /// <summary>Holds back later requests while they could share its lookup, or its checked response.</summary>
        internal SharedWork.Hold? Hold { get; set; }

        /// <summary>The endpoint has returned, so the next write is the middleware's.</summary>
        internal bool IsComplete { get; set; }

        /// <summary>The key of its lookup. A request has none if it shares another's lookup or makes none.</summary>
        internal string? Key { get; set; }

        /// <summary>A state from before it began. If it is null, the response must not be stored.</summary>
        internal HybridMiss? Since { get; set; }

        internal void HoldUntilCompleted(SharedWork work)
        {
            if (Context is { EnableOutputCaching: true })
            {
                SharedWork.Hold hold = Hold = work.Begin(Page);
                Context.HttpContext.Response.OnCompleted(() =>
                {
                    hold.End();
                    return Task.CompletedTask;
                });
            }
        }

        internal ValueTask<T> HoldAsync<T>(Func<ValueTask<T>> call, TimeSpan afterwards) =>
            Hold is { Ended.IsCompleted: false } hold ? hold.KeepAsync(call, afterwards) : call();
    }
}
