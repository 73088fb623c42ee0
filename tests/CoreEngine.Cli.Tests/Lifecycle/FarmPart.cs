using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Tests.WebFarm;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Stores a number as a permit that is used up, a cache entry that stays and one whose tag was removed.
/// </summary>
internal static class FarmPart
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);
    private static readonly HybridCacheEntryOptions Peek =
        new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };

    internal static CoreEngineBuilder Add(CoreEngineBuilder engine)
    {
        engine.Services.AddSignalR();
        return engine.AddHybridCache(defaultEntryOptions: new() { Expiration = Day }).AddSignalRBackplane()
            .AddRateLimit("once", new() { TokenLimit = 1, TokensPerPeriod = 1, ReplenishmentPeriod = Day });
    }

    internal static async Task<bool> WriteAsync(IServiceProvider host, int number, CancellationToken token)
    {
        // Until their groups have formed, both services work without storing anything.
        if (host.GetKeyedServices<Group>(KeyedService.AnyKey).Any(static it => it.Members.Epoch == 0))
        {
            return false;
        }

        HybridCache cache = host.GetRequiredService<HybridCache>();
        await cache.SetAsync($"kept/{number}", true, null, ["kept"], token);
        await cache.SetAsync($"removed/{number}", true, null, [$"{number}"], token);
        await cache.RemoveByTagAsync($"{number}", token);
        return (await LimiterOf(host).AcquireAsync($"{number}", 1, token)).IsAcquired;
    }

    /// <param name="isCached">False if a restore or a forced recovery has emptied the cache since the write.</param>
    internal static async Task<bool> HasAsync(IServiceProvider host, int number, bool isCached, CancellationToken token)
    {
        HybridCache cache = host.GetRequiredService<HybridCache>();
        return (!isCached || await cache.GetOrCreateAsync<bool>($"kept/{number}", _ => default, Peek, null, token))
            && !await cache.GetOrCreateAsync<bool>($"removed/{number}", _ => default, Peek, null, token)
            && LimiterOf(host).GetStatistics($"{number}")!.CurrentAvailablePermits == 0;
    }

    /// <returns>Null if a message from each instance reaches a client of each, once.</returns>
    internal static async Task<string?> FindSilenceAsync(IEnumerable<IServiceProvider> hosts)
    {
        var hubs = hosts.Select(static it => it.GetRequiredService<HubLifetimeManager<ChatHub>>()).ToList();
        foreach (HubLifetimeManager<ChatHub> receiver in hubs)
        {
            var client = new RecordingClient($"{Ambient.NewGuid()}");
            await receiver.OnConnectedAsync(client);
            await Task.WhenAll(hubs.Select(it => it.SendConnectionAsync(client.ConnectionId, "m", [0])));

            // A change of groups is acknowledged after the messages before it.
            await Task.WhenAll(hubs.Select(it => it.AddToGroupAsync(client.ConnectionId, "group")))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await receiver.OnDisconnectedAsync(client);
            if (client.Received.Count != hubs.Count)
            {
                return $"a client got {client.Received.Count} of {hubs.Count} messages";
            }
        }

        return null;
    }

    private static PartitionedRateLimiter<string> LimiterOf(IServiceProvider host) =>
        host.GetRequiredKeyedService<PartitionedRateLimiter<string>>("once");
}
