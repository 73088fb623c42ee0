using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static CoreEngine.Hosting.Tests.WebFarm.HybridCacheTests;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>The three services without a quorum, in a rolling release, and under kills and partitions.</summary>
[Trait("Category", "Slow")]
public sealed class FarmFaultTests
{
    private readonly ConcurrentDictionary<int, int> _grants = new();
    private readonly ConcurrentQueue<RecordingClient> _clients = new();
    private readonly ConcurrentDictionary<int, bool> _removed = new() { [0] = true };
    private int _version;
    private int _calls;
    private int _hits;

    [SimulatedFact]
    public async Task A_cut_off_instance_follows_its_stated_policy_and_recovers()
    {
        await using Instances farm = await Instances.StartAsync(3, TimeSpan.FromSeconds(1));
        int made = 0;
        await UntilAsync(async () => await GetAsync(farm.Cache(3), "key", ++made) < made);
        farm.Network.Partition(3);
        Assert.Equal(-1, await GetAsync(farm.Cache(3), "key", -1));
        Assert.True(GetAsync(farm.Cache(3), "key", -2).AsTask().IsCompletedSuccessfully);
        await Assert.ThrowsAsync<TimeoutException>(() => farm.Cache(3).RemoveByTagAsync("tag").AsTask());
        _ = farm.Cache(3).GetOrCreateAsync<int>("stuck", _ => new(new TaskCompletionSource<int>().Task)).AsTask();
        Assert.Equal(-3, await GetAsync(farm.Cache(3), "stuck", -3));
        Assert.All(
            await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => farm.Limiter(3).AcquireAsync("a").AsTask())),
            static lease => Assert.Same(RateLimits.Permit.NoQuorum, lease));
        Assert.Equal(3, await Instances.CountGrantsAsync(20, _ => farm.Limiter(3, "share").AcquireAsync("a")));
        string? health = (await farm.Hosts.CheckAsync(3, "ready")).Description;
        Assert.All(["'hybrid-cache' runs", "'ten' rejects", "'share' grants"], it => Assert.Matches(it, health));

        farm.Network.Heal();
        await farm.Hosts.StartAllAsync();
        await UntilAsync(async () => await GetAsync(farm.Cache(3), "key", ++made) < made);
        await UntilAsync(async () => (await farm.Limiter(3).AcquireAsync("b")).IsAcquired);
    }

    [SimulatedFact]
    public async Task The_first_instance_of_a_release_that_adds_them_serves()
    {
        bool isNew = false;
        await using var hosts = new HostCluster(3, engine =>
        {
            engine.AddGroup<Tally>("tally");
            if (isNew)
            {
                Instances.AddServices(engine, Instances.Patient);
            }
        });
        await hosts.StartAllAsync();
        isNew = true;
        await DeployAsync(1);
        await UntilAsync(async () => (await hosts.CheckAsync(1, "ready")).Description!.Contains(
            "not yet in the release of replica 2, replica 3", StringComparison.Ordinal));
        HybridCache cache = hosts[1].GetRequiredService<HybridCache>();
        await cache.SetAsync("key", 1);
        await cache.RemoveByTagAsync("tag");
        Assert.Equal(2, await GetAsync(cache, "key", 2));
        var limiter = hosts[1].GetRequiredKeyedService<PartitionedRateLimiter<string>>("ten");
        Assert.Equal(3, await Instances.CountGrantsAsync(20, _ => limiter.AcquireAsync("a")));
        await hosts[1].GetRequiredService<IHubContext<ChatHub>>().Clients.All.SendAsync("m", 1);

        await DeployAsync(2);
        await DeployAsync(3);
        await hosts.StartAllAsync();
        await hosts[3].GetRequiredService<HybridCache>().SetAsync("key", 3);
        Assert.Equal(3, await GetAsync(cache, "key", 4));

        async Task DeployAsync(int id)
        {
            await hosts.StopAsync(id);
            await hosts.StartAsync(id);
        }
    }

    [Fact]
    public async Task Kills_and_partitions_cause_no_stale_hit_no_disorder_and_no_extra_permit()
    {
        await using Instances farm = await Instances.StartAsync(3, TimeSpan.FromSeconds(1));
        for (int id = 1; id <= 3; id++)
        {
            _clients.Enqueue(await farm.ConnectAsync(id));
        }

        for (int victim = 1; victim <= 3; victim++)
        {
            using var stop = new CancellationTokenSource();
            Task load = Task.WhenAll(Enumerable.Range(1, 3).Select(id => LoadAsync(farm, id, stop.Token)).ToArray());
            await ProgressAsync(load);
            farm.Network.Partition((uint)victim);
            await ProgressAsync(load);
            farm.Network.Heal();
            await ProgressAsync(load);
            await farm.Network[(uint)victim].DisposeAsync();
            await ProgressAsync(load);
            await stop.CancelAsync();
            await load;
            await farm.Hosts.StopAsync(victim);
            await farm.Network.RestartAsync((uint)victim);
            await farm.Hosts.StartAsync(victim);
            _clients.Enqueue(await farm.ConnectAsync(victim));
        }

        Assert.Equal(10, _grants.Values.Max());
        Assert.Equal(3, _clients.First().Received.DistinctBy(static it => it.Method).Count());
        Assert.All(
            _clients.SelectMany(static client => client.Received.GroupBy(it => it.Method, it => it.Number)),
            static numbers => Assert.Equal(numbers.Distinct().Order(), numbers));
    }

    private Task ProgressAsync(Task load)
    {
        (int hits, int removed, int keys) = (_hits + 20, _removed.Count + 5, _grants.Count + 3);
        return UntilAsync(() => load.IsCompleted || (_hits > hits && _removed.Count > removed && _grants.Count > keys));
    }

    /// <summary>The cache's source is a rising version, and each rise is followed by a removal.</summary>
    private Task LoadAsync(Instances farm, int id, CancellationToken stop)
    {
        HybridCache cache = farm.Cache(id);
        return Task.WhenAll(
            RepeatAsync(1, ReadAsync), RepeatAsync(1, ReadAsync), RepeatAsync(60, RemoveAsync),
            RepeatAsync(1, TakeAsync),
            RepeatAsync(2, () => farm.Hub(id).SendAllAsync($"from-{id}", [Interlocked.Increment(ref _version)], stop)));

        async Task RepeatAsync(int pauseMs, Func<Task> step)
        {
            for (; !stop.IsCancellationRequested; await Ambient.Delay(pauseMs, CancellationToken.None))
            {
                await step();
            }
        }

        async Task ReadAsync()
        {
            int least = _removed.Keys.Max();
            int hit = 1;
            int found = await cache.GetOrCreateAsync("key", LoadSlowlyAsync, null, ["tag"], default);
            Assert.InRange(found, least, _version);
            Interlocked.Add(ref _hits, hit);

            async ValueTask<int> LoadSlowlyAsync(CancellationToken token)
            {
                hit = 0;
                int version = Volatile.Read(ref _version);
                await Ambient.Delay(3, token);
                return version;
            }
        }

        async Task RemoveAsync()
        {
            int version = Interlocked.Increment(ref _version);
            Task removal =
                id == 1 ? cache.RemoveAsync("key", stop).AsTask() : cache.RemoveByTagAsync("tag", stop).AsTask();
            if (await Record.ExceptionAsync(() => removal) is null)
            {
                _removed[version] = true;
            }
        }

        async Task TakeAsync()
        {
            int key = Interlocked.Increment(ref _calls) / 30;
            if ((await farm.Limiter(id).AcquireAsync($"{key}", 1, default)).IsAcquired)
            {
                _grants.AddOrUpdate(key, 1, static (_, count) => count + 1);
            }
        }
    }
}
