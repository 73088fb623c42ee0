using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Threading.Tasks;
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
}
