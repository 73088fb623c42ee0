using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Hosting;
using CoreEngine.Load.Peers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Load.Features;

/// <summary>Compares the cache on three hosts in this process with Microsoft's Redis cache on one server.</summary>
/// <remarks>Redis's callers share one connection, which pipelines best. The expiration is absolute, because a sliding
/// one would cost Redis a second command and a disk write for each read.</remarks>
internal static class CacheRows
{
    private const int Replicas = 3;

    /// <summary>On two busy cores, the JIT needs about 20 seconds to optimize both sides.</summary>
    internal const int WarmUpRounds = 14;
    private const double RoundSeconds = 0.5;
    private const double ReadTarget = 5;
    private const double WriteTarget = 1;

    private static readonly string[] Keys = [.. Enumerable.Range(0, 10_000).Select(static i => $"product:{i:D8}")];
    private static readonly byte[] Value = [.. Enumerable.Range(0, 256).Select(static i => (byte)i)];
    private static readonly DistributedCacheEntryOptions Expiration =
        new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) };

    internal static async Task RunAsync(FeatureRun run)
    {
        IPEndPoint[] addresses = FreePorts.Addresses(Replicas);
        using var server = new RedisServers(run.PathOf("redis"), replicas: 0, run.Stop);
        await server.StartAsync();
        using var redis = new RedisCache(new RedisCacheOptions { Configuration = $"{server.Primary}" });
        IHost[] hosts = [.. Enumerable.Range(1, Replicas).Select(id => HostOf(run, id, addresses, AddCache))];
        try
        {
            await Task.WhenAll(hosts.Select(host => host.StartAsync(run.Stop)));
            await CompareAsync(
                run, [.. hosts.Select(host => host.Services.GetRequiredService<IDistributedCache>())], redis);
        }
        finally
        {
            await Task.WhenAll(hosts.Select(static host => ((IAsyncDisposable)host).DisposeAsync().AsTask()));
        }
    }

    private static async Task CompareAsync(FeatureRun run, IDistributedCache[] replicas, IDistributedCache redis)
    {
        var runner = new Runner<Throughput>(int.Max(1, (int)(run.Seconds / RoundSeconds)))
        {
            WarmUpRounds = WarmUpRounds,
        };
        var sides = new Dictionary<string, IDistributedCache[]> { ["CoreEngine"] = replicas, ["Redis"] = [redis] };
        foreach ((string name, IDistributedCache[] caches) in sides)
        {
            await FillAsync(caches[0], (int)run.Size, run.Stop);
            runner.Add($"{name} reads", () => MeasureAsync(caches, (int)run.Size, isWrite: false));
            runner.Add($"{name} writes", () => MeasureAsync(caches, (int)run.Size, isWrite: true));
        }

        await runner.RunAsync(run.Stop);
        foreach (string name in runner.Names)
        {
            run.Print($"  {name,-18} {runner.Of(name, static one => one.Rate).Median,12:N0}/s  "
                + $"{runner.Of(name, static one => one.CpuUs).Median,6:N1} us of CPU and "
                + $"{runner.Of(name, static one => one.Bytes).Median,6:N0} B per call in this process");
        }

        foreach ((string calls, double target) in new[] { ("reads", ReadTarget), ("writes", WriteTarget) })
        {
            var ratio = runner.Ratio($"CoreEngine {calls}", $"Redis {calls}", static one => one.Rate);
            run.Print($"  {calls}: {ratio.WithQuartiles} times Redis; target {target}: "
                + Verdict.Of(ratio.Median >= target));
        }
    }

    internal static async Task FillAsync(IDistributedCache cache, int callers, CancellationToken stop)
    {
        foreach (string[] keys in Keys.Chunk(callers))
        {
            await Task.WhenAll(keys.Select(key => cache.SetAsync(key, Value, Expiration, stop)));
        }
    }

    internal static Task<Throughput> MeasureAsync(IDistributedCache[] caches, int callers, bool isWrite)
    {
        int started = 0;
        return Throughput.OfAsync(() => OverheadRows.RoundAsync(
            callers, RoundSeconds, stop => CallAsync(caches[started++ % caches.Length], isWrite, stop)));
    }

    private static async Task<long> CallAsync(IDistributedCache cache, bool isWrite, CancellationToken stop)
    {
        long count = 0;
        for (; !stop.IsCancellationRequested; count++)
        {
            string key = Keys[Random.Shared.Next(Keys.Length)];
            if (isWrite)
            {
                await cache.SetAsync(key, Value, Expiration, CancellationToken.None);
            }
            else if (await cache.GetAsync(key, CancellationToken.None) is not { } found || !found.SequenceEqual(Value))
            {
                throw new IOException($"{cache.GetType().Name} lost the value of {key}");
            }
        }

        return count;
    }

    private static void AddCache(CoreEngineBuilder engine) =>
        engine.AddDistributedCache(options: new CacheOptions { Timeout = TimeSpan.FromSeconds(30) });

    private static IHost HostOf(FeatureRun run, int replica, IPEndPoint[] addresses, Action<CoreEngineBuilder> add)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = run.Home });
        add(AddEngine(builder, replica, addresses));
        return builder.Build();
    }

    internal static CoreEngineBuilder AddEngine(IHostApplicationBuilder builder, int replica, IPEndPoint[] addresses)
    {
        IConfigurationSection section = builder.Configuration.GetSection("CoreEngine");
        section["Cluster"] = "cache-benchmark";
        section["FormatIfEmpty"] = "true";
        section["Replica"] = section["Directory"] = $"{replica}";
        for (int peer = 1; peer <= Replicas; peer++)
        {
            section[$"Peers:{peer}"] = $"{addresses[peer - 1]}";
        }

        return builder.Services.AddCoreEngine(builder.Configuration);
    }
}
