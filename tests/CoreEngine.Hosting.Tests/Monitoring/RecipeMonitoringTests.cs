// Goal: health and the dashboard show outboxes, locks and feeds. Method: a web host whose sink fails.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

public sealed class RecipeMonitoringTests
{
    [Fact]
    public async Task A_full_outbox_with_a_parked_key_is_degraded_across_a_restart_until_it_is_purged()
    {
        const string Key = "bad\nkey";
        await using HostCluster cluster = await StartAsync();
        await SendAsync(cluster, [.. Enumerable.Repeat(Key, 10)]);
        Assert.True((await cluster[1].GetRequiredKeyedService<Group>("mail").SnapshotAsync()).IsTaken);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);

        string text = await UntilDegradedAsync(cluster, "parked key(s), such as \"bad\\nkey\"");
        Assert.Contains("mail: the outbox is full and refuses commands", text, StringComparison.Ordinal);
        Assert.Contains("PurgeAsync", text, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', text);
        Assert.Equal(HealthStatus.Healthy, (await cluster.CheckAsync(1, "live")).Status);

        OutboxResult purged = await cluster[1].GetRequiredService<OutboxDispatcher>().PurgeAsync(Key);
        Assert.Equal(CommandStatus.Applied, purged.Status);
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
    }

    [Fact]
    public async Task An_unavailable_sink_is_degraded_until_it_is_back()
    {
        await using HostCluster cluster = await StartAsync();
        await SendAsync(cluster, "alice");
        string text = await UntilDegradedAsync(cluster, "Connection refused");
        Assert.Contains("cannot deliver", text, StringComparison.Ordinal);

        ((Sink)cluster[1].GetRequiredKeyedService<IEffectSink>("mail")).IsUp = true;
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_feed_at_its_limit_of_consumers_is_degraded()
    {
        await using HostCluster cluster = await StartAsync();
        LockProvider locks = cluster[1].GetRequiredService<LockProvider>();
        await using LockHandle held = await locks.CreateLock("a").AcquireAsync();
        Group group = cluster[1].GetRequiredKeyedService<Group>("locks");
        List<IAsyncEnumerator<FeedItem>> consumers = [];
        while (consumers.Count < 4096)
        {
            consumers.Add(group.ReadFeedAsync().GetAsyncEnumerator());
            Assert.True(await consumers[^1].MoveNextAsync());
        }

        _ = await UntilDegradedAsync(cluster, "locks: the change feed refuses further consumers");
        await consumers[0].DisposeAsync();
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        GC.KeepAlive(consumers);
    }

    [Fact]
    public async Task A_nearly_full_lock_table_is_degraded()
    {
        await using HostCluster cluster = await StartAsync();
        LockProvider locks = cluster[1].GetRequiredService<LockProvider>();
        List<LockHandle> held = [];
        foreach (int[] names in Enumerable.Range(0, 14_746).Chunk(500))
        {
            held.AddRange(await Task.WhenAll(names.Select(n => locks.CreateLock($"{n}").AcquireAsync().AsTask())));
        }

        _ = await UntilDegradedAsync(cluster, "locks: the lock table is nearly full");
        await held[0].DisposeAsync();
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        GC.KeepAlive(held);
    }

    [Fact]
    public Task The_data_has_rows_for_the_outbox_the_locks_and_the_feed() => WithLoadAsync("<b>", async cluster =>
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        (string json, JsonNode? status) = ("", null);
        await UntilAsync(async () =>
        {
            json = await http.GetStringAsync(new Uri(cluster.UrlOf(1), "coreengine?format=json"));
            status = JsonNode.Parse(json)!;

            // Both depend on reads with a short timeout.
            return status["recipes"]![1]!["locks"] is not null && (string?)status["selected"]!["health"] == "Degraded";
        });

        (JsonNode mail, JsonNode locks) = (status!["recipes"]![0]!, status["recipes"]![1]!["locks"]!);
        Assert.Equal("4 1 0.4", Join(mail["outbox"]!, "pendingEffects", "parkedEffects", "usage"));
        Assert.Equal("bad<b> 3 No such address: bad<b>", Join(mail["keys"]![0]!, "key", "effects", "parked"));
        Assert.Equal(1, (int)mail["consumers"]!);
        Assert.InRange((long)mail["lag"]!, 3, 1000);
        Assert.Equal(
            [" 2 1", "<b> 1 1", "nightly-report 1 0"],
            locks.AsArray().Select(static row => Join(row!, "name", "holders", "waiters")));
        Assert.DoesNotContain("<b>", json, StringComparison.Ordinal);
        Assert.DoesNotContain("payload", json, StringComparison.OrdinalIgnoreCase);

        static string Join(JsonNode row, params string[] names) => string.Join(' ', names.Select(name => row[name]));
    });

