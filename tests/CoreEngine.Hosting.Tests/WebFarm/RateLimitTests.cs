using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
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
    public async Task An_instance_answers_the_call_by_which_the_earlier_release_asks_for_pools()
    {
        await using Instances farm = await Instances.StartAsync(3);
        CallResult result = await farm.Hosts[1].GetRequiredService<Engine>().Calls
            .CallAsync(2, "coreengine.rate-limits.2", default, TimeSpan.FromSeconds(5));
        Assert.Equal(CallStatus.Replied, result.Status);
    }

    private static async Task<int> StatusAsync(HostCluster hosts, string path)
    {
        using HttpClient http = hosts.CreateClient(1);
        using HttpResponseMessage reply = await http.GetAsync(new Uri(path, UriKind.Relative));
        return (int)reply.StatusCode;
    }
}
