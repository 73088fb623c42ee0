using System;
using System.Collections.Concurrent;
using System.Data.Common;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class OutboxHostingTests
{
    [SimulatedFact]
    public async Task A_hosted_outbox_delivers_with_proofs_and_continues_after_a_restart()
    {
        GroupOptions signed = GroupOptions.Raft(Ed25519Keys.Generate(1)[0]);
        string? file = null;
        SqliteConnection Connect() => new($"Data Source={file};Pooling=false");
        await using var cluster = new HostCluster(1, engine => engine
            .AddGroup<Invoices>("shop", options => signed with { Group = options.Group })
            .AddSqlOutbox<Invoices>("shop", Connect, InsertAsync)
            .AddHttpOutbox<Invoices>("idle", new Uri("http://127.0.0.1/never-called")));
        file = Path.Combine(cluster.Root, "invoices.db");

        for (int run = 0; run < 2; run++)
        {
            await cluster.StartAllAsync();
            IGroup<Invoices> shop = cluster[1].GetRequiredKeyedService<IGroup<Invoices>>("shop");
            OutboxDispatcher outbox = cluster[1].GetRequiredKeyedService<OutboxDispatcher>("shop");
            await Task.WhenAll(Enumerable.Range(0, 2).Select(
                _ => HostCluster.CommitAsync(shop, new OutboxCommand<string>("alice"))));
            await UntilAsync(async () => (await outbox.GetStatusAsync()).ValueOrDefault() is { PendingEffects: 0 });
            Assert.NotNull(((SqlEffectSink)cluster[1].GetRequiredKeyedService<IEffectSink>("shop")).Keys);
            await cluster.StopAsync(1);
        }

        await using SqliteConnection connection = Connect();
        await connection.OpenAsync();
        await using var select = new SqliteCommand("SELECT group_concat(text) FROM invoices", connection);
        Assert.Equal("1,2,3,4", await select.ExecuteScalarAsync());
    }

    [SimulatedFact]
    public async Task The_SQL_handler_gets_a_scope_per_effect_and_the_sink_gets_its_options()
    {
        string? file = null;
        ConcurrentQueue<Scoped> scopes = [];
        await using var cluster = new HostCluster(1, engine =>
        {
            _ = engine.Services.AddScoped(_ => new Scoped());
            _ = engine.AddSqlOutbox<Invoices>(
                "shop",
                _ => new SqliteConnection($"Data Source={file};Pooling=false"),
                (services, effect, transaction, token) =>
                {
                    scopes.Enqueue(services.GetRequiredService<Scoped>());
                    return InsertAsync(effect, transaction, token);
                },
                maxBatchSize: 7,
                createsTables: false);
        });
        file = Path.Combine(cluster.Root, "invoices.db");
        await cluster.StartAllAsync();
        OutboxDispatcher outbox = await EmitTwoAsync(cluster);
        await UntilAsync(() => outbox.LastFailure is not null);
        Assert.Contains("no such table", outbox.LastFailure, StringComparison.Ordinal);

        await using var connection = new SqliteConnection($"Data Source={file};Pooling=false");
        await connection.OpenAsync();
        await using var create = new SqliteCommand(SqlEffectSink.Schema, connection);
        _ = await create.ExecuteNonQueryAsync();
        await UntilAsync(async () => (await outbox.GetStatusAsync()).ValueOrDefault() is { PendingEffects: 0 });

        Assert.InRange(scopes.Count, 2, int.MaxValue);
        Assert.Distinct(scopes);
        Assert.All(scopes, scope => Assert.True(scope.IsDisposed));
        Assert.Equal(7, cluster[1].GetRequiredKeyedService<IEffectSink>("shop").MaxBatchSize);
    }

    [Fact]
    public async Task The_HTTP_sink_takes_a_client_from_the_factory_for_each_request()
    {
        ConcurrentQueue<string> requests = [];
        int clients = 0;
        await using var cluster = new HostCluster(1, engine =>
        {
            _ = engine.Services
                .AddHttpClient("partner", client =>
                    client.DefaultRequestHeaders.Add("Client", $"{Interlocked.Increment(ref clients)}"))
                .ConfigurePrimaryHttpMessageHandler(() => new Recorder(requests));
            _ = engine.AddHttpOutbox<Invoices>(
                "shop",
                new Uri("http://127.0.0.1/{key}"),
                services => services.GetRequiredService<IHttpClientFactory>().CreateClient("partner"),
                contentType: "text/plain",
                prepare: (request, _) => request.Method = HttpMethod.Put,
                maxConcurrency: 3);
        });
        await cluster.StartAllAsync();
        _ = await EmitTwoAsync(cluster);

        await UntilAsync(() => requests.Count >= 2);
        Assert.Equal(["PUT /alice text/plain 1", "PUT /alice text/plain 2"], requests.Take(2));
        Assert.Equal(3, cluster[1].GetRequiredKeyedService<IEffectSink>("shop").MaxConcurrency);
    }

    /// <summary>The first outbox's drain ends at once, and only its cancellation lets the second one's call end.
    /// </summary>
    [SimulatedFact]
    public async Task The_host_drains_all_outboxes_at_once()
    {
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var patient = new OutboxOptions { DeliveryTimeout = TimeSpan.FromDays(1), DrainTimeout = TimeSpan.FromDays(1) };
        var first = new WaitingSink(token =>
        {
            _ = token.Register(cancelled.SetResult);
            return cancelled.Task;
        });
        var second = new WaitingSink(_ => cancelled.Task);
        await using var cluster = new HostCluster(1, engine => engine
            .AddOutbox<Invoices>("first", _ => first, patient with { DrainTimeout = TimeSpan.FromMilliseconds(1) })
            .AddOutbox<Invoices>("second", _ => second, patient));
        await cluster.StartAllAsync();
        foreach (string name in (string[])["first", "second"])
        {
            IGroup<Invoices> group = cluster[1].GetRequiredKeyedService<IGroup<Invoices>>(name);
            await HostCluster.CommitAsync(group, new OutboxCommand<string>("alice"));
        }

        await UntilAsync(() => first.IsCalled && second.IsCalled);
        await cluster.StopAsync(1).Within(TimeSpan.FromMinutes(2));
        Assert.True(cancelled.Task.IsCompleted);
    }

    private static async Task<OutboxDispatcher> EmitTwoAsync(HostCluster cluster)
    {
        IGroup<Invoices> shop = cluster[1].GetRequiredService<IGroup<Invoices>>();
        await Task.WhenAll(Enumerable.Range(0, 2).Select(
            _ => HostCluster.CommitAsync(shop, new OutboxCommand<string>("alice"))));
        return cluster[1].GetRequiredService<OutboxDispatcher>();
    }

    private static async Task InsertAsync(CertifiedEffect effect, DbTransaction transaction, CancellationToken token)
    {
        await using DbCommand insert = transaction.Connection!.CreateCommand();
        insert.Transaction = transaction;
        insert.CommandText = "CREATE TABLE IF NOT EXISTS invoices (text TEXT); INSERT INTO invoices VALUES (@text)";
        _ = insert.Parameters.Add(new SqliteParameter("@text", effect.Text));
        _ = await insert.ExecuteNonQueryAsync(token);
    }

    private sealed class WaitingSink(Func<CancellationToken, Task> wait) : IEffectSink
    {
        internal bool IsCalled { get; private set; }

        public async ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            Task call = wait(cancellationToken);
            IsCalled = true;
            await call;
            return DeliveryResult.Applied;
        }
    }

    private sealed class Scoped : IDisposable
    {
        internal bool IsDisposed { get; private set; }

        public void Dispose() => IsDisposed = true;
    }

    private sealed class Recorder(ConcurrentQueue<string> requests) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            requests.Enqueue($"{request.Method} {request.RequestUri!.AbsolutePath} "
                + $"{request.Content!.Headers.ContentType} {request.Headers.GetValues("Client").Single()}");
            return Task.FromResult(new HttpResponseMessage(HttpStatusCode.OK));
        }
    }
}

internal sealed class Invoices() : OutboxStateMachine<long, string, long>(
    0, new PlainJson<long>(), new PlainJson<string>(), new PlainJson<long>())
{
    protected override long Apply(string command, CommandContext context)
    {
        Emit(key: command, payload: $"{State + 1}");
        return ++State;
    }
}
