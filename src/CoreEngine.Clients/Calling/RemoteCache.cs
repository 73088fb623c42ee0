using System;
using System.Buffers;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Caching;
using CoreEngine.IO;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>A distributed cache on a client. Its times travel as durations, so the clocks need not agree.</summary>
internal sealed class RemoteCache(CacheCaller cache) : ICacheAccess
{
    public async Task<T> ReadAsync<T>(string key, Func<byte[]?, T> select, CacheCall call)
    {
        CacheRequest request = CacheCaller.RequestOf(call.SkipsValue ? Operation.Refresh : Operation.Get, key);
        CacheReply reply = await cache.CallAsync(request, call.Token).ConfigureAwait(false);
        return select(reply.IsFound ? reply.Value.ToByteArray() : null);
    }

    public Task WriteAsync(CacheCommand command, ReadOnlySequence<byte> value, CacheCall call)
    {
        CacheRequest request = CacheCaller.RequestOf(
            command.Operation == CacheOperation.Set ? Operation.Set : Operation.Remove, command.Key);
        request.Value = Bytes.Share(value.ToArray());
        request.RelativeMs = LifeOf(command);
        request.SlidingMs = command.Sliding;
        return cache.CallAsync(
            request, command.Absolute == 0 ? null : it => it.Cache.RelativeMs = LifeOf(command), call.Token);
    }

    private static long LifeOf(in CacheCommand command) =>
        command.RelativeTo(Ambient.UtcNow.ToUnixTimeMilliseconds(), logTime: 0).Relative;
}
