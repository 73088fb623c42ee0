using System;
using System.Linq;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>Web applications with the three services, on engines that a test can partition.</summary>
internal sealed class Instances(InMemoryCluster network, HostCluster hosts) : IAsyncDisposable
{
    internal static readonly TimeSpan Patient = TimeSpan.FromMinutes(1);

    internal static readonly RateLimitOptions Ten =
        new() { TokenLimit = 10, TokensPerPeriod = 2, ReplenishmentPeriod = TimeSpan.FromHours(1), Timeout = Patient };

    internal InMemoryCluster Network => network;

    internal HostCluster Hosts => hosts;

    public async ValueTask DisposeAsync()
    {
        await hosts.DisposeAsync();
        await network.DisposeAsync();
    }

    internal static void AddServices(CoreEngineBuilder engine, TimeSpan timeout, Read level = default) => engine
        .AddHybridCache(options: new() { Timeout = timeout, Read = level })
        .AddRateLimit("ten", Ten with { Timeout = timeout }, static http => http.Request.Query["key"])
        .AddRateLimit("share", Ten with { Timeout = timeout, UseLocalShareWithoutQuorum = true })
        .AddSignalRBackplane().Services.AddSignalR().AddMessagePackProtocol();

    internal static async Task<Instances> StartAsync(
        int size, TimeSpan? timeout = null, Read level = default, Action<CoreEngineBuilder>? add = null)
    {
        var network = await InMemoryCluster.StartAsync(size, static it => it with { ProposalTimeout = Patient });
        var hosts = new HostCluster(size, engine =>
        {
            AddServices(engine, timeout ?? Patient, level);
            add?.Invoke(engine);
            engine.Services.AddSingleton(all => network[all.GetRequiredService<EngineOptions>().Replica]);
        })
        {
            Map = static app =>
            {
                app.UseRateLimiter();
                app.MapHub<ChatHub>("/chat");
                app.MapGet("/", static () => "ok").RequireRateLimiting("ten");
                app.MapGet("/free", static () => "ok");
            },
        };
        await hosts.StartAllAsync();
        return new(network, hosts);
    }

    internal HybridCache Cache(int id) => hosts[id].GetRequiredService<HybridCache>();

    internal HubLifetimeManager<ChatHub> Hub(int id) => hosts[id].GetRequiredService<HubLifetimeManager<ChatHub>>();

    internal PartitionedRateLimiter<string> Limiter(int id, string policy = "ten") =>
        hosts[id].GetRequiredKeyedService<PartitionedRateLimiter<string>>(policy);

    internal async Task<RecordingClient> ConnectAsync(int id, RecordingClient? client = null)
    {
        client ??= new($"client-{id}");
        await Hub(id).OnConnectedAsync(client);
        return client;
    }

    internal static async Task<int> CountGrantsAsync(int requests, Func<int, ValueTask<RateLimitLease>> acquire) =>
        (await Task.WhenAll(Enumerable.Range(0, requests).Select(i => acquire(i).AsTask()))).Count(it => it.IsAcquired);
}
