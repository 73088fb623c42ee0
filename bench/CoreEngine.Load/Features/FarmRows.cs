using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Hosting;
using CoreEngine.Load.Peers;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using RedisRateLimiting;
using StackExchange.Redis;

namespace CoreEngine.Load.Features;

/// <summary>Compares the web farm's services on three hosts in this process with three that share one Redis.</summary>
internal sealed class FarmRows(FeatureRun run, WebApplication[] ours, WebApplication[] theirs)
{
    private const int Instances = 3;
    private const double RoundSeconds = 0.5;
    private const int Tokens = 1_000_000;

    private static readonly string[] Keys = [.. Enumerable.Range(0, 1000).Select(static i => $"product:{i:D8}")];
    private static readonly string Value = new('x', 256);
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly int _callers = (int)run.Size;

    internal static async Task RunAsync(FeatureRun run)
    {
        IPEndPoint[] addresses = FreePorts.Addresses(Instances);
        using var redis = new RedisServers(run.PathOf("redis"), replicas: 0, run.Stop);
        await redis.StartAsync();
        WebApplication[] ours = [.. Enumerable.Range(1, Instances)
            .Select(id => SocketClients.Serve(run.Home, it => AddOurs(CacheRows.AddEngine(it, id, addresses))))];
        WebApplication[] theirs =
            [.. ours.Select(_ => SocketClients.Serve(run.Home, it => AddRedis(it, $"{redis.Primary}")))];
        try
        {
            await Task.WhenAll(ours.Concat(theirs).Select(host => host.StartAsync(run.Stop)));
            await Task.WhenAll(ours.SelectMany(static it => it.Services.GetKeyedServices<Group>(KeyedService.AnyKey))
                .Select(group => group.WaitForLeaderAsync(run.Stop)));
            await new FarmRows(run, ours, theirs).MeasureAsync();
        }
        finally
        {
            await Task.WhenAll(ours.Concat(theirs).Select(static it => it.DisposeAsync().AsTask()));
        }
    }

    private static void AddOurs(CoreEngineBuilder engine) => engine
        .AddHybridCache("default").AddHybridCache("local", new() { Read = Read.Local })
        .AddRateLimit("limit", new() { TokenLimit = Tokens, TokensPerPeriod = Tokens, ReplenishmentPeriod = Hour })
        .AddSignalRBackplane();

    private static void AddRedis(WebApplicationBuilder builder, string address)
    {
        builder.Services.AddStackExchangeRedisCache(it => it.Configuration = address).AddHybridCache();
        builder.Services.AddSignalR().AddStackExchangeRedis(address);
        builder.Services.AddSingleton<IConnectionMultiplexer>(_ => ConnectionMultiplexer.Connect(address));
        builder.Services.AddKeyedSingleton("limit", (all, _) => PartitionedRateLimiter.Create<string, string>(key =>
            RedisRateLimitPartition.GetTokenBucketRateLimiter(key, _ => new()
            {
                ConnectionMultiplexerFactory = all.GetRequiredService<IConnectionMultiplexer>,
                TokenLimit = Tokens,
                TokensPerPeriod = Tokens,
                ReplenishmentPeriod = Hour,
            })));
    }

    private static T[] All<T>(IHost[] hosts, string? key = null)
        where T : notnull => [.. hosts.Select(it => it.Services.GetRequiredKeyedService<T>(key))];

