using System;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;
using static CoreEngine.Hosting.Tests.WebFarm.HybridCacheTests;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>Applications that fill their caches before they serve.</summary>
public sealed class WarmUpTests
{
    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public async Task Instances_that_start_far_apart_find_what_each_stored(bool hasLayout, bool isDistributed)
    {
        await using var hosts = new HostCluster(3, engine => engine.AddDistributedCache().AddHybridCache()
            .Services.AddHostedService(all => new WarmUp(all, isDistributed)));
        if (hasLayout)
        {
            hosts.Peers = [];
            hosts.Settings["Address"] = $"127.0.0.{{id}}:{((IPEndPoint)hosts.PeerOf(1).EndPoint).Port}";
            hosts.Settings["Replicas"] = "3";
            hosts.Settings["FormatIfEmpty"] = null;
        }

        await Task.WhenAll(Enumerable.Range(1, 3).Select(async id =>
        {
            await Ambient.Delay(TimeSpan.FromSeconds(8 * (id - 1)));
            await hosts.StartAsync(id);
        }));
        await hosts.StartAllAsync();
        foreach (string key in (string[])["1", "2", "3"])
        {
            Assert.Equal("loaded", isDistributed
                ? await hosts[1].GetRequiredService<IDistributedCache>().GetStringAsync(key)
                : await GetAsync(hosts[1].GetRequiredService<HybridCache>(), key, "missing"));
        }
    }

    [SimulatedFact]
    public async Task The_wait_ends_with_its_cause_if_the_other_instances_never_start()
    {
        await using var hosts = new HostCluster(2, static engine => engine.AddHybridCache()
            .Services.AddHostedService(static all => new WarmUp(all, isDistributed: false)));
        TimeoutException error = await Assert.ThrowsAsync<TimeoutException>(() => hosts.StartAsync(1));
        Assert.Matches("'hybrid-cache' did not answer within 00:05:00.*every replica", error.Message);
    }

    private sealed class WarmUp(IServiceProvider services, bool isDistributed) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            string key = $"{services.GetRequiredService<Engine>().Replica}";
            if (isDistributed)
            {
                IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
                Assert.Null(key == "1" ? await cache.GetAsync(key, cancellationToken) : null);
                await cache.SetStringAsync(key, "loaded", cancellationToken);
                return;
            }

            HybridCache hybrid = services.GetRequiredService<HybridCache>();
            await hybrid.SetAsync(key, "loaded", cancellationToken: cancellationToken);
            await hybrid.RemoveByTagAsync("templates", cancellationToken);
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
