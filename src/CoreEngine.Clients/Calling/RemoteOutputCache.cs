using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Farm;
using CoreEngine.Model;
using Google.Protobuf;
using Microsoft.AspNetCore.OutputCaching;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>The output cache on a client. Only an eviction fails without a replica.</summary>
internal sealed class RemoteOutputCache(CacheCaller cache, ServiceMonitor monitor) : IOutputCacheStore
{
    private const int MissesMax = 16_384;

    /// <summary>By a key's hash, the earliest miss that no response has followed. The response takes it along, so it
    /// cannot undo an eviction on its way.</summary>
    private readonly ConcurrentDictionary<uint, Miss> _misses = new();
    private int _missCount;

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        CacheRequest request = CacheCaller.RequestOf(Operation.Get, key);
        CacheReply? reply = await cache.TryCallAsync(request, monitor, cancellationToken).ConfigureAwait(false);
        if (reply is null)
        {
            // The replica counts the lookups that reach it.
            monitor.Count("bypass");
        }
        else if (reply.Miss is { } miss)
        {
            Remember(request.Key, miss);
        }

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
        request.Since = _misses.TryRemove(Crc32C.Compute(request.Key.Span), out Miss? miss) ? miss : null;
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

    /// <summary>Responses that cannot be cached leave their misses behind.</summary>
    private void Remember(ByteString key, Miss miss)
    {
        if (_misses.TryAdd(Crc32C.Compute(key.Span), miss) && Interlocked.Increment(ref _missCount) % MissesMax == 0)
        {
            _misses.Clear();
        }
    }
}
