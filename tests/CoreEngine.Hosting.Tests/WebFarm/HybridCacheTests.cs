using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Internal;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

public sealed class HybridCacheTests
{
    [SimulatedTheory]
    [InlineData(1, false, HybridCacheEntryFlags.None)]
    [InlineData(2, true, HybridCacheEntryFlags.None)]
    [InlineData(3, false, HybridCacheEntryFlags.DisableDistributedCache)]
    public async Task Seeded_calls_give_the_frameworks_results(int seed, bool isLocal, HybridCacheEntryFlags flags)
    {
        await using Instances farm = await Instances.StartAsync(1, level: isLocal ? Read.Local : default);
        await using ServiceProvider framework = new ServiceCollection().AddSingleton<TimeProvider>(new TickingClock())
            .AddHybridCache().Services.BuildServiceProvider();
        Assert.Equal(await RunAsync(framework.GetRequiredService<HybridCache>()), await RunAsync(farm.Cache(1)));

        async Task<List<(int, string?)>> RunAsync(HybridCache cache)
        {
            var random = new Random(seed);
            List<(int, string?)> results = [];
            for (int i = 1; i < 600; i++)
            {
                string key = $"k{random.Next(8)}";
                string[] tags = random.GetItems(["a", "b", "c"], random.Next(3));
                int choice = random.Next(20);
                var options = new HybridCacheEntryOptions
                {
                    Flags = flags | (choice > 16 ? HybridCacheEntryFlags.DisableUnderlyingData : default),
                };
                await (choice switch
                {
                    0 or 1 => cache.SetAsync(key, (i, "set"), options, tags),
                    2 => cache.RemoveAsync([key, "k0"]),
                    3 or 4 => cache.RemoveByTagAsync(i % 5 == 0 ? ["*"] : tags),
                    _ => default,
                });
                results.Add(await cache.GetOrCreateAsync<(int, string?)>(key, _ => new((i, null)), options, tags));
            }

            return results;
        }
    }

    [SimulatedTheory]
    [InlineData(1, HybridCacheEntryFlags.None)]
    [InlineData(2, HybridCacheEntryFlags.DisableLocalCache | HybridCacheEntryFlags.DisableDistributedCache)]
    public async Task Seeded_calls_follow_the_frameworks_options(int seed, HybridCacheEntryFlags flags)
    {
        await using Instances farm = await Instances.StartAsync(1, add: engine => Configure(engine.Services));
        await using ServiceProvider framework = Configure(new ServiceCollection()
            .AddSingleton<TimeProvider>(new TickingClock())
            .AddMemoryCache(static it => it.Clock = new TickingClock())).BuildServiceProvider();
        Assert.Equal(await RunAsync(framework.GetRequiredService<HybridCache>()), await RunAsync(farm.Cache(1)));

        IServiceCollection Configure(IServiceCollection services) => services.AddHybridCache(options =>
        {
            options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromSeconds(2.5), Flags = flags };
            options.MaximumKeyLength = 20;
            options.MaximumPayloadBytes = 500;
        }).Services;

