using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Serving;

/// <summary>Serves the output cache as this replica's own middleware uses it.</summary>
internal sealed class ServedOutputCache(Group group, IResponseStore store) : IServedService
{
    public Group Group => group;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        if (call.Cache is not { } request)
        {
            return null;
        }

        string key = Bytes.ToText(request.Key);
        string[] tags = [.. request.Tags.Select(Bytes.ToText)];
        switch (request.Operation)
        {
            case Operation.Get when request.Since is not null:
                HybridMiss? now = await store.CheckAsync(tags, default).ConfigureAwait(false);
                return ServedHybridCache.ReplyOf(new(now is not null, null, now));
            case Operation.Get:
                return ServedHybridCache.ReplyOf(await store.FindAsync(key, default).ConfigureAwait(false));
            case Operation.Set:
                TimeSpan life = ServedCache.SpanOf(request.RelativeMs) ?? default;
                await store.SetAsync(key, request.Value.ToByteArray(), tags, life, request.Since?.ToMiss(), default)
                    .ConfigureAwait(false);
                return ServedCache.Done();
            case Operation.RemoveTag:
                await store.EvictByTagAsync(key, default).ConfigureAwait(false);
                return ServedCache.Done();
            default:
                return null;
        }
    }
}
