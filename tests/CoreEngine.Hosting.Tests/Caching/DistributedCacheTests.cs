using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Net.Http;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.Model;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Caching;

/// <summary>The cache through ASP.NET Core's interfaces, on real hosts.</summary>
public class DistributedCacheTests
{
    private static readonly CacheOptions Patient = new() { Timeout = TimeSpan.FromMinutes(1) };
    private static readonly DistributedCacheEntryOptions Forever = new();

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task It_replaces_the_memory_cache_in_either_order(bool isMemoryFirst)
    {
        await using var cluster = new HostCluster(1, engine =>
        {
            if (isMemoryFirst)
            {
                engine.Services.AddDistributedMemoryCache();
            }

            engine.AddDistributedCache().Services.AddDistributedMemoryCache();
        });
        await cluster.StartAsync(1);
        Assert.Same(CacheOf(cluster), cluster[1].GetRequiredService<IDistributedCache>());
        Assert.Same(CacheOf(cluster), cluster[1].GetRequiredService<IBufferDistributedCache>());
    }

    [Fact]
    public void Settings_out_of_range_are_refused()
    {
        CacheOptions[] invalid =
        [
            new() { SizeLimit = 1000 },
            new() { Timeout = TimeSpan.Zero },
            new() { Timeout = TimeSpan.FromHours(1) },
            new() { Read = Read.Lease },
        ];
        using var configuration = new Microsoft.Extensions.Configuration.ConfigurationManager();
        Assert.All(invalid, options => Assert.ThrowsAny<ArgumentException>(
            () => new ServiceCollection().AddCoreEngine(configuration).AddDistributedCache(options: options)));
    }

    [Fact]
    public async Task Keys_values_and_arguments_at_their_edges()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        IBufferDistributedCache cache = CacheOf(cluster);
        await Task.Run(() => UseSynchronously(cache));

        string[] keys = ["", "a", "A", "\ud800", "\ud801", "\ufffd", "a\0", new('k', 4096)];
        int[] sizes = [0, 1, 2, 3, CacheCommand.PartBytes + 1, 2 * CacheCommand.PartBytes, 4 << 20, 100];
        byte[][] values = [.. sizes.Select(RandomNumberGenerator.GetBytes)];
        var longest = new DistributedCacheEntryOptions
        {
            AbsoluteExpiration = DateTimeOffset.MaxValue,
            AbsoluteExpirationRelativeToNow = TimeSpan.MaxValue,
            SlidingExpiration = TimeSpan.MaxValue,
        };
        await Task.WhenAll(keys.Select((key, i) => cache.SetAsync(key, values[i], longest)));
        Assert.True((await GroupOf(cluster).SnapshotAsync()).IsTaken);
        await cache.RemoveAsync("a");
        await cluster.StopAsync(1);
        await Assert.ThrowsAsync<InvalidOperationException>(() => cache.GetAsync("A"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => cache.RemoveAsync("A"));
        await cluster.StartAllAsync();
        cache = CacheOf(cluster);

        var cancelled = new CancellationToken(true);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cache.GetAsync("A", cancelled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cache.RemoveAsync("A", cancelled));
        byte[]?[] found = await Task.WhenAll(keys.Select(key => cache.GetAsync(key)));
        Assert.Equal(keys.Select(static key => key == "a"), found.Select(static value => value is null));
        Assert.All(Enumerable.Range(2, keys.Length - 2), i => Assert.True(values[i].SequenceEqual(found[i]!)));
    }

