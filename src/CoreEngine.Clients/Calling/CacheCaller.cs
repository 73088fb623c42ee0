using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Operation = CoreEngine.Clients.Wire.CacheRequest.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>Makes the calls of one cache. A write is never sent twice, because it could undo a later one.</summary>
/// <param name="started">Until the host has started, a call waits for a first deployment to form.</param>
internal sealed class CacheCaller(Caller caller, SharedService service, CacheOptions options, CancellationToken started)
{
    private readonly string _service = Call.NameOf(service);

    internal CacheOptions Options => options;

    /// <summary>Only a host can say when it has started.</summary>
    private TimeSpan Timeout => started is { CanBeCanceled: true, IsCancellationRequested: false }
        && !caller.Link.HasBeenServed ? Formation.WaitMax : options.Timeout;

    internal static CacheRequest RequestOf(Operation operation, string key) =>
        new() { Operation = operation, Key = Bytes.OfText(key) };

    internal Task<CacheReply> CallAsync(CacheRequest request, CancellationToken token) =>
        CallAsync(request, renew: null, token);

    /// <param name="renew">See <see cref="CallTerms.Renew"/>.</param>
    /// <exception cref="TimeoutException">No replica has answered.</exception>
    internal async Task<CacheReply> CallAsync(CacheRequest request, Action<Call>? renew, CancellationToken token)
    {
        bool isRead = request.Operation is Operation.Get or Operation.Refresh;
        var call = new Call { Service = _service, Cache = request };
        Answer answer = await caller.CallAsync(call, new(Timeout, isRead) { Renew = renew }, token)
            .ConfigureAwait(false);
        string doubt = answer.MayHaveRun && !isRead ? ", and a write may still take effect" : "";
        return answer.Checked?.Cache
            ?? throw new TimeoutException($"The cache '{service.Name}' did not answer{doubt}: {answer.Cause}.");
    }

    /// <summary>For a call that its caller can do without.</summary>
    /// <returns>Null after a failure, which it logs.</returns>
    internal async Task<CacheReply?> TryCallAsync(CacheRequest request, ServiceMonitor monitor, CancellationToken token)
    {
        var terms = new CallTerms(options.Timeout, request.Operation == Operation.Get) { FailsFast = true };
        Answer answer = await caller.CallAsync(new() { Service = _service, Cache = request }, terms, token)
            .ConfigureAwait(false);
        if (answer.Reply?.Cache is null)
        {
            string cause = answer.Reply?.Failure?.Message ?? answer.Cause;
            monitor.Warn($"runs its factories or endpoints and stores nothing: {cause}");
        }

        return answer.Reply?.Cache;
    }

    /// <summary>A caller that has its value does not wait long for it to be stored.</summary>
    internal async Task FillAsync(CacheRequest request, ServiceMonitor monitor) =>
        await ((Task)TryCallAsync(request, monitor, default)).WaitAsync(HybridStore.FillWait, Ambient.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    internal static bool Fits(long bytes, CacheOptions options, ServiceMonitor monitor)
    {
        try
        {
            ReplicatedCache.CheckSize(bytes, options);
            return true;
        }
        catch (ArgumentException error)
        {
            monitor.Warn($"did not store a result. {error.Message}");
            return false;
        }
    }
}
