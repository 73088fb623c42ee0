using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>Decides when commands may give each policy a capacity of its own. Thread-safe.</summary>
/// <remarks>A replica of 0.5.0 would ignore them and diverge, so every member must first answer a call that it does
/// not have. A table that stays small keeps the older format.</remarks>
internal sealed class PoolSwitch(Engine engine, IGroup<BucketMachine> buckets) : IHostedService
{
    internal const string Call = "coreengine.rate-limits.2";
    internal const int CommonBucketsMax = 16_384;

    private const int AskEveryMs = 1000;

    private long _asksAtMs;
    private volatile bool _isOn;

    /// <summary>The registration of <see cref="Call"/>, once the host has started.</summary>
    internal IDisposable? Handler { get; private set; }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        Handler = engine.Calls.Register(Call, static (_, _, _) => default);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts to ask the members if it is time to, and does not wait for them.</summary>
    internal bool IsOn()
    {
        BucketTable table = buckets.Machine.Table;
        if (_isOn || table.HasOwnPools)
        {
            return _isOn = true;
        }

        long due = Volatile.Read(ref _asksAtMs);
        long now = Ambient.TickCount;
        if (table.CommonBuckets >= CommonBucketsMax && now >= due
            && Interlocked.CompareExchange(ref _asksAtMs, now + AskEveryMs, due) == due)
        {
            _ = AskAsync();
        }

        return false;
    }

    private async Task AskAsync()
    {
        CallResult[] replies = await Task.WhenAll(buckets.Group.Members.Members.Select(
            it => engine.Calls.CallAsync(it.Replica, Call, default, TimeSpan.FromSeconds(5)))).ConfigureAwait(false);
        if (replies is not [] && Array.TrueForAll(replies, static it => it.Status == CallStatus.Replied))
        {
            _isOn = true;
        }
    }
}
