using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.Extensions.Caching.Distributed;

namespace CoreEngine.Hosting.Sessions;

/// <summary>Restarts the idle timeout of sessions whose requests do not load them. No request waits for it.</summary>
internal sealed class SessionRenewals(IDistributedCache cache)
{
    private const int PeriodsPerTimeout = 20;
    private const int RememberedMax = 16 * 1024;
    private const int InflightMax = 1024;

    private readonly Lock _lock = new();

    /// <summary>The sessions whose renewal began in this period, and has not failed.</summary>
    private readonly HashSet<string> _renewed = [];
    private long _periodStart = Ambient.Time.GetTimestamp();
    private int _inflight;

    /// <summary>The last request may come a whole period after the last renewal, and must still count.</summary>
    internal static TimeSpan LifetimeOf(TimeSpan idleTimeout) => idleTimeout < TimeSpan.MaxValue / 2
        ? idleTimeout + (idleTimeout / PeriodsPerTimeout)
        : idleTimeout;

    /// <summary>The session's next request makes up for a renewal that fails or finds no capacity.</summary>
    internal void Start(string key, TimeSpan idleTimeout)
    {
        lock (_lock)
        {
            if (_renewed.Count == RememberedMax
                || Ambient.Time.GetElapsedTime(_periodStart) >= idleTimeout / PeriodsPerTimeout)
            {
                _renewed.Clear();
                _periodStart = Ambient.Time.GetTimestamp();
            }

            if (_inflight == InflightMax || !_renewed.Add(key))
            {
                return;
            }

            _inflight++;
        }

        _ = RenewAsync(key);
    }

    private async Task RenewAsync(string key)
    {
        Task renewal = RefreshAsync();
        await renewal.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
        {
            _inflight--;
            if (!renewal.IsCompletedSuccessfully)
            {
                _ = _renewed.Remove(key);
            }
        }

        // The cache can also throw before it returns a task.
        async Task RefreshAsync() => await cache.RefreshAsync(key).ConfigureAwait(false);
    }
}