    private async Task MeasureAsync()
    {
        await CompareAsync(
            "cache hits, default level",
            await HitsAsync(All<HybridCache>(ours, "default"), default, _callers),
            await HitsAsync(All<HybridCache>(theirs), HybridCacheEntryFlags.DisableLocalCache, _callers),
            target: 3);

        // These calls complete at once, so one caller keeps a core busy.
        await CompareAsync(
            "cache hits, local level",
            await HitsAsync(All<HybridCache>(ours, "local"), default, callers: 1),
            await HitsAsync(All<HybridCache>(theirs), default, callers: 1),
            target: 0.7);
        await CompareAsync("messages delivered", await CountedAsync(ours), await CountedAsync(theirs), target: 1.5);
        await using (var clients = new SocketClients())
        {
            await CompareAsync(
                "messages delivered over WebSockets",
                await OnSocketsAsync(ours, clients),
                await OnSocketsAsync(theirs, clients),
                target: 1.3);
        }

        await CompareAsync("permits granted", Permits(ours), Permits(theirs), target: 1.5);
        (double engine, double redis) = (await BacklogMiBAsync(ours), await BacklogMiBAsync(theirs));
        run.Print($"  heap of 2 MB for 100 slow clients: CoreEngine {engine:F1} MiB, Redis {redis:F1} MiB; "
            + $"{engine / redis:F2}; target at most 2: {Verdict.Of(engine <= 2 * redis)}");

        PartitionedRateLimiter<string> limiter = All<PartitionedRateLimiter<string>>(ours, "limit")[0];
        await GrowAsync("the rate limits", key => limiter.AcquireAsync(key).AsTask());
        HybridCache cache = All<HybridCache>(ours, "default")[0];
        await GrowAsync("the cache, each with its own tag", key => cache.SetAsync(key, Value, tags: [key]).AsTask());
    }

    private async Task GrowAsync(string name, Func<string, Task> use)
    {
        long before = GC.GetTotalMemory(forceFullCollection: true);
        foreach (int[] numbers in Enumerable.Range(0, 1_000_000).Chunk(1000))
        {
            await Task.WhenAll(numbers.Select(number => use($"key:{number}")));
        }

        long bytes = (GC.GetTotalMemory(forceFullCollection: true) - before) / Instances;
        run.Print($"  a million keys in {name}: {bytes >> 20} MiB of heap on each instance");
    }

    private async Task CompareAsync(string name, Func<Task<long>> engine, Func<Task<long>> redis, double target)
    {
        var runner = new Runner<Throughput>(int.Max(1, (int)(run.Seconds / RoundSeconds))) { WarmUpRounds = 7 };
        runner.Add("CoreEngine", () => Throughput.OfAsync(engine));
        runner.Add("Redis", () => Throughput.OfAsync(redis));
        await runner.RunAsync(run.Stop);
        var ratio = runner.Ratio("CoreEngine", "Redis", static it => it.Rate);
        string rates =
            string.Join(", ", runner.Names.Select(side => $"{side} {runner.Of(side, it => it.Rate).Median:N0}/s"));
        run.Print($"  {name}: {rates}; {ratio}; target {target}: {Verdict.Of(ratio.Median >= target)}");
    }

    private static Func<Task<long>> Round<T>(T[] instances, int callers, Func<T, string, ValueTask<bool>> call)
    {
        int started = 0;
        return () => OverheadRows.RoundAsync(callers, RoundSeconds, async stop =>
        {
            T instance = instances[started++ % instances.Length];
            long count = 0;
            for (; !stop.IsCancellationRequested; count++)
            {
                if (!await call(instance, Keys[Random.Shared.Next(Keys.Length)]))
                {
                    throw new IOException($"{instance} missed a key or refused a permit");
                }
            }

            return count;
        });
    }

    private static async Task<Func<Task<long>>> HitsAsync(HybridCache[] all, HybridCacheEntryFlags flags, int callers)
    {
        var options = new HybridCacheEntryOptions { Flags = flags, Expiration = Hour };
        await Task.WhenAll(all.SelectMany(cache => Keys.Select(key => cache.SetAsync(key, Value, options).AsTask())));
        return Round(all, callers, async (cache, key) =>
            await cache.GetOrCreateAsync<string>(key, static _ => new(""), options) is not "");
    }

    private Func<Task<long>> Permits(IHost[] hosts) => Round(
        All<PartitionedRateLimiter<string>>(hosts, "limit"),
        _callers,
        static async (limiter, key) => (await limiter.AcquireAsync(key)).IsAcquired);

