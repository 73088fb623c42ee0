using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.Simulation.Engines;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

public sealed class OutputCacheTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Seeded_calls_on_any_instance_give_the_frameworks_results(int size)
    {
        await using var hosts = new HostCluster(size, static engine => engine.AddOutputCache());
        await hosts.StartAllAsync();
        await using ServiceProvider framework =
            new ServiceCollection().AddOptions().AddOutputCache().BuildServiceProvider();
        Assert.Equal(await RunAsync(_ => framework), await RunAsync(i => hosts[(i % size) + 1]));

        async Task<List<string?>> RunAsync(Func<int, IServiceProvider> servicesOf)
        {
            string[] names = ["a", "b", "", "*", new('x', 4095), new('x', 4096), new('x', 9000)];
            var random = new Random(size);
            List<string?> results = [];
            for (int i = 0; i < 200; i++)
            {
                string key = names[random.Next(names.Length)];
                string tag = names[random.Next(names.Length)];
                if (random.Next(3) == 0)
                {
                    await StoreOf(servicesOf(i)).EvictByTagAsync(tag, default);
                }

                // As the middleware does. The framework forgets an entry's tags only later, so keys keep theirs.
                byte[]? found = await StoreOf(servicesOf(i + 1)).GetAsync(key, default);
                results.Add(found is null ? null : Convert.ToHexString(found));
                if (found is null)
                {
                    string[] tags = [key, names[key.Length % 2], key];
                    await StoreOf(servicesOf(i + 1)).SetAsync(key, [.. new byte[i % 2], (byte)i], tags, Hour, default);
                }
            }

            return results;
        }
    }

    [SimulatedFact]
    public async Task Instances_share_responses_until_an_eviction_and_serve_without_a_quorum()
    {
        int renders = 0;
        await using var hosts = new HostCluster(3, static engine => engine.AddOutputCache().Services.AddOutputCache())
        {
            Map = app =>
            {
                app.UseOutputCache();
                app.MapGet("/", () => $"{++renders}").CacheOutput(static policy => policy.Tag("page").Expire(Hour));
            },
        };
        await hosts.StartAllAsync();
        Assert.Equal(["1", "1", "1"], [await GetAsync(1), await GetAsync(2), await GetAsync(3)]);
        await StoreOf(hosts[2]).EvictByTagAsync("page", default);
        Assert.Equal(["2", "2"], [await GetAsync(3), await GetAsync(1)]);

        await hosts.StopAsync(2);
        await hosts.StopAsync(3);
        Assert.Equal(["3", "4"], [await GetAsync(1), await GetAsync(1)]);
        await Assert.ThrowsAsync<TimeoutException>(() => StoreOf(hosts[1]).EvictByTagAsync("page", default).AsTask());

        async Task<string> GetAsync(int id)
        {
            using HttpClient http = hosts.CreateClient(id);
            return await http.GetStringAsync(new Uri("/", UriKind.Relative));
        }
    }

    [SimulatedFact]
    public async Task A_response_that_waits_for_the_quorum_does_not_undo_a_later_eviction()
    {
        await using Instances farm = await Instances.StartAsync(3, add: static engine => engine.AddOutputCache());
        Assert.Null(await StoreOf(farm.Hosts[3]).GetAsync("page", default));
        farm.Network.Partition(3);
        Task storing = StoreOf(farm.Hosts[3]).SetAsync("page", [1], ["tag"], Hour, default).AsTask();
        await StoreOf(farm.Hosts[1]).EvictByTagAsync("tag", default);
        farm.Network.Heal();
        await storing;
        Assert.Null(await StoreOf(farm.Hosts[1]).GetAsync("page", default));
    }

    [SimulatedFact]
    public async Task A_request_after_an_eviction_gets_no_old_response_from_a_lookup_that_it_shares()
    {
        string page = "old";
        await using var hosts = new HostCluster(3, static engine => engine.AddOutputCache())
        {
            Map = app =>
            {
                app.UseOutputCache();
                app.MapGet("/", () => page).CacheOutput(static policy => policy.Tag("page").Expire(Hour));
            },
        };
        await hosts.StartAllAsync();
        int leader = (int)hosts[1].GetRequiredKeyedService<Group>("output-cache").Status.Leader, far = (leader % 3) + 1;
        var machine = VirtualEnvironment.Current.Network.MachineAt((IPEndPoint)hosts.PeerOf(far).EndPoint);
        machine.Delay = TimeSpan.FromMilliseconds(35);
        using HttpClient http = hosts.CreateClient(far);
        var uri = new Uri("/", UriKind.Relative);
        Assert.Equal("old", await http.GetStringAsync(uri));
        await Ambient.Delay(300);

        Task earlier = http.GetStringAsync(uri);
        await Ambient.Delay(36);
        page = "new";
        await StoreOf(hosts[leader]).EvictByTagAsync("page", default);
        Assert.Equal("new", await http.GetStringAsync(uri));
        await earlier;

        machine.IsOff = true;
        await StoreOf(hosts[leader]).EvictByTagAsync("page", default).AsTask().Within(TimeSpan.FromSeconds(1.5));
    }

    /// <summary>The store answers late, as a replica does whose reply is on its way to a client.</summary>
    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_request_after_an_eviction_shares_no_earlier_lookup_or_rendering(bool isStored)
    {
        (string page, int renders) = ("old", 0);
        var late = new LateStore();
        await using var hosts = new HostCluster(1, engine => late.Replace(engine.AddOutputCache().Services))
        {
            Map = app =>
            {
                app.UseOutputCache();
                app.MapGet("/page", () => $"{page} {++renders}").CacheOutput(static it => it.Tag("page").Expire(Hour));
            },
        };
        await hosts.StartAllAsync();
        using HttpClient http = hosts.CreateClient(1);
        await (isStored ? GetAsync("/page") : Task.CompletedTask);
        await Ambient.Delay(100);
        late.Delays = isStored ? nameof(late.FindAsync) : nameof(late.SetAsync);
        Task earlier = GetAsync("/page");
        await Ambient.Delay(100);

        page = "new";
        await StoreOf(hosts[1]).EvictByTagAsync("page", default);
        Assert.Equal(["new 2", "new 2"], await Task.WhenAll(GetAsync("/PAGE"), GetAsync("/page")));
        await earlier;
        Assert.Equal("new 2", await GetAsync("/page").Within(TimeSpan.FromMilliseconds(50)));

        Task<string> GetAsync(string path) => http.GetStringAsync(new Uri(path, UriKind.Relative));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_caches_are_emptied_once_when_a_replica_returns_from_a_release_without_them(bool hasOwnId)
    {
        bool hasCaches = true;
        await using var hosts = new HostCluster(3, engine =>
            _ = hasCaches ? engine.AddDistributedCache().AddOutputCache() : engine.AddDistributedCache());
        Configure();
        await hosts.StartAllAsync();
        await StoreOf(hosts[1]).SetAsync("page", [1], null, Hour, default);
        await RestartAsync(withCaches: false);
        await RestartAsync(withCaches: true);
        await Ambient.Delay(5000);
        Assert.Null(await StoreOf(hosts[1]).GetAsync("page", default));

        await StoreOf(hosts[1]).SetAsync("page", [2], null, Hour, default);
        await RestartAsync(withCaches: true);
        Assert.Equal([2], await StoreOf(hosts[3]).GetAsync("page", default));

        async Task RestartAsync(bool withCaches)
        {
            await hosts.StopAsync(3);
            hasCaches = withCaches;
            Configure();
            await hosts.StartAllAsync();
        }

        void Configure()
        {
            const string Id = "Groups:output-cache:Group";
            _ = hasCaches && hasOwnId ? hosts.Settings.TryAdd(Id, "77") : hosts.Settings.Remove(Id);
        }
    }

    [SimulatedFact]
    public async Task Responses_expire_and_those_beyond_a_limit_are_not_stored()
    {
        await using var hosts = new HostCluster(1, static engine =>
        {
            engine.Services.AddOutputCache(static it => it.SizeLimit = 100_000);
            engine.AddOutputCache();
        });
        await hosts.StartAllAsync();
        IOutputCacheStore store = StoreOf(hosts[1]);
        await store.SetAsync("brief", [], null, TimeSpan.FromSeconds(1), default);
        Assert.Empty((await store.GetAsync("brief", default))!);
        await Ambient.Delay(1100);
        await store.SetAsync("large", new byte[60_000], null, Hour, default);
        await store.SetAsync("tagged", [1], [.. Enumerable.Range(0, 256).Select(static i => $"{i}")], Hour, default);
        foreach (string key in (string[])["brief", "large", "tagged"])
        {
            Assert.Null(await store.GetAsync(key, default));
        }

        Assert.Matches("'output-cache' did not store", (await hosts.CheckAsync(1, "ready")).Description);
    }

    private static IOutputCacheStore StoreOf(IServiceProvider services) =>
        services.GetRequiredService<IOutputCacheStore>();

    private sealed class LateStore : IResponseStore
    {
        private IResponseStore _store = null!;

        public HybridMiss? Reached => _store.Reached;

        /// <summary>The name of the method whose next call returns late.</summary>
        internal string? Delays { get; set; }

        public async ValueTask<HybridLookup> FindAsync(string key, CancellationToken token)
        {
            HybridLookup lookup = await _store.FindAsync(key, token);
            await PauseAsync(nameof(FindAsync));
            return lookup;
        }

        public ValueTask<HybridMiss?> CheckAsync(string[] tags, CancellationToken token) =>
            _store.CheckAsync(tags, token);

        public async ValueTask SetAsync(
            string key, byte[] value, string[] tags, TimeSpan validFor, HybridMiss? since, CancellationToken token)
        {
            await _store.SetAsync(key, value, tags, validFor, since, token);
            await PauseAsync(nameof(SetAsync));
        }

        public ValueTask EvictByTagAsync(string tag, CancellationToken token) => _store.EvictByTagAsync(tag, token);

        internal void Replace(IServiceCollection services)
        {
            ServiceDescriptor real =
                services.Last(static it => it.IsKeyedService && it.ServiceType == typeof(IOutputCacheStore));
            _ = services.Remove(real);
            services.AddKeyedSingleton<IOutputCacheStore>(real.ServiceKey, (all, key) =>
            {
                _store = ((SharedOutputCache)real.KeyedImplementationFactory!(all, key)).Store;
                return new SharedOutputCache(this);
            });
        }

        private async Task PauseAsync(string method)
        {
            if (Delays == method)
            {
                Delays = null;
                await Ambient.Delay(3000);
            }
        }
    }
}