    /// <summary>Runs a check beside a parked key, a waiter for a lock and a feed consumer that lags.</summary>
    internal static async Task WithLoadAsync(string name, Func<HostCluster, Task> check)
    {
        await using HostCluster cluster = await StartAsync();
        await SendAsync(cluster, $"bad{name}", $"bad{name}", $"bad{name}", "alice");
        _ = await UntilDegradedAsync(cluster, "parked");
        await using IAsyncEnumerator<FeedItem> feed =
            cluster[1].GetRequiredKeyedService<Group>("mail").ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());

        LockProvider locks = cluster[1].GetRequiredService<LockProvider>();
        await using LockHandle other = await locks.CreateLock("nightly-report").AcquireAsync();
        LockHandle held = await locks.CreateLock(name).AcquireAsync();
        Task<LockHandle> waiting = locks.CreateLock(name).AcquireAsync().AsTask();
        await UntilAsync(async () => (await locks.ListAsync()).Count == 3);
        await check(cluster);
        await held.DisposeAsync();
        await (await waiting).DisposeAsync();
    }

    private static async Task<HostCluster> StartAsync()
    {
        var options = new OutboxOptions
        {
            OverdueAfter = TimeSpan.FromMilliseconds(1),
            MaxRetryDelay = TimeSpan.FromMilliseconds(100),
        };
        var cluster = new HostCluster(1, engine => engine.AddOutbox<Letters>("mail", _ => new Sink(), options)
            .AddLocks(options: new() { LeaseDuration = TimeSpan.FromMinutes(10) }))
        {
            Map = static app => app.MapCoreEngineDashboard().AllowAnonymous(),
        };
        await cluster.StartAllAsync();
        return cluster;
    }

    private static async Task SendAsync(HostCluster cluster, params string[] keys)
    {
        foreach (OutboxCommand<string> key in keys)
        {
            Assert.Equal(CommandStatus.Applied, (await HostCluster.CommitAsync(cluster.Group<Letters>(), key)).Status);
        }
    }

    private static async Task<string> UntilDegradedAsync(HostCluster cluster, string cause)
    {
        HealthReportEntry entry = default;
        await UntilAsync(async () => (entry = await cluster.CheckAsync(1, "ready")).Status == HealthStatus.Degraded
            && entry.Description!.Contains(cause, StringComparison.Ordinal));
        return entry.Description!;
    }

    private sealed class Letters() : OutboxStateMachine<long, string, long>(
        0, new PlainJson<long>(), new PlainJson<string>(), new PlainJson<long>(),
        new() { MaxEffects = 10, HeadroomEffects = 1 })
    {
        protected override long Apply(string command, CommandContext context)
        {
            Emit(command, "payload");
            return ++State;
        }
    }

    private sealed class Sink : IEffectSink
    {
        internal bool IsUp { get; set; }

        public int MaxBatchSize => 1;

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken) => new(
            batch[0].Key.StartsWith("bad", StringComparison.Ordinal)
                ? new DeliveryResult(DeliveryStatus.Rejected, $"No such address: {batch[0].Key}")
                : IsUp ? DeliveryResult.Applied : new(DeliveryStatus.Unavailable, "Connection refused"));
    }
}
