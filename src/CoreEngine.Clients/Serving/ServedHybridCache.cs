using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using Microsoft.Extensions.Caching.Hybrid;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Serving;

/// <summary>Serves a hybrid cache. A miss says where the log was, and the factory's result brings that back.</summary>
internal sealed class ServedHybridCache(HybridStore store) : IServedService
{
    public Group Group => store.Group;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        if (call.Cache is not { } request)
        {
            return null;
        }

        string key = ReplicatedCache.Checked(Bytes.ToText(request.Key));
        if (request.Operation == Operation.Get)
        {
            // A hit has a position too, because the client may fail to read it.
            HybridLookup lookup = await FindAsync(key).ConfigureAwait(false);
            return ReplyOf(!lookup.IsFresh ? lookup
                : request.Since is null ? lookup with { Miss = store.MissOf(key) }
                : new(true, null, store.MissOf(key, [.. request.Tags.Select(Bytes.ToText)])));
        }

        Task? change = request.Operation switch
        {
            Operation.Set => SetAsync(key, request),
            Operation.Remove => store.ChangeAsync(new(CacheOperation.Remove, key), default, default),
            Operation.RemoveTag => store.ChangeAsync(new(CacheOperation.RemoveTag, key), default, default),
            _ => null,
        };
        await (change ?? Task.CompletedTask).ConfigureAwait(false);
        return change is null ? null : ServedCache.Done();
    }

    internal static Reply ReplyOf(in HybridLookup lookup)
    {
        Reply reply = ServedCache.Found(lookup.Item is null, lookup.Item?.Bytes ?? default);
        (reply.Cache.IsNull, reply.Cache.Miss) = (lookup.Item?.IsNull == true, lookup.Miss?.ToMessage());
        return reply;
    }

    /// <summary>The replica's own local entries are not for other instances.</summary>
    private ValueTask<HybridLookup> FindAsync(string key) =>
        store.LookUpAsync(key, HybridCacheEntryFlags.DisableLocalCacheRead, default);

    private async Task SetAsync(string key, CacheRequest request)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(request.RelativeMs);
        ReadOnlyMemory<byte> value = request.Value.Memory;
        CacheCommand set =
            HybridStore.CommandOf(key, value.Length, ServedCache.SpanOf(request.RelativeMs)!.Value, store.Options);
        if (!HybridValue.TryRead(value.Span, out HybridValue header, out _)
            || header.Since != HybridValue.Unconditional)
        {
            throw new ArgumentException("The value has no valid header.", nameof(request));
        }

        if (request.Since is { } since)
        {
            // A restore uses positions again, and a replica knows its history once a quorum has answered.
            if (!(await FindAsync(key).ConfigureAwait(false)).IsFresh || since.History != Group.History)
            {
                return;
            }

            value = HybridValue.WithSince(value.Span, since.Position);
        }

        await store.ChangeAsync(set, value, default).ConfigureAwait(false);
    }
}
