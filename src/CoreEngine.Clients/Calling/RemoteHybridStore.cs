using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>A hybrid cache on a client. It keeps no entries, because nothing would tell it of their changes.</summary>
internal sealed class RemoteHybridStore(CacheCaller cache, ServiceMonitor monitor) : IHybridStore
{
    private long _tickets;

    public bool ReadsLocally => false;

    public long NextTicket() => Interlocked.Increment(ref _tickets);

    public HybridItem? Find(string key, Flags flags) => null;

    public async ValueTask<HybridLookup> LookUpAsync(string key, Flags flags, CancellationToken token)
    {
        CacheReply? reply =
            await cache.TryCallAsync(CacheCaller.RequestOf(Operation.Get, key), monitor, token).ConfigureAwait(false);
        bool isHit = reply is { IsFound: true } && HybridStore.MayReadShared(flags);
        HybridItem? item = isHit ? new(reply!.Value.Memory, reply.IsNull) : null;
        return reply?.Miss is { } miss ? new(true, item, miss.ToMiss()) : default;
    }

    public ValueOrigin OriginOf(string key, string[] tags, in HybridLookup lookup) =>
        new(Watch: null, tags, NextTicket(), lookup.Miss);

    public bool IsCurrent(in ValueOrigin origin, in HybridLookup lookup) =>
        origin.Miss is { } then && then.History == lookup.Miss!.History && lookup.Miss.ChangedAt <= then.Position;

    /// <remarks>A lookup reports the last removal of any tag. This asks for the value's own, off the path of a hit.
    /// </remarks>
    public async ValueTask<bool> ConfirmAsync(string key, ValueOrigin origin, CancellationToken token)
    {
        CacheRequest request = CacheCaller.RequestOf(Operation.Get, key);
        request.Tags.AddRange(origin.Tags.Select(Bytes.OfText));
        request.Since = new();
        CacheReply? reply = await cache.TryCallAsync(request, monitor, token).ConfigureAwait(false);
        return reply?.Miss is { } miss && IsCurrent(origin, new(true, null, miss.ToMiss()));
    }

    public Task SetAsync(HybridWrite write, CancellationToken token) =>
        write.Flags.HasFlag(Flags.DisableDistributedCacheWrite) ? Task.CompletedTask
        : cache.CallAsync(RequestOf(write), token);

    public Task FillAsync(HybridWrite write)
    {
        if (write.Flags.HasFlag(Flags.DisableDistributedCacheWrite)
            || !CacheCaller.Fits(write.Bytes.Length, cache.Options, monitor))
        {
            return Task.CompletedTask;
        }

        CacheRequest request = RequestOf(write);
        request.Since = write.Origin.Miss!.ToMessage();
        return cache.FillAsync(request, monitor);
    }

    public Task ChangeAsync(CacheCommand command, ReadOnlyMemory<byte> value, CancellationToken token)
    {
        Operation removal = command.Operation == CacheOperation.Remove ? Operation.Remove : Operation.RemoveTag;
        return cache.CallAsync(CacheCaller.RequestOf(removal, command.Key), token);
    }

    private CacheRequest RequestOf(HybridWrite write)
    {
        CacheRequest request = CacheCaller.RequestOf(Operation.Set, write.Key);
        request.RelativeMs = HybridStore.CommandOf(write.Key, write.Bytes.Length, write.Expiration, cache.Options)
            .Relative;
        request.Value = Bytes.Share(write.Bytes);
        return request;
    }
}
