using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Hosting;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>A host with a hybrid cache and rate limits, each with a snapshot in the middle of its log.</summary>
internal static class TagAndLimitSample
{
    private static readonly string[] Keys =
        ["cleared", "plain", "null", "made", "tagged", "outdated", "renewed", "removed", "expired"];

    /// <summary>The check runs an hour after the writes, so only the second policy has been refilled, twice.</summary>
    private static readonly Dictionary<string, TimeSpan> Periods = new()
    {
        ["daily"] = TimeSpan.FromDays(1),
        ["refilled"] = TimeSpan.FromMinutes(25),
    };

    /// <summary>Ends the process without stopping the host, as in a crash.</summary>
    internal static async Task WriteAsync(string root)
    {
        IHost host = await StartAsync(root);
        HybridCache cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("cleared 0", "before the wildcard");
        await cache.SetAsync("cleared 1", "before the wildcard", tags: ["own 1"]);
        await cache.RemoveByTagAsync("*");
        for (int half = 0; half < 2; half++)
        {
            await FillAsync(cache, half);
            foreach (string policy in Periods.Keys)
            {
                Expect(true, await AcquireAsync(host, policy, $"some {half}", 5 + half));
                Expect(true, await AcquireAsync(host, policy, $"all {half}", 10));
            }

            await (half == 0 ? SnapshotGroupsAsync(host) : Task.CompletedTask);
        }

        Environment.Exit(0);
    }

    internal static async Task CheckAsync(string root)
    {
        for (int restarts = 0; restarts < 3; restarts++)
        {
            Console.WriteLine($"== after {restarts} restarts");
            using IHost host = await StartAsync(root);
            HybridCache cache = host.Services.GetRequiredService<HybridCache>();
            foreach (string key in Keys.SelectMany(static key => new[] { $"{key} 0", $"{key} 1" }))
            {
                string? value = await cache.GetOrCreateAsync(
                    key,
                    static _ => new ValueTask<string?>("absent"),
                    new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite });
                Console.WriteLine($"{key}: {value ?? "null"}");
            }

            await cache.RemoveByTagAsync(restarts == 0 ? "größe" : "own 0");
            await cache.SetAsync("plain 1", $"set after {restarts} restarts");
            foreach (string policy in Periods.Keys)
            {
                await PrintBucketsAsync(host, policy);
            }

            await (restarts == 1 ? SnapshotGroupsAsync(host) : Task.CompletedTask);
            await host.StopAsync();
        }
    }

    private static async Task FillAsync(HybridCache cache, int half)
    {
        await cache.SetAsync($"plain {half}", $"plain value {half}");
        await cache.SetAsync<string?>($"null {half}", null);
        _ = await cache.GetOrCreateAsync(
            $"made {half}", _ => new ValueTask<string>($"made value {half}"), tags: [$"own {half}"]);
        await cache.SetAsync($"tagged {half}", $"tagged value {half}", tags: [$"own {half}", "größe"]);
        await cache.SetAsync($"outdated {half}", "before its tag's removal", tags: [$"own {half}", $"old {half}"]);
        await cache.RemoveByTagAsync($"old {half}");
        await cache.SetAsync($"renewed {half}", "after its tag's removal", tags: [$"old {half}"]);
        await cache.SetAsync($"removed {half}", "before its removal");
        await cache.RemoveAsync($"removed {half}");
        await cache.SetAsync($"expired {half}", "for ten minutes", new() { Expiration = TimeSpan.FromMinutes(10) });
    }

    private static async Task PrintBucketsAsync(IHost host, string policy)
    {
        foreach (string key in (string[])["some 0", "some 1", "all 0", "all 1", "unused"])
        {
            bool isGranted = await AcquireAsync(host, policy, key, 1);
            long left = LimiterOf(host, policy).GetStatistics(key)!.CurrentAvailablePermits;
            Console.WriteLine($"{policy}, {key}: {(isGranted ? "granted" : "rejected")}, {left} left");
        }
    }

    private static async Task<bool> AcquireAsync(IHost host, string policy, string key, int permits)
    {
        using RateLimitLease lease = await LimiterOf(host, policy).AcquireAsync(key, permits);
        return lease.IsAcquired;
    }

    private static async Task<IHost> StartAsync(string root)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["CoreEngine:Cluster"] = "farm",
            ["CoreEngine:Replica"] = "1",
            ["CoreEngine:Directory"] = Path.Combine(root, "replica-1"),
            ["CoreEngine:Peers:1"] = $"127.0.0.1:{FreePorts.Find(1)[0]}",
            ["CoreEngine:FormatIfEmpty"] = "true",
            ["CoreEngine:SegmentBytes"] = "1048576",
            ["CoreEngine:ProposalTimeout"] = "1m",
        });
        var timeout = TimeSpan.FromMinutes(1);
        CoreEngineBuilder engine = builder.Services.AddCoreEngine(builder.Configuration).AddHybridCache(
            options: new() { Timeout = timeout }, defaultEntryOptions: new() { Expiration = TimeSpan.FromDays(1) });
        foreach ((string policy, TimeSpan period) in Periods)
        {
            engine.AddRateLimit(
                policy,
                new() { TokenLimit = 10, TokensPerPeriod = 1, ReplenishmentPeriod = period, Timeout = timeout });
        }

        IHost host = builder.Build();
        await host.StartAsync();
        await Task.WhenAll(GroupsOf(host).Select(ReadyAsync));
        return host;
    }

    private static Task SnapshotGroupsAsync(IHost host) => Task.WhenAll(GroupsOf(host).Select(SnapshotAsync));

    private static Group[] GroupsOf(IHost host) =>
    [
        host.Services.GetRequiredKeyedService<Group>("hybrid-cache"),
        host.Services.GetRequiredKeyedService<Group>("rate-limits"),
    ];

    private static PartitionedRateLimiter<string> LimiterOf(IHost host, string policy) =>
        host.Services.GetRequiredKeyedService<PartitionedRateLimiter<string>>(policy);
}