        async Task<List<byte>> RunAsync(HybridCache cache)
        {
            var random = new Random(seed);
            List<byte> results = [];
            for (byte i = 1; i < 100; i++)
            {
                string key = random.GetItems(["a", "b", "c", "", " ", new('k', 20), new('k', 21)], 1)[0];
                byte[] made = [i, .. new byte[random.Next(3) == 0 ? 1000 : 10]];
                results.Add((await GetAsync(cache, key, made))[0]);
                await Ambient.Delay(random.Next(8) == 0 ? 1000 : 0);
            }

            return results;
        }
    }

    [SimulatedFact]
    public async Task The_registration_overrides_the_frameworks_options_and_an_oversized_value_replaces_the_old_one()
    {
        await using Instances farm = await Instances.StartAsync(2, add: static engine => engine
            .AddHybridCache("own", defaultEntryOptions: new() { Expiration = TimeSpan.FromHours(1) })
            .Services.Configure<HybridCacheOptions>(static options =>
            {
                options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromSeconds(1) };
                options.MaximumPayloadBytes = 500;
            }));
        HybridCache cache = farm.Hosts[1].GetRequiredKeyedService<HybridCache>("own");
        string key = new('k', 2000);
        await cache.SetAsync(key, "old");
        await Ambient.Delay(2000);
        Assert.Equal("old", await GetAsync(cache, key, "missing"));
        await cache.SetAsync(key, new string('x', 501));
        Assert.Equal(new string('x', 501), await GetAsync(cache, key, "missing"));
        HybridCache other = farm.Hosts[2].GetRequiredKeyedService<HybridCache>("own");
        Assert.Equal("missing", await GetAsync(other, key, "missing"));
    }

    [SimulatedFact]
    public async Task A_factory_that_began_before_a_change_is_neither_stored_nor_shared_after_it()
    {
        await using Instances farm = await Instances.StartAsync(3);
        HybridCache other = farm.Cache(2);
        Func<string, ValueTask>[] changes =
        [
            key => other.RemoveAsync(key), key => other.SetAsync(key, "new"),
            _ => other.RemoveByTagAsync("tag"), _ => other.RemoveByTagAsync("*"),
        ];
        foreach ((int i, Func<string, ValueTask> change) in changes.Index())
        {
            var slow = new SlowFactory();
            Task<string> early = farm.Cache(1).GetOrCreateAsync($"{i}", slow.RunAsync, tags: ["tag"]).AsTask();
            await UntilAsync(() => slow.Runs == 1);
            await change($"{i}");
            Assert.Equal("new", await GetAsync(farm.Cache(1), $"{i}", "new"));
            slow.SetResult("old");
            Assert.Equal("old", await early);
            Assert.NotEqual("old", await GetAsync(farm.Cache(3), $"{i}", "missing"));
        }
    }

    [SimulatedFact]
    public async Task Writes_to_a_key_in_the_same_slot_neither_rerun_a_factory_nor_discard_a_local_entry()
    {
        await using Instances farm = await Instances.StartAsync(3);
        var local = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCache };
        await farm.Cache(1).SetAsync("local", "kept", local);
        var slow = new SlowFactory();
        Task<string> first = farm.Cache(1).GetOrCreateAsync("report", slow.RunAsync).AsTask();
        await UntilAsync(() => slow.Runs == 1);
        await farm.Cache(2).SetAsync(CollidingWith("report"), 1);
        await farm.Cache(2).RemoveAsync(CollidingWith("local"));
        Task<string> second = GetAsync(farm.Cache(1), "report", "again").AsTask();
        await Ambient.Delay(100);
        slow.SetResult("once");
        Assert.Equal(["once", "once"], await Task.WhenAll(first, second));
        Assert.Equal("once", await GetAsync(farm.Cache(3), "report", "again"));
        Assert.Equal("kept", await GetAsync(farm.Cache(1), "local", "missing"));

        await farm.Cache(2).RemoveAsync("local");
        Assert.Equal("missing", await GetAsync(farm.Cache(1), "local", "missing"));
        HybridIndex index = farm.Hosts[1].GetRequiredService<HybridStore>().Index;
        await UntilAsync(() => index.WatchedNames == 0);
    }

    [SimulatedFact]
    public async Task A_result_is_kept_although_a_key_in_the_same_slot_changes_all_the_time()
    {
        await using Instances farm = await Instances.StartAsync(3);
        string hot = CollidingWith("report");
        using var stop = new CancellationTokenSource();
        Task writing = Task.WhenAll(Enumerable.Range(0, 6).Select(async i =>
        {
            while (!stop.IsCancellationRequested)
            {
                await farm.Cache((i % 3) + 1).SetAsync(hot, i);
            }
        }));
        Assert.Equal("once", await GetAsync(farm.Cache(1), "report", "once"));
        Assert.Equal("once", await GetAsync(farm.Cache(1), "report", "again"));
        await farm.Cache(2).RemoveByTagAsync("tag");
        Assert.Equal("new", await GetAsync(farm.Cache(1), "report", "new"));
        await stop.CancelAsync();
        await writing;
    }

    [Fact]
    public async Task Concurrent_misses_share_a_factory_until_the_last_caller_cancels()
    {
        await using Instances farm = await Instances.StartAsync(1, level: Read.Local);
        using var cancel = new CancellationTokenSource();
        SlowFactory shared = new(), alone = new();
        Task<string> first = Call("a", shared, cancel.Token), only = Call("b", alone, cancel.Token);
        Task<string>[] others = [.. Enumerable.Range(0, 50).Select(_ => Call("a", shared, default))];
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(first, only));
        Assert.Equal((false, true), (shared.Token.IsCancellationRequested, alone.Token.IsCancellationRequested));

        shared.SetResult("value");
        Assert.All(await Task.WhenAll(others), static it => Assert.Same("value", it));
        Assert.Equal(1, shared.Runs);
        Assert.Equal("next", await GetAsync(farm.Cache(1), "b", "next"));
        await Task.Run(() => alone.SetResult("abandoned"));
        await farm.Cache(1).RemoveAsync("another");
        Assert.Equal("next", await GetAsync(farm.Cache(1), "b", "missing"));

        Task<string> Call(string key, SlowFactory factory, CancellationToken token) =>
            farm.Cache(1).GetOrCreateAsync(key, factory.RunAsync, cancellationToken: token).AsTask();
    }

    [SimulatedFact]
    public async Task A_local_entry_is_separate_and_outlasts_earlier_writes_and_factories()
    {
        await using Instances farm = await Instances.StartAsync(3);
        var local = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCache };
        for (int i = 0; i < 30; i++)
        {
            await farm.Cache((i % 2) + 2).SetAsync("key", "shared");
            await farm.Cache(1).SetAsync("key", "local", local);
            Assert.Equal("local", await GetAsync(farm.Cache(1), "key", "missing"));
        }

        Assert.Equal("own", await farm.Cache(2).GetOrCreateAsync<string>("key", _ => new("own"), local));
        var slow = new SlowFactory();
        Task early = farm.Cache(1).GetOrCreateAsync("next", slow.RunAsync).AsTask();
        await UntilAsync(() => slow.Runs == 1);
        await farm.Cache(1).SetAsync("next", "local", local);
        slow.SetResult("old");
        await early;
        Assert.Equal("local", await GetAsync(farm.Cache(1), "next", "missing"));
    }

    [SimulatedFact]
    public async Task Values_are_copied_expire_and_have_limits()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);
        await cache.SetAsync("large", new byte[600_000], tags: ["tag"]);
        (await GetAsync<byte[]>(cache, "large", []))[0] = 1;
        Assert.Equal(new byte[600_000], await GetAsync<byte[]>(cache, "large", []));
        Assert.Equal(7, await GetAsync(cache, "large", 7));
        await cache.SetAsync<string?>("null", null);
        Assert.Null(await GetAsync(cache, "null", "missing"));
        await cache.SetAsync("short", 1, new() { Expiration = TimeSpan.FromMilliseconds(50) });
        await UntilAsync(async () => await GetAsync(cache, "short", 2) == 2);

        Assert.Equal(5 << 20, (await GetAsync(cache, "huge", new byte[5 << 20])).Length);
        await RefusedAsync(() => cache.SetAsync("huge", new byte[5 << 20]), "limit is 4194304");
        await RefusedAsync(() => cache.RemoveAsync(new string('k', 4097)), "limit is 4096");
        await RefusedAsync(() => cache.SetAsync("k", 1, tags: [new('t', 4097)]), "limit is 4096");
        await RefusedAsync(() => cache.SetAsync("k", 1, tags: Enumerable.Repeat("t", 256)), "at most 255");

        static async Task RefusedAsync(Func<ValueTask> call, string text) =>
            Assert.Matches(text, (await Assert.ThrowsAnyAsync<ArgumentException>(() => call().AsTask())).Message);
    }

    internal static ValueTask<T> GetAsync<T>(HybridCache cache, string key, T made) =>
        cache.GetOrCreateAsync<T>(key, _ => new(made), tags: ["tag"]);

    private static string CollidingWith(string key)
    {
        var index = new HybridIndex();
        index.RecordChange(key);
        return Enumerable.Range(0, int.MaxValue).Select(static i => $"{i}")
            .First(other => index.MayHaveChanged(other, [], since: 0));
    }

    [SimulatedFact]
    public async Task An_entry_of_another_type_is_a_miss()
    {
        await using Instances farm = await Instances.StartAsync(1);
        Assert.False(await HitsAsync(new { Name = "a", Count = 1 }, new { Title = "b", Count = 2 }));
        Assert.False(await HitsAsync(new { Name = "a" }, new { Name = "b", Count = 2 }));
        Assert.False(await HitsAsync(new { Name = "a", Count = 1 }, new { Name = "b" }));
        Assert.False(await HitsAsync(new[] { new { Name = "a" } }, new[] { new { Title = "b" } }));
        Assert.False(await HitsAsync(new { Length = 1 }, new Optional(null) { Count = 2 }));
        Assert.False(await HitsAsync(new { Day = DayOfWeek.Monday }, new { Day = DateTimeKind.Utc }));
        Assert.False(await HitsAsync(new { Data = "abcd" }, new { Data = new byte[1] }));
        Assert.False(await HitsAsync(DateTimeOffset.UnixEpoch, DateTime.UnixEpoch));
        Assert.False(await HitsAsync(new { Name = "a" }, "text"));
        Assert.False(await HitsAsync(new Wide((1, 2)), new Tall((1, 2))));
        Assert.True(await HitsAsync(new { A = 1, B = Enumerable.Range(0, 2) }, new { B = new int[1], A = (int?)1 }));
        Assert.True(await HitsAsync(new Optional(null) { Count = 1 }, new Optional("b") { Count = 2 }));

        async Task<bool> HitsAsync<TStored, TRead>(TStored stored, TRead fresh)
        {
            bool isMiss = false;
            await farm.Cache(1).SetAsync("key", stored);
            _ = await farm.Cache(1).GetOrCreateAsync("key", _ =>
            {
                isMiss = true;
                return new ValueTask<TRead>(fresh);
            });
            return !isMiss;
        }
    }

    private sealed record Wide((int Width, int Height) Size, Wide? Next = null);

    private sealed record Tall((int Height, int Width) Size, Tall? Next = null);

    /// <summary>Its JSON lacks some members, and has one that cannot be set.</summary>
    private sealed record Optional([property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Note)
    {
        public int Count { get; set; }

        public int Length => Note?.Length ?? 0;

        [JsonIgnore]
        public int Local { get; set; }
    }

    private sealed class SlowFactory : TaskCompletionSource<string>
    {
        internal int Runs { get; private set; }

        internal CancellationToken Token { get; private set; }

        internal ValueTask<string> RunAsync(CancellationToken token)
        {
            Token = token;
            Runs++;
            return new(Task);
        }
    }

    /// <summary>The framework orders entries and tag removals by their times, which must therefore differ.</summary>
    private sealed class TickingClock : TimeProvider, ISystemClock
    {
        private long _ticks;

        public DateTimeOffset UtcNow => Ambient.UtcNow.AddTicks(Interlocked.Increment(ref _ticks));

        public override DateTimeOffset GetUtcNow() => UtcNow;
    }
}
