using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.Extensions.Caching.Distributed;

namespace CoreEngine.Hosting.Sessions;

/// <summary>Moves one session's bytes between the cache and a request's copy of them.</summary>
/// <remarks>The framework's session works on the copy. So it keeps its format, and sees no failure to hide.</remarks>
internal sealed class SessionEntry(IDistributedCache cache, string key, TimeSpan timeout, bool isNew)
{
    private readonly LocalCopy _copy = new();

    /// <summary>What the cache is known to hold.</summary>
    private byte[]? _stored;

    internal IDistributedCache Copy => _copy;

    /// <summary>Null if the cache has the copy's bytes. Each change gives another array.</summary>
    internal byte[]? Unsaved => _copy.Value == _stored ? null : _copy.Value;

    internal void Load() => _copy.Value = _stored = isNew ? null : cache.Get(key);

    internal async Task LoadAsync(CancellationToken token)
    {
        if (!isNew)
        {
            using CancellationTokenSource limit = Limit(token);
            _copy.Value = _stored = await cache.GetAsync(key, limit.Token).ConfigureAwait(false);
        }
    }

    internal void Save()
    {
        if (Unsaved is { } value)
        {
            cache.Set(key, value, _copy.Options!);
            _stored = value;
        }
    }

    internal async Task SaveAsync(CancellationToken token)
    {
        if (Unsaved is { } value)
        {
            using CancellationTokenSource limit = Limit(token);
            await cache.SetAsync(key, value, _copy.Options!, limit.Token).ConfigureAwait(false);
            _stored = value;
        }
    }

    private CancellationTokenSource Limit(CancellationToken token)
    {
        var limit = CancellationTokenSource.CreateLinkedTokenSource(token);
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            Ambient.CancelAfter(limit, timeout);
        }

        return limit;
    }

    private sealed class LocalCopy : IDistributedCache
    {
        internal byte[]? Value { get; set; }

        internal DistributedCacheEntryOptions? Options { get; private set; }

        public byte[]? Get(string key) => Value;

        public Task<byte[]?> GetAsync(string key, CancellationToken token) => Task.FromResult(Value);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
            (Value, Options) = (value, options);

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
        {
            Set(key, value, options);
            return Task.CompletedTask;
        }

        public void Refresh(string key)
        {
            // Loading the entry has renewed it.
        }

        public Task RefreshAsync(string key, CancellationToken token) => Task.CompletedTask;

        public void Remove(string key) => throw new NotSupportedException("A session never removes its entry.");

        public Task RemoveAsync(string key, CancellationToken token) =>
            throw new NotSupportedException("A session never removes its entry.");
    }
}
