using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Hosting.RateLimits;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

public sealed class RateLimitTests
{
    [Fact]
    public async Task The_middleware_counts_each_request_once_and_says_when_to_retry()
    {
        await using Instances farm = await Instances.StartAsync(1);
        using var handler = new SocketsHttpHandler { UseProxy = false };
        using var http = new HttpClient(handler);
        List<int> statuses = [];
        foreach (string key in Enumerable.Repeat("a", 11).Concat(["b", new('k', 4097)]))
        {
            using HttpResponseMessage reply = await http.GetAsync(new Uri(farm.Hosts.UrlOf(1), $"?key={key}"));
            statuses.Add((int)reply.StatusCode);
            Assert.Equal(statuses[^1] == 429, reply.Headers.RetryAfter?.Delta?.TotalMinutes is > 50 and <= 60);
        }

        Assert.Equal([.. Enumerable.Repeat(200, 10), 429, 200, 400], statuses);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Seeded_requests_pass_a_global_limiter_as_beside_the_frameworks_policy(int seed)
    {
        await using Instances farm =
            await Instances.StartAsync(1, add: static engine => engine.Services.AddRateLimiter(AddGlobal));
        await using var framework = new HostCluster(1, static engine => engine.Services.AddRateLimiter(static it =>
        {
            AddGlobal(it);
            it.AddPolicy("ten", static _ => RateLimitPartition.GetNoLimiter(0));
        }))
        {
            Map = static app =>
            {
                app.UseRateLimiter();
                app.MapGet("/", static () => "ok").RequireRateLimiting("ten");
                app.MapGet("/free", static () => "ok");
            },
        };
        await framework.StartAsync(1);
        int[] expected = await RunAsync(framework);
        Assert.Equal(expected, await RunAsync(farm.Hosts));
        Assert.Equal(20, expected.Count(static status => status == 200));

        static void AddGlobal(RateLimiterOptions options) => options.GlobalLimiter =
            PartitionedRateLimiter.Create<HttpContext, int>(static _ => RateLimitPartition.GetFixedWindowLimiter(
                0, static _ => new() { PermitLimit = 20, Window = TimeSpan.FromHours(1) }));

        async Task<int[]> RunAsync(HostCluster hosts)
        {
            List<int> statuses = [];
            foreach (string path in new Random(seed).GetItems(["/", "/free"], 30))
            {
                statuses.Add(await StatusAsync(hosts, $"{path}?key={statuses.Count}"));
            }

            return [.. statuses];
        }
    }

    [SimulatedFact]
    public async Task The_applications_status_code_does_not_hide_a_lost_quorum()
    {
        await using Instances farm = await Instances.StartAsync(
            3,
            TimeSpan.FromSeconds(1),
            add: static engine => engine.Services.AddRateLimiter(static it => it.RejectionStatusCode = 418));
        Assert.Equal(10, await Instances.CountGrantsAsync(10, _ => farm.Limiter(1).AcquireAsync("a")));
        Assert.Equal(418, await StatusAsync(farm.Hosts, "/?key=a"));
        farm.Network.Partition(1);
        Assert.Equal(503, await StatusAsync(farm.Hosts, "/?key=b"));
    }

    [SimulatedFact]
    public async Task A_flood_writes_only_what_it_is_granted()
    {
        await using Instances farm = await Instances.StartAsync(1);
        Group group = farm.Hosts[1].GetRequiredKeyedService<Group>("rate-limits");
        ulong before = group.Frontiers.Appended;
        Assert.Equal(10, await Instances.CountGrantsAsync(10_000, _ => farm.Limiter(1).AcquireAsync("a")));
        ulong after = group.Frontiers.Appended;
        Assert.InRange(after - before, 1ul, 10ul);
        Assert.Equal(0, await Instances.CountGrantsAsync(10_000, _ => farm.Limiter(1).AcquireAsync("a")));
        Assert.Equal(after, group.Frontiers.Appended);
        Assert.True((await farm.Limiter(1, "share").AcquireAsync("a")).IsAcquired);
    }

    [SimulatedFact]
    public async Task Policies_get_their_own_capacity_only_once_every_member_knows_the_format()
    {
        await using Instances farm = await Instances.StartAsync(3);
        farm.Hosts[3].GetRequiredService<PoolSwitch>().Handler!.Dispose();
        int keys = 0;
        while (keys <= PoolSwitch.CommonBucketsMax)
        {
            await AddKeysAsync(4000);
        }

        await AddKeysSlowlyAsync();
        Assert.Equal((keys, false), (TableOf(3).CommonBuckets, TableOf(3).HasOwnPools));

        await farm.Hosts[3].GetRequiredService<PoolSwitch>().StartAsync(default);
        await AddKeysSlowlyAsync();
        Assert.All([1, 2, 3], id => Assert.True(TableOf(id).HasOwnPools));
        Assert.Equal(9, await Instances.CountGrantsAsync(20, _ => farm.Limiter(2).AcquireAsync("0")));

        BucketTable TableOf(int id) => farm.Hosts[id].GetRequiredKeyedService<BucketMachine>("rate-limits").Table;

        async Task AddKeysAsync(int count) => Assert.Equal(
            count, await Instances.CountGrantsAsync(count, _ => farm.Limiter(1).AcquireAsync($"{keys++}")));

        async Task AddKeysSlowlyAsync()
        {
            for (int i = 0; i < 4; i++)
            {
                await AddKeysAsync(1);
                await Ambient.Delay(1000);
            }
        }
    }

    private static async Task<int> StatusAsync(HostCluster hosts, string path)
    {
        using HttpClient http = hosts.CreateClient(1);
        using HttpResponseMessage reply = await http.GetAsync(new Uri(path, UriKind.Relative));
        return (int)reply.StatusCode;
    }
}