    /// <summary>One instance sends 20,000 small messages to another's clients, which read 50 kB a second.</summary>
    private async Task<double> BacklogMiBAsync(WebApplication[] hosts)
    {
        const int Clients = 100;
        const int Messages = 20_000;
        await using var clients = new SocketClients();
        long received = 0;
        for (int i = 0; i < Clients; i++)
        {
            _ = await clients.ConnectAsync(hosts[1], () => Interlocked.Increment(ref received), isSlow: true, run.Stop);
        }

        var hub = hosts[0].Services.GetRequiredService<HubLifetimeManager<SocketClients.FeedHub>>();
        long before = GC.GetTotalMemory(forceFullCollection: true);
        foreach (int[] numbers in Enumerable.Range(0, Messages).Chunk(200))
        {
            await Task.WhenAll(numbers.Select(i => hub.SendAllAsync("Item", [1, i, Value[..50]], run.Stop)));
        }

        await Task.Delay(TimeSpan.FromSeconds(1), run.Stop);
        long bytes = GC.GetTotalMemory(forceFullCollection: true) - before;
        return Volatile.Read(ref received) is > 0 and < Clients * Messages / 2
            ? bytes / (1024.0 * 1024)
            : throw new IOException($"the clients got {received} messages, so most did not wait. Use a quiet machine");
    }

    private Task<Func<Task<long>>> CountedAsync(IHost[] hosts) => MessagesAsync<ChatHub>(hosts, async (i, count) =>
    {
        await All<HubLifetimeManager<ChatHub>>(hosts)[i].OnConnectedAsync(new CountingClient($"{i}", count));
        return $"{i}";
    });

    private Task<Func<Task<long>>> OnSocketsAsync(WebApplication[] hosts, SocketClients clients) =>
        MessagesAsync<SocketClients.FeedHub>(
            hosts, (i, count) => clients.ConnectAsync(hosts[i], count, isSlow: false, run.Stop));

    /// <summary>Each instance in turn sends a burst, and waits until the other instances' clients have it.</summary>
    /// <param name="hosts">The instances.</param>
    /// <param name="connect">Gives an instance a client that counts its messages, and returns the client's ID.</param>
    private async Task<Func<Task<long>>> MessagesAsync<THub>(IHost[] hosts, Func<int, Action, Task<string>> connect)
        where THub : Hub
    {
        HubLifetimeManager<THub>[] hubs = All<HubLifetimeManager<THub>>(hosts);
        var delivered = new TaskCompletionSource();
        int missing = 0;
        string[] ids = new string[Instances];
        for (int i = 0; i < Instances; i++)
        {
            ids[i] = await connect(i, Count);
        }

        return () => OverheadRows.RoundAsync(1, RoundSeconds, async stop =>
        {
            long bursts = 0;
            for (; !stop.IsCancellationRequested; bursts++)
            {
                delivered = new(TaskCreationOptions.RunContinuationsAsynchronously);
                missing = _callers * (Instances - 1);
                long sender = bursts % Instances;
                await Task.WhenAll(Enumerable.Range(0, _callers)
                    .Select(_ => hubs[sender].SendAllExceptAsync("m", [Value], [ids[sender]], default)));
                await delivered.Task.WaitAsync(TimeSpan.FromSeconds(30), run.Stop);
            }

            return bursts * _callers * (Instances - 1);
        });

        void Count()
        {
            if (Interlocked.Decrement(ref missing) == 0)
            {
                delivered.SetResult();
            }
        }
    }

    [SuppressMessage("Performance", "CA1812", Justification = "it only names the hub")]
    private sealed class ChatHub : Hub;

    /// <summary>Has no socket, which would cost both sides the same.</summary>
    [SuppressMessage("Reliability", "CA2000", Justification = "the connection holds only memory")]
    private sealed class CountingClient(string id, Action count)
        : HubConnectionContext(new DefaultConnectionContext(id), new(), NullLoggerFactory.Instance)
    {
        public override IHubProtocol Protocol { get; set; } = new JsonHubProtocol();

        public override ValueTask WriteAsync(SerializedHubMessage message, CancellationToken cancellationToken)
        {
            _ = message.GetSerializedMessage(Protocol);
            count();
            return default;
        }
    }
}
