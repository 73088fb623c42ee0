using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Locks and caches after a restore or a forced recovery has lost writes, while the clients keep running.
/// </summary>
public sealed class NewHistoryTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    /// <summary>If the backup has the holder's session, its renewals would succeed although its grant is lost.
    /// </summary>
    [SimulatedTheory]
    [InlineData(false, false, 10)]
    [InlineData(false, true, 10)]
    [InlineData(false, false, 30)]
    [InlineData(true, false, 10)]
    [InlineData(true, true, 10)]
    public async Task A_forgotten_holder_has_lost_its_lock_before_the_next_gets_it(
        bool isForced, bool keepsSession, int leaseSeconds)
    {
        var options = new LockOptions { LeaseDuration = TimeSpan.FromSeconds(leaseSeconds) };
        await using ClientSite site = await StartAsync(it => it.AddLocks(options: options));
        LockProvider holder = site.Get<LockProvider>(A);
        LockHandle? other = keepsSession ? await holder.CreateLock("other").AcquireAsync() : null;
        Func<Task> loseWrites = await MarkAsync(site, isForced);
        LockHandle old = await holder.CreateSemaphore("report", 1).AcquireAsync();
        await loseWrites();

        DateTimeOffset start = Ambient.UtcNow;
        await using LockHandle next = await site.Get<LockProvider>(3).CreateLock("report").AcquireAsync();
        Assert.True(old.HandleLostToken.IsCancellationRequested);
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 0.8 * leaseSeconds, leaseSeconds + 1);
        Assert.True(next.FencingToken > old.FencingToken);
        GC.KeepAlive(other);

        await site.Hosts.StopAsync(3);
        await site.Hosts.StartAsync(3);
        start = Ambient.UtcNow;
        await using LockHandle later = await site.Get<LockProvider>(3).CreateLock("later").AcquireAsync();
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 0, 3);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_lock_group_that_was_lost_whole_pauses_too_but_a_first_start_does_not(bool isForced)
    {
        bool hasLocks = false;
        await using ClientSite site = await StartAsync(it =>
        {
            _ = it.AddDistributedCache();
            _ = hasLocks ? it.AddLocks() : it;
        });
        Func<Task> loseWrites = await MarkAsync(site, isForced);
        hasLocks = true;
        await site.Hosts.StopAsync(A);
        if (isForced)
        {
            // Replica 3 has never had the lock group, so it cannot form until the recovery.
            DateTimeOffset lost = Ambient.UtcNow;
            await loseWrites();
            Assert.InRange((Ambient.UtcNow - lost).TotalSeconds, 0, 9);
            await using LockHandle first = await site.Get<LockProvider>(3).CreateLock("report").AcquireAsync();
            Assert.InRange((Ambient.UtcNow - lost).TotalSeconds, 10, 20);
            return;
        }

        await site.StopReplicasAsync();
        await site.Hosts.StartAllAsync();
        await site.StartClientAsync(A);
        DateTimeOffset start = Ambient.UtcNow;
        LockHandle old = await site.Get<LockProvider>(A).CreateLock("report").AcquireAsync();
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 0, 3);
        await loseWrites();

        start = Ambient.UtcNow;
        await using LockHandle next = await site.Get<LockProvider>(3).CreateLock("report").AcquireAsync();
        Assert.True(old.HandleLostToken.IsCancellationRequested);
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 8, 11);
    }

    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Caches_start_empty_once_and_sessions_stay(bool isForced, bool readsLocally)
    {
        var options = new CacheOptions { Read = readsLocally ? Read.Local : Read.Linearizable };
        await using ClientSite site = await StartAsync(
            it => it.AddHybridCache(options: options).AddOutputCache(options: options).AddDistributedCache());
        await site.Get<HybridCache>(A).SetAsync("role", "admin");
        await site.Get<IOutputCacheStore>(A).SetAsync("page", [1], ["tag"], Hour, default);
        await site.Get<IDistributedCache>(A).SetAsync("session", [7]);
        Func<Task> loseWrites = await MarkAsync(site, isForced);
        await site.Get<HybridCache>(A).RemoveAsync("role");
        await site.Get<IOutputCacheStore>(A).EvictByTagAsync("tag", default);
        await loseWrites();

        foreach (int id in (int[])[3, A])
        {
            Assert.Equal("guest", await RoleAsync(id, "guest"));
            Assert.Null(await site.Get<IOutputCacheStore>(id).GetAsync("page", default));
        }

        Assert.Equal([7], await site.Get<IDistributedCache>(3).GetAsync("session"));
        await site.Hosts.StopAsync(3);
        await site.Hosts.StartAsync(3);
        _ = await site.Hosts[3].GetRequiredKeyedService<Group>("hybrid-cache").WaitForLeaderAsync();
        await Ambient.Delay(1500);
        Assert.Equal("guest", await RoleAsync(3, "cleared again"));

        async Task<string> RoleAsync(int id, string source) =>
            await site.Get<HybridCache>(id).GetOrCreateAsync("role", _ => new ValueTask<string>(source));
    }

    [SimulatedFact]
    public async Task A_cache_that_is_not_used_before_a_snapshot_and_a_restart_is_empty_too()
    {
        await using ClientSite site = await StartAsync(static it => it.AddHybridCache());
        await site.Get<HybridCache>(A).SetAsync("role", "admin");
        await (await MarkAsync(site, isForced: false))();
        await Ambient.Delay(1000);
        foreach (int id in Replicas())
        {
            _ = await site.Hosts[id].GetRequiredKeyedService<Group>("hybrid-cache").SnapshotAsync();
        }

        await site.StopReplicasAsync();
        await site.Hosts.StartAllAsync();
        HybridCache cache = site.Get<HybridCache>(1);
        Assert.Equal("guest", await cache.GetOrCreateAsync("role", static _ => new ValueTask<string>("guest")));
    }

    /// <summary>Returns a step that loses what is written after this call. Replica 3 serves the new history.</summary>
    private static async Task<Func<Task>> MarkAsync(ClientSite site, bool isForced)
    {
        if (!isForced)
        {
            string backup = await site.BackUpAsync();
            return async () =>
            {
                await site.StopReplicasAsync();
                await site.RestoreAsync(backup);
            };
        }

        await Ambient.Delay(200);
        await site.Hosts.StopAsync(3);
        await Ambient.Delay(1500);
        return async () =>
        {
            await Task.WhenAll(site.Hosts.StopAsync(1), site.Hosts.StopAsync(2));
            await site.Hosts.StartAsync(3);
            ReplicaChangeResult result = await site.Get<Engine>(3).ForceRecoverAsync(acceptDataLoss: true);
            Assert.Equal(Outcome.Committed, result.Outcome);
        };
    }
}
