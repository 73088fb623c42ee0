using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>The output cache on a client. Only an eviction fails without a replica.</summary>
internal sealed class RemoteOutputCache(CacheCaller cache, ServiceMonitor monitor) : IResponseStore
{
    private volatile HybridMiss? _reached;

    public HybridMiss? Reached => _reached;

    public async ValueTask<HybridLookup> FindAsync(string key, CancellationToken token)
    {
        CacheReply? reply = await GetAsync(CacheCaller.RequestOf(Operation.Get, key), token).ConfigureAwait(false);
        if (reply is null)
        {
            // The replica counts the lookups that reach it.
            monitor.Count("bypass");
        }

        HybridItem? item = reply is { IsFound: true } ? new(reply.Value.Memory, isNull: false) : null;
        return new(item is not null || reply?.Miss is not null, item, reply?.Miss?.ToMiss());
    }

    /// <remarks>A replica of 0.6.0 takes it for a lookup, and reports the last eviction of any tag.</remarks>
    public async ValueTask<HybridMiss?> CheckAsync(string[] tags, CancellationToken token)
    {
        CacheRequest request = CacheCaller.RequestOf(Operation.Get, "");
        request.Tags.AddRange(tags.Select(Bytes.OfText));
        request.Since = new();
        return (await GetAsync(request, token).ConfigureAwait(false))?.Miss?.ToMiss();
    }

    public ValueTask SetAsync(
        string key, byte[] value, string[] tags, TimeSpan validFor, HybridMiss? since, CancellationToken token)
    {
        CacheRequest request = CacheCaller.RequestOf(Operation.Set, key);
        request.Tags.AddRange(tags.Select(Bytes.OfText));
        request.RelativeMs = (long)Math.Ceiling(validFor.TotalMilliseconds);
        request.Since = since?.ToMessage();
        if (!CacheCaller.Fits(value.Length, cache.Options, monitor))
        {
            return default;
        }

        request.Value = Bytes.Share(value.AsSpan().ToArray());
        return new(cache.FillAsync(request, monitor));
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken token) =>
        new(cache.CallAsync(CacheCaller.RequestOf(Operation.RemoveTag, tag), token));

    private async Task<CacheReply?> GetAsync(CacheRequest request, CancellationToken token)
    {
        CacheReply? reply = await cache.TryCallAsync(request, monitor, token).ConfigureAwait(false);
        _reached = reply?.Miss?.ToMiss() ?? _reached;
        return reply;
    }
}
