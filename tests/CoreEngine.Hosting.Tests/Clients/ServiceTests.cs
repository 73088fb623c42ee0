using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Security.Cryptography;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.WebFarm;
using CoreEngine.Recipes.Locks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: the services of a web farm keep their promises across clients and replicas.</summary>
public sealed class ServiceTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [SimulatedFact]
    public async Task The_cache_expires_slides_and_keeps_keys_and_large_values_whole()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDistributedCache());
        (IDistributedCache one, IDistributedCache other) =
            (site.Get<IDistributedCache>(A), site.Get<IDistributedCache>(B));
        byte[] large = new byte[4 * 1024 * 1024];
        Ambient.Random.NextBytes(large);
        await one.SetAsync("\ud800", large);
        await one.SetAsync("empty", []);
        await one.SetAsync("absolute", [1], new() { AbsoluteExpiration = Ambient.UtcNow.AddSeconds(5) });
        await one.SetAsync("sliding", [2], new() { SlidingExpiration = TimeSpan.FromSeconds(4) });
        await Ambient.Delay(3000);
        await other.RefreshAsync("sliding");
        Assert.Equal([1], await other.GetAsync("absolute"));
        await Ambient.Delay(3000);

        Assert.Equal(large, await site.Get<IDistributedCache>(1).GetAsync("\ud800"));
        Assert.Equal(large, await other.GetAsync("\ud800"));
        Assert.Null(await other.GetAsync("\ud801"));
        Assert.Null(await other.GetAsync("absolute"));
        Assert.Equal([2], await Task.Run(() => other.Get("sliding")));
        Assert.Empty((await other.GetAsync("empty"))!);
        await other.RemoveAsync("empty");
        Assert.Null(await one.GetAsync("empty"));
    }

    [SimulatedFact]
    public async Task A_cache_write_whose_reply_is_lost_throws_and_is_not_repeated()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDistributedCache());
        int replies = 0;
        site.Network!.LosesReply = reply => reply.Cache is not null && ++replies is 1 or 2;

        var error = await Assert.ThrowsAsync<TimeoutException>(() => site.Get<IDistributedCache>(A).SetAsync("k", [1]));

        Assert.Contains("may still take effect", error.Message, StringComparison.Ordinal);
        Assert.Equal([1], await site.Get<IDistributedCache>(A).GetAsync("k"));
        Assert.Equal(3, replies);
    }

    [SimulatedTheory]
    [InlineData("key")]
    [InlineData("tag")]
    [InlineData("restore")]
    public async Task A_factory_that_began_before_a_change_is_neither_stored_nor_shared_after_it(string change)
    {
        await using ClientSite site = await StartAsync(static it => it.AddHybridCache());
        (HybridCache cache, HybridCache other) = (site.Get<HybridCache>(A), site.Get<HybridCache>(B));
        string backup = await site.BackUpAsync();
        var slow = new TaskCompletionSource<string>();
        int runs = 0;
        Task<string[]> early = Task.WhenAll(Enumerable.Range(0, 10).Select(_ => GetAsync(slow.Task)));
        await Ambient.Delay(100);
        await other.SetAsync("unrelated", "x");
        Task<string> joined = GetAsync(Task.FromResult("unshared"));
        await Ambient.Delay(100);

        await (change switch
        {
            "key" => other.RemoveAsync("k").AsTask(),
            "tag" => other.RemoveByTagAsync("t").AsTask(),
            _ => RestoreAsync(),
        });
        var later = new TaskCompletionSource<string>();
        Task<string> late = GetAsync(later.Task);
        await Ambient.Delay(100);
        slow.SetResult("old");
        Assert.All([.. await early, await joined], static it => Assert.Equal("old", it));

        Assert.Null(await other.GetOrCreateAsync<string?>(
            "k", static _ => default, new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData }));
        later.SetResult("new");
        Assert.Equal(("new", 2), (await late, runs));
        Assert.Equal(
            "new", await site.Get<HybridCache>(2).GetOrCreateAsync("k", static _ => new ValueTask<string>("missed")));

        async Task<string> GetAsync(Task<string> value) => await cache.GetOrCreateAsync(
            "k",
            _ =>
            {
                runs++;
                return new ValueTask<string>(value);
            },
            tags: ["t"]);

        async Task RestoreAsync()
        {
            await site.StopReplicasAsync();
            await site.RestoreAsync(backup);
        }
    }

    [SimulatedFact]
    public async Task A_response_that_a_client_began_before_an_eviction_is_not_stored()
    {
        await using ClientSite site = await StartAsync(static it => it.AddOutputCache(), replicas: 1);
        IOutputCacheStore pages = site.Get<IOutputCacheStore>(A);
        Assert.Null(await pages.GetAsync("page", default));
        await site.Get<IOutputCacheStore>(B).EvictByTagAsync("tag", default);

        await pages.SetAsync("page", [1], ["tag"], Hour, default);
        Assert.Null(await pages.GetAsync("page", default));

        await pages.SetAsync("page", [2], ["tag"], Hour, default);
        Assert.Equal([2], await pages.GetAsync("page", default));
    }

    [SimulatedFact]
    public async Task Without_a_replica_factories_and_endpoints_run_at_once_and_removals_and_permits_fail()
    {
        await using ClientSite site = await StartAsync(
            static it => it.AddHybridCache().AddOutputCache()
                .AddRateLimit("ten", Instances.Ten with { Timeout = TimeSpan.FromSeconds(2) }));
        HybridCache cache = site.Get<HybridCache>(A);
        await cache.SetAsync("k", "stored");
        await site.StopReplicasAsync();
        await Ambient.Delay(6000);
        DateTimeOffset start = Ambient.UtcNow;

        Assert.Equal("made", await cache.GetOrCreateAsync("k", static _ => new ValueTask<string>("made")));
        Assert.Null(await site.Get<IOutputCacheStore>(A).GetAsync("k", default));
        await site.Get<IOutputCacheStore>(A).SetAsync("k", [1], null, Hour, default);
        Assert.False((await LimiterOf(site, A).AcquireAsync("k")).IsAcquired);
        Assert.Equal(start, Ambient.UtcNow);
        await Assert.ThrowsAsync<TimeoutException>(async () => await cache.RemoveAsync("k"));
        await Assert.ThrowsAsync<TimeoutException>(
            async () => await site.Get<IOutputCacheStore>(A).EvictByTagAsync("t", default));
    }

    [SimulatedFact]
    public async Task Sessions_cached_pages_and_limits_span_clients_and_only_replicas_have_admin_pages()
    {
        int renders = 0;
        await using var site = new ClientSite(
            1,
            static it => it.AddDistributedCache().AddDataProtectionKeys().AddOutputCache()
                .AddRateLimit("ten", Instances.Ten).Services.AddSession(),
            app =>
            {
                app.UseRateLimiter().UseSession().UseOutputCache();
                app.MapGet("/visits", async (HttpContext http) =>
                {
                    await http.Session.LoadAsync();
                    http.Session.SetInt32("n", (http.Session.GetInt32("n") ?? 0) + 1);
                    await http.Session.CommitAsync();
                    return $"{http.Session.GetInt32("n")}";
                });
                app.MapGet("/page", () => $"{++renders}").CacheOutput(static it => it.Tag("pages"));
                app.MapGet("/limited", static () => "ok").RequireRateLimiting("ten");
                app.MapCoreEngineDashboard().AllowAnonymous();
            });
        await site.Hosts.StartAllAsync();
        await Task.WhenAll(site.StartClientAsync(A), site.StartClientAsync(B));
        using HttpClient one = site.Hosts.CreateClient(A), other = site.Hosts.CreateClient(B);

        using HttpResponseMessage first = await one.GetAsync(new Uri("/visits", UriKind.Relative));
        other.DefaultRequestHeaders.Add("Cookie", first.Headers.GetValues("Set-Cookie").Single().Split(';')[0]);
        Assert.Equal("2", await TextAsync(other, "/visits"));
        other.DefaultRequestHeaders.Clear();

        Assert.Equal("1", await TextAsync(one, "/page"));
        await Ambient.Delay(100);
        Assert.Equal("1", await TextAsync(other, "/page"));
        await site.Get<IOutputCacheStore>(A).EvictByTagAsync("pages", default);
        Assert.Equal("2", await TextAsync(other, "/page"));

        var codes = await Task.WhenAll(
            Enumerable.Range(0, 30).Select(i => StatusAsync(i % 2 == 0 ? one : other, "/limited")));
        Assert.Equal(10, codes.Count(static it => it == HttpStatusCode.OK));
        Assert.Equal(20, codes.Count(static it => it == HttpStatusCode.TooManyRequests));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(one, "/coreengine"));
        using HttpResponseMessage problem = await one.GetAsync(new Uri("/limited", UriKind.Relative));
        Assert.Contains("\"status\":429", await problem.Content.ReadAsStringAsync(), StringComparison.Ordinal);

        // A flood stays on its client.
        Assert.True(LimiterOf(site, A).AcquireAsync("").AsTask() is { IsCompleted: true });

        static Task<string> TextAsync(HttpClient http, string path) =>
            http.GetStringAsync(new Uri(path, UriKind.Relative));

        static async Task<HttpStatusCode> StatusAsync(HttpClient http, string path)
        {
            using HttpResponseMessage response = await http.GetAsync(new Uri(path, UriKind.Relative));
            return response.StatusCode;
        }
    }

    [SimulatedFact]
    public async Task Cookie_keys_are_shared_kept_through_an_outage_and_revoked_everywhere()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDataProtectionKeys());
        string cookie = await Task.Run(() => ProtectorOf(A).Protect("secret"));
        Assert.Equal("secret", await Task.Run(() => ProtectorOf(2).Unprotect(cookie)));

        await site.StopReplicasAsync();
        await Ambient.Delay(20_000);
        Assert.Equal("secret", await Task.Run(() => ProtectorOf(B).Unprotect(cookie)));
        await site.Hosts.StartAllAsync();

        await Task.Run(() => site.Get<IKeyManager>(A).RevokeAllKeys(DateTimeOffset.UtcNow));
        await Assert.ThrowsAsync<CryptographicException>(() => Task.Run(() => ProtectorOf(A).Unprotect(cookie)));
        await Ambient.Delay(500);
        await Assert.ThrowsAsync<CryptographicException>(() => Task.Run(() => ProtectorOf(B).Unprotect(cookie)));

        IDataProtector ProtectorOf(int id) => site.Get<IDataProtectionProvider>(id).CreateProtector("test");
    }

    [SimulatedFact]
    public async Task A_lock_outlives_its_replica_and_passes_on_when_it_is_forced_cut_off_or_stopped()
    {
        await using ClientSite site = await StartAsync(static it => it.AddLocks());
        (LockProvider one, LockProvider other) = (site.Get<LockProvider>(A), site.Get<LockProvider>(B));
        await using LockHandle held = await one.CreateLock("job").AcquireAsync();
        Task<LockHandle> waiting = other.CreateLock("job").AcquireAsync().AsTask();
        await site.KillAsync(await site.ReplicaOfAsync(A), cutsPower: true);
        await Ambient.Delay(60_000);
        await site.Hosts.StartAllAsync();
        Assert.Equal((false, false), (held.HandleLostToken.IsCancellationRequested, waiting.IsCompleted));
        Assert.Equal([(true, 0u), (false, 0u)], (await other.ListAsync()).Select(static it => (it.IsHeld, it.Replica)));

        Assert.Equal(LockRefusal.None, await other.ForceReleaseAsync("job", held.FencingToken));
        await using LockHandle second = await waiting.Within(TimeSpan.FromSeconds(1));
        await UntilAsync(() => held.HandleLostToken.IsCancellationRequested, timeout: TimeSpan.FromSeconds(1));

        site.Network!.ClientMachine.Partition = 1;
        await using (await site.Get<LockProvider>(1).CreateLock("job").AcquireAsync())
        {
            Assert.True(second.HandleLostToken.IsCancellationRequested);
        }

        site.Network.ClientMachine.Partition = 0;
        await site.UntilAsync(A, HealthStatus.Healthy);
        LockHandle last = await one.CreateLock("job").AcquireAsync();
        _ = last.HandleLostToken.Register(last.Dispose);
        await site.Hosts.StopAsync(A);
        Assert.Empty(await site.Get<LockProvider>(1).ListAsync());
    }

    private static PartitionedRateLimiter<string> LimiterOf(ClientSite site, int id) =>
        site.Hosts[id].GetRequiredKeyedService<PartitionedRateLimiter<string>>("ten");
}
