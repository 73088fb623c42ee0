using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using Microsoft.Extensions.Caching.Distributed;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Serving;

/// <summary>Serves a distributed cache with this replica's clock and size limit.</summary>
internal sealed class ServedCache(Group group, CacheClient client, IBufferDistributedCache cache) : IServedService
{
    public Group Group => group;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        if (call.Cache is not { } request)
        {
            return null;
        }

        string key = ReplicatedCache.Checked(Bytes.ToText(request.Key));
        switch (request.Operation)
        {
            case Operation.Get or Operation.Refresh:
                // The state never changes a value's bytes, so the reply can share them.
                byte[]? value = await client.ReadAsync(key, static it => it, default).ConfigureAwait(false);
                return Found(value is null, request.Operation == Operation.Get ? value : default);
            case Operation.Set:
                var expiry = new DistributedCacheEntryOptions
                {
                    AbsoluteExpirationRelativeToNow = SpanOf(request.RelativeMs),
                    SlidingExpiration = SpanOf(request.SlidingMs),
                };
                await cache.SetAsync(key, new(request.Value.Memory), expiry, default).ConfigureAwait(false);
                return Done();
            case Operation.Remove:
                await cache.RemoveAsync(key, default).ConfigureAwait(false);
                return Done();
            default:
                return null;
        }
    }

    internal static Reply Done() => new() { Cache = new() };

    internal static Reply Found(bool isMissing, ReadOnlyMemory<byte> value) =>
        new() { Cache = new() { IsFound = !isMissing, Value = Bytes.Share(value) } };

    /// <summary>Rounding up to milliseconds can pass the largest span.</summary>
    internal static TimeSpan? SpanOf(long milliseconds) => milliseconds == 0 ? null
        : TimeSpan.FromMilliseconds(long.Min(milliseconds, long.MaxValue / TimeSpan.TicksPerMillisecond));
}
