using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Caching;

public sealed class SessionEvictionTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [SimulatedFact]
    public async Task Other_entries_do_not_evict_sessions_that_take_less_than_half_of_the_cache()
    {
        await using HostCluster hosts = await StartAsync();
        string session = await AddSessionAsync(hosts);
        await FillAsync(hosts);
        _ = await hosts[3].GetRequiredService<Group>().SnapshotAsync();
        await hosts.StopAsync(3);
        await hosts.StartAllAsync();
        await FillAsync(hosts);
        Assert.NotNull(await CacheOf(hosts, 3).GetAsync(session));
        Assert.Null(await CacheOf(hosts, 3).GetAsync("0"));

        for (int i = 0; i < 20; i++)
        {
            _ = await AddSessionAsync(hosts);
        }

        await FillAsync(hosts);
        Assert.Null(await CacheOf(hosts, 3).GetAsync(session));
        Assert.NotNull(await CacheOf(hosts, 3).GetAsync("15"));
    }

    [SimulatedFact]
    public async Task A_group_with_a_member_of_an_earlier_release_still_evicts_by_age()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(
            3, static it => it.Replica == 3 ? it with { FeatureLevel = FeatureLevels.PackedNames } : it);
        await using HostCluster hosts = await StartAsync(engines);
        string session = await AddSessionAsync(hosts);
        await FillAsync(hosts);
        Assert.Null(await CacheOf(hosts, 3).GetAsync(session));
    }

    private static async Task<HostCluster> StartAsync(InMemoryCluster? engines = null)
    {
        var hosts = new HostCluster(3, engine =>
        {
            engine.AddDistributedCache(options: new() { SizeLimit = 64 * 1024 });
            if (engines is not null)
            {
                engine.Services.AddSingleton(all => engines[all.GetRequiredService<EngineOptions>().Replica]);
            }
        });
        await hosts.StartAllAsync();
        return hosts;
    }

    private static IDistributedCache CacheOf(HostCluster hosts, int id) =>
        hosts[id].GetRequiredService<IDistributedCache>();

    private static async Task<string> AddSessionAsync(HostCluster hosts)
    {
        string key = Ambient.NewGuid().ToString();
        ISession session = hosts[1].GetRequiredService<ISessionStore>().Create(key, Hour, Hour, () => true, true);
        session.Set("user", new byte[4000]);
        await session.CommitAsync();
        await Ambient.Delay(100);
        return key;
    }

    private static async Task FillAsync(HostCluster hosts)
    {
        foreach (int i in Enumerable.Range(0, 20))
        {
            await CacheOf(hosts, 2).SetAsync($"{i}", new byte[4000], new() { SlidingExpiration = Hour });
        }
    }
}
