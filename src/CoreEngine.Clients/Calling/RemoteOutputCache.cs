using System;
using System.Buffers;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Microsoft.AspNetCore.OutputCaching;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>The output cache on a client. Only an eviction fails without a replica.</summary>
internal sealed class RemoteOutputCache(CacheCaller cache, ServiceMonitor monitor) : IOutputCacheStore
{
    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        CacheRequest request = CacheCaller.RequestOf(Operation.Get, key);
        CacheReply? reply = await cache.TryCallAsync(request, monitor, cancellationToken).ConfigureAwait(false);
        monitor.Count(reply is null ? "bypass" : reply.IsFound ? "hit" : "miss");
        return reply is { IsFound: true } ? reply.Value.ToByteArray() : null;
    }

    public ValueTask SetAsync(
        string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(value);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(validFor, TimeSpan.Zero);
        CacheRequest request = CacheCaller.RequestOf(Operation.Set, key);
        request.Tags.AddRange((tags ?? []).Select(
            tag => Bytes.OfText(tag ?? throw new ArgumentException("A tag is null.", nameof(tags)))));
        request.RelativeMs = (long)Math.Ceiling(validFor.TotalMilliseconds);
        if (!CacheCaller.Fits(value.Length, cache.Options, monitor))
        {
            return default;
        }

        request.Value = Bytes.Share(value.AsSpan().ToArray());
        return new(cache.FillAsync(request, monitor));
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        return new(cache.CallAsync(CacheCaller.RequestOf(Operation.RemoveTag, tag), cancellationToken));
    }
}