    [Fact]
    public async Task Entries_expire_and_are_freed_while_nothing_is_written()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        IBufferDistributedCache cache = CacheOf(cluster);
        var brief = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(0.05) };
        await cache.SetAsync("read", [1], brief);
        var watch = Stopwatch.StartNew();
        await UntilAsync(() => watch.ElapsedMilliseconds > 60);
        Assert.Null(await cache.GetAsync("read"));

        await cache.SetAsync("unread", [1], brief);
        await UntilAsync(async () => await SizeAsync(cluster, 1) == 0);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_hot_sliding_entry_outlives_its_period_with_few_writes()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        TimeSpan period = TimeSpan.FromSeconds(0.5);
        var watch = Stopwatch.StartNew();
        await CacheOf(cluster).SetAsync("hot", [1], new DistributedCacheEntryOptions { SlidingExpiration = period });
        ulong before = GroupOf(cluster).Frontiers.Committed;

        await Task.WhenAll(Enumerable.Range(0, 256).Select(async caller =>
        {
            IDistributedCache cache = CacheOf(cluster, 1 + (caller % 3));
            for (TimeSpan used = TimeSpan.Zero; used < 2 * period;)
            {
                TimeSpan start = watch.Elapsed;
                await cache.RefreshAsync("hot");
                if (await cache.GetAsync("hot") is null)
                {
                    // Only a machine that stalls for a whole period may lose it.
                    Assert.InRange(watch.Elapsed - used, period, TimeSpan.MaxValue);
                    return;
                }

                used = start;
            }
        }));

        // Each replica renews at most twice per 50 ms, and the rest allows for elections.
        Assert.InRange(GroupOf(cluster).Frontiers.Committed - before, 0UL, 20 + (ulong)(watch.ElapsedMilliseconds / 8));
        await UntilAsync(async () => await SizeAsync(cluster, 2) == 0);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Calls_survive_the_leader_and_name_the_cause_without_a_quorum()
    {
        await using var cluster = new HostCluster(3, static engine => engine
            .AddDistributedCache(options: Patient)
            .AddDistributedCache("hasty", new CacheOptions { Timeout = TimeSpan.FromSeconds(0.2) })
            .AddDistributedCache("local", Patient with { Read = Read.Local }));
        await cluster.StartAllAsync();
        int leader = 0;
        await UntilAsync(() => (leader = (int)GroupOf(cluster).Status.Leader) != 0);
        int[] others = [.. Enumerable.Range(1, 3).Where(replica => replica != leader)];
        IDistributedCache local = CacheOf(cluster, others[0], "local");
        await local.SetStringAsync("a", "kept");
        IDistributedCache writer = CacheOf(cluster, others[0]);
        IDistributedCache reader = CacheOf(cluster, others[1]);

        var stopped = new TaskCompletionSource();
        Task callers = Task.WhenAll(Enumerable.Range(0, 16).Select(async caller =>
        {
            for (int i = 0, after = 0; after < 3; i++, after += stopped.Task.IsCompleted ? 1 : 0)
            {
                await writer.SetStringAsync($"{caller}", $"{i}");
                Assert.Equal($"{i}", await reader.GetStringAsync($"{caller}"));
            }
        }));
        await cluster.StopAsync(leader);
        stopped.SetResult();
        await callers;

        await cluster.StopAsync(others[1]);
        IDistributedCache hasty = CacheOf(cluster, others[0], "hasty");
        foreach (Task call in new[] { hasty.GetAsync("a"), hasty.SetStringAsync("a", "b") })
        {
            TimeoutException error = await Assert.ThrowsAsync<TimeoutException>(() => call);
            Assert.Matches("'hasty'.*([Qq]uorum|NoLeader)", error.Message);
            Assert.DoesNotMatch(@"[^.] \w+ fails for", error.Message);
        }

        Assert.Equal("kept", await local.GetStringAsync("a"));
        using var cancel = new CancellationTokenSource();
        Task waiting = writer.SetStringAsync("a", "b", cancel.Token);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Fact]
    public async Task Concurrent_reads_see_their_own_key_and_every_earlier_write()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        await Task.WhenAll(Enumerable.Range(0, 48).Select(async caller =>
        {
            IDistributedCache reader = CacheOf(cluster, 1 + (caller % 3));
            for (int i = 0; i < 10; i++)
            {
                // Older reads are still in flight when the write returns.
                Task write = CacheOf(cluster, 1 + (i % 3)).SetStringAsync($"{caller}", $"{caller}:{i}");
                while (await Task.WhenAny(write, reader.GetAsync($"{caller}")) != write)
                {
                    Assert.Null(await reader.GetAsync("absent"));
                }

                await write;
                Assert.Equal($"{caller}:{i}", await reader.GetStringAsync($"{caller}"));
            }
        }));
    }

    [Fact]
    public async Task Reads_that_wait_together_cancel_and_block_alone()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        IDistributedCache cache = CacheOf(cluster);
        await Task.WhenAll(Enumerable.Range(0, 7).Select(i => cache.SetStringAsync($"{i}", $"{i}")));
        await cluster.StopAsync(2);

        // These are more keys than one query takes, and the calls that open the first two are cancelled.
        using var cancel = new CancellationTokenSource();
        Task[] cancelled = [.. Enumerable.Range(0, 10).Select(_ => cache.GetAsync("0", cancel.Token))];
        Task<string?>[] reads = [.. Enumerable.Range(0, 1500).Select(i => cache.GetStringAsync($"{i % 7}"))];
        await cancel.CancelAsync();
        await Assert.AllAsync(cancelled, static call => Assert.ThrowsAnyAsync<OperationCanceledException>(() => call));
        await cluster.StartAsync(2);
        Assert.Equal(Enumerable.Range(0, reads.Length).Select(static i => $"{i % 7}"), await Task.WhenAll(reads));

        // A caller that blocks on its next read does not hold up those that shared its last one.
        using var live = new CancellationTokenSource();
        await Task.Run(() => Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
        {
            await cache.GetAsync("0", live.Token);
            Assert.Equal("1", Block());
        })));

        string? Block() => cache.GetString("1");
    }

    [SimulatedFact]
    public async Task A_read_times_out_before_the_engine_gives_up()
    {
        var hasty = new CacheOptions { Timeout = TimeSpan.FromSeconds(0.05) };
        await using var cluster = new HostCluster(2, engine => engine.AddDistributedCache(options: hasty));
        cluster.Settings["ElectionMax"] = "1m";
        await cluster.StartAsync(1);
        Task read = CacheOf(cluster).GetAsync("a").Within(TimeSpan.FromMinutes(1));
        TimeoutException error = await Assert.ThrowsAsync<TimeoutException>(() => read);
        Assert.Contains("'cache' did not answer", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_cut_off_replica_falls_back_and_serves_no_expired_entry()
    {
        CacheOptions options = Patient with { Read = Read.Linearizable.Within(TimeSpan.FromSeconds(0.05)).OrLocal() };
        await using var cluster = new HostCluster(2, engine => engine.AddDistributedCache(options: options));
        await cluster.StartAllAsync();
        IDistributedCache cache = CacheOf(cluster);
        await cache.SetStringAsync("kept", "1");
        await cache.SetAsync("brief", [1], new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(0.3) });
        await cluster.StopAsync(2);
        await UntilAsync(async () => await cache.GetAsync("brief") is null);
        Assert.Equal("1", await cache.GetStringAsync("kept"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_read_with_a_fallback_answers_if_the_quorum_goes_during_its_renewal()
    {
        var options = new CacheOptions { Read = Read.Linearizable.Within(TimeSpan.FromSeconds(1)).OrLocal() };
        await using var cluster = new HostCluster(2, engine => engine.AddDistributedCache(options: options));
        await cluster.StartAllAsync();
        int leader = 0;
        await UntilAsync(() => (leader = (int)GroupOf(cluster).Status.Leader) != 0);
        (Group group, IDistributedCache cache) = (GroupOf(cluster, leader), CacheOf(cluster, leader));
        var watch = Stopwatch.StartNew();
        TimeSpan period = TimeSpan.FromSeconds(5);
        await cache.SetAsync("a", [1], new() { SlidingExpiration = period });
        await Ambient.Delay(period / 8);

        // The first query holds the replica until both reads wait. The second holds it until the quorum has gone.
        using SemaphoreSlim entered = new(0), released = new(0);
        Task first = HoldAsync(Read.Local);
        await entered.WaitAsync();
        Task<byte[]?> read = cache.GetAsync("a");
        Task second = HoldAsync(Read.Linearizable.OrLocal());
        released.Release();
        await entered.WaitAsync();
        await cluster.StopAsync(3 - leader);
        released.Release();
        await Task.WhenAll(first, second);
        Assert.True(await read is [1] || watch.Elapsed > period);

        Task HoldAsync(Read level) => group.QueryAsync(
            (CacheMachine _, int _) => entered.Release() >= 0 && released.Wait(TimeSpan.FromMinutes(1)), 0, level)
            .AsTask();
    }

    [SimulatedFact]
    public async Task Replicas_with_different_limits_evict_alike()
    {
        int started = 0;
        await using var cluster = new HostCluster(
            2, engine => engine.AddDistributedCache(options: Patient with { SizeLimit = ++started * 65_536 }));
        await cluster.StartAllAsync();
        for (int i = 0; i < 20; i++)
        {
            await CacheOf(cluster, 2).SetAsync($"{i}", new byte[10_000], Forever);
        }

        Assert.InRange(await SizeAsync(cluster, 1), 120_000, 131_072);
        await CacheOf(cluster).SetAsync("small", [1], Forever);
        Assert.InRange(await SizeAsync(cluster, 2), 55_000, 65_536);
        Assert.Equal(await SizeAsync(cluster, 1), await SizeAsync(cluster, 2));
        ArgumentException error =
            await Assert.ThrowsAsync<ArgumentException>(() => CacheOf(cluster).SetAsync("a", new byte[32_769]));
        Assert.Contains("32768, half of CacheOptions.SizeLimit", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Sessions_and_HybridCache_continue_on_another_instance()
    {
        var protection = new EphemeralDataProtectionProvider();
        await using var cluster = new HostCluster(2, engine => engine.AddDistributedCache(options: Patient).Services
            .AddSession().AddSingleton<IDataProtectionProvider>(protection).AddHybridCache())
        {
            Map = static app => app.UseSession().Run(static async context =>
            {
                await context.Session.LoadAsync();
                int visits = (context.Session.GetInt32("visits") ?? 0) + 1;
                context.Session.SetInt32("visits", visits);
                await context.Session.CommitAsync();
                await context.Response.WriteAsync($"{visits}");
            }),
        };
        await cluster.StartAllAsync();
        using var browser = new HttpClient();
        for (int visit = 1; visit <= 4; visit++)
        {
            Assert.Equal($"{visit}", await browser.GetStringAsync(cluster.UrlOf(1 + (visit % 2))));
        }

        // HybridCache reads at most 1 MiB by default, including its own header.
        byte[] page = RandomNumberGenerator.GetBytes((1 << 20) - 100);
        HybridCache first = cluster[1].GetRequiredService<HybridCache>();
        HybridCache second = cluster[2].GetRequiredService<HybridCache>();
        var shared = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCache };
        await first.SetAsync("page", page, tags: ["pages"]);
        await UntilAsync(async () => await CacheOf(cluster, 2).GetAsync("page") is not null);
        Assert.Equal(page, await second.GetOrCreateAsync("page", Empty, shared, ["pages"]));
        await first.RemoveAsync("page");
        Assert.Empty(await second.GetOrCreateAsync("page", Empty, shared));

        static ValueTask<byte[]> Empty(CancellationToken token) => new([]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task It_runs_on_HotStuff_with_the_largest_command()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.PrepareHotStuffAsync("cache");
        await cluster.StartAllAsync();
        string key = new('k', 4096);
        byte[] value = RandomNumberGenerator.GetBytes(18 * CacheCommand.PartBytes);
        await CacheOf(cluster).SetAsync(key, value, Forever);
        Assert.Equal(value, await CacheOf(cluster, 3).GetAsync(key));
    }

    [SimulatedFact]
    public async Task The_parts_of_a_value_are_in_flight_together_and_outlast_an_election()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddDistributedCache(options: Patient));
        await cluster.StartAllAsync();
        await cluster.StopAsync(2);
        byte[] value = RandomNumberGenerator.GetBytes(4 << 20);
        Task write = CacheOf(cluster).SetAsync("k", value, Forever);
        Assert.InRange(GroupOf(cluster).Status.PendingProposals, 16, 18);

        await cluster.StartAllAsync();
        await write;
        Assert.Equal(value, await CacheOf(cluster, 2).GetAsync("k"));
    }

    /// <summary>A digit is a part's log index. The others are refused, unknown or undecided.</summary>
    [Theory]
    [InlineData("1234", "")]
    [InlineData("1342", "12")]
    [InlineData("1r23", "1")]
    [InlineData("12r", "23")]
    [InlineData("2u34", "01")]
    [InlineData("23?4", "012")]
    public void A_part_is_repeated_if_a_later_one_may_have_overtaken_it(string outcomes, string repeated)
    {
        List<int> parts = [0, 1, 2, 3];
        CacheClient.RemoveStored(parts, [.. outcomes.Select(static Receipt? (it) => it switch
        {
            '?' => null,
            'r' => new Receipt { Outcome = Outcome.Refused },
            'u' => new Receipt { Outcome = Outcome.Unknown },
            _ => new Receipt { Outcome = Outcome.Committed, Coordinate = new(1, 1, 1, it) },
        })]);
        Assert.Equal(repeated, string.Concat(parts));
    }

    private static void UseSynchronously(IBufferDistributedCache cache)
    {
        var buffer = new ArrayBufferWriter<byte>();
        cache.Refresh("x");
        cache.Remove("x");
        Assert.False(cache.TryGet("x", buffer));
        cache.Set("x", ReadOnlySequence<byte>.Empty, Forever);
        Assert.True(cache.TryGet("x", buffer));
        Assert.Empty(cache.Get("x")!);

        byte[] value = [1, 2];
        cache.Set("x", value, Forever);
        value[0] = cache.Get("x")![1] = 9;
        Assert.True(cache.TryGet("x", buffer));
        Assert.Equal([1, 2], buffer.WrittenSpan.ToArray());

        Assert.Throws<ArgumentNullException>("key", () => cache.Get(null!));
        Assert.Throws<ArgumentNullException>("value", () => cache.Set("x", (byte[])null!, Forever));
        Assert.Throws<ArgumentNullException>("options", () => cache.Set("x", value, null!));
        Assert.Throws<ArgumentOutOfRangeException>(() => cache.Set(
            "x", value, new DistributedCacheEntryOptions { AbsoluteExpiration = DateTimeOffset.UnixEpoch }));
        Assert.Matches("limit is 4096", Assert.Throws<ArgumentException>(() => cache.Get(new('k', 4097))).Message);
        Assert.Matches(
            "limit is 4194304", Assert.Throws<ArgumentException>(() => cache.Set("x", new byte[4_194_305])).Message);
        Assert.Equal([1, 2], cache.Get("x"));
    }

    private static IBufferDistributedCache CacheOf(HostCluster cluster, int replica = 1, string name = "cache") =>
        cluster[replica].GetRequiredKeyedService<IBufferDistributedCache>(name);

    private static Group GroupOf(HostCluster cluster, int replica = 1) =>
        cluster[replica].GetRequiredKeyedService<Group>("cache");

    private static async Task<long> SizeAsync(HostCluster cluster, int replica)
    {
        QueryResult<long> size = default;
        await UntilAsync(async () => (size = await GroupOf(cluster, replica)
            .QueryAsync(static (CacheMachine machine, int _) => machine.Table.Size, 0)).Point.IsGranted);
        return size.Value;
    }
}
