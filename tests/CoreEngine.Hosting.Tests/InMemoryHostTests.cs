using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Sharding;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Tests applications as their authors would, with settings that describe a real deployment.</summary>
public sealed class InMemoryHostTests
{
    private static readonly Dictionary<string, string?> Production = new()
    {
        ["CoreEngine:Cluster"] = "shop",
        ["CoreEngine:Replica"] = "3",
        ["CoreEngine:Directory"] = "must-not-be-created",
        ["CoreEngine:Join"] = "true",
        ["CoreEngine:RestoreFrom"] = "missing.backup",
        ["CoreEngine:Peers:1"] = "127.0.0.1:1",
        ["CoreEngine:Peers:2"] = "127.0.0.1:2",
        ["CoreEngine:Peers:3"] = "127.0.0.1:3",
        ["CoreEngine:TransportSecurity:CertificateFile"] = "missing.pem",
        ["CoreEngine:ProposalTimeout"] = "1m",
        ["CoreEngine:Shards"] = "2",
        ["CoreEngine:Groups:shop:Protocol"] = "HotStuff",
        ["CoreEngine:Groups:shop:Keys"] = "missing-keys",
        ["CoreEngine:Groups:shop:HotStuff:RoundsPerLeader"] = "5",
        ["CoreEngine:Groups:shop:InitialMembers:0"] = "2",
        ["CoreEngine:Groups:shop:Join"] = "true",
    };

    [Fact]
    public async Task Factories_of_the_sample_run_in_parallel_share_nothing_and_leave_nothing()
    {
        string[] directories = await Task.WhenAll(Enumerable.Range(1, 3).Select(n => Task.Run(async () =>
        {
            await using var factory = new WebApplicationFactory<Program>();
            WebApplicationFactory<Program> app = factory.WithWebHostBuilder(static web => web.UseInMemoryCoreEngine());
            using HttpClient http = app.CreateClient();
            var order = new { item = "tea", quantity = n };
            using HttpResponseMessage placed = await http.PutAsJsonAsync("/orders/a", order);
            Assert.Equal(HttpStatusCode.OK, placed.StatusCode);
            Assert.Equal(n, (int)Assert.Single((await http.GetFromJsonAsync<JsonArray>("/orders"))!)!["quantity"]!);
            string directory = app.Services.GetRequiredService<EngineOptions>().Directory;
            Assert.True(File.Exists(Path.Combine(directory, "orders.db")));
            return directory;
        })));

        // The application's own thread may be the one that disposes the host.
        await UntilAsync(() => !directories.Any(Directory.Exists));
    }

    [Fact]
    public async Task All_parts_work_at_once_whatever_the_deployment_is()
    {
        var delivered = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        using IHost host = await StartAsync(engine => engine
            .AddSqlOutbox<Invoices>(
                "shop",
                static () => new SqliteConnection("Data Source=:memory:"),
                (effect, _, _) => Task.FromResult(delivered.TrySetResult(effect.Text)))
            .AddGroup<Tally>(
                "tally",
                static it => GroupOptions.HotStuff(Ed25519Keys.Generate(1, 2, 3, 4)[2]) with { Group = it.Group })
            .AddLocks()
            .AddDocument("carts")
            .AddShardedStore(options: new() { ReplicasPerGroup = 3, MapReplicas = [2, 3] }));

        IGroup<Invoices> shop = host.Services.GetRequiredService<IGroup<Invoices>>();
        CommandResult<long> invoice = await shop.ProposeAsync(new OutboxCommand<string>("alice"));
        Assert.Equal(1, invoice.Reply);
        Assert.Equal("1", await delivered.Task.WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.NotNull((await shop.Group.GetProofAsync(invoice.Receipt.Coordinate)).Proof);
        IGroup<Tally> tally = host.Services.GetRequiredService<IGroup<Tally>>();
        Assert.Equal(1, (await tally.ProposeAsync(new Add("a"))).Reply.Value);
        LockProvider locks = host.Services.GetRequiredService<LockProvider>();
        await using LockHandle held = await locks.CreateLock("a").AcquireAsync();
        ShardedStore store = host.Services.GetRequiredService<ShardedStore>();
        Assert.Equal(Outcome.Committed, (await store.PutAsync("a", "1"u8)).Outcome);
        _ = await host.Services.GetRequiredService<HostedDocument>().GetAsync();
        HealthCheckService health = host.Services.GetRequiredService<HealthCheckService>();
        await UntilAsync(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Healthy);
        Assert.Equal(TimeSpan.FromMinutes(1), host.Services.GetRequiredService<EngineOptions>().ProposalTimeout);
        Assert.False(Directory.Exists(Path.Combine(AppContext.BaseDirectory, "must-not-be-created")));
    }

    [Fact]
    public async Task Mistakes_in_the_settings_are_still_reported()
    {
        OptionsValidationException error = await Assert.ThrowsAnyAsync<OptionsValidationException>(
            () => StartAsync(static engine => engine.AddGroup<Tally>("renamed")));
        Assert.Contains("CoreEngine:Groups:shop", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_test_starts_from_a_backup_of_another_cluster(bool isHotStuff)
    {
        var keys = Ed25519Keys.Generate(1, 2, 3, 4);
        await using var cluster = await InMemoryCluster.StartAsync(4, static options => options with
        {
            Shards = 2,
            ProposalTimeout = TimeSpan.FromMinutes(1),
        });
        var hotStuff = new HotStuffOptions { AllowUnauthenticatedPeers = true };
        Group[] groups = await Task.WhenAll(keys.Select(async own => await cluster[own.Replica].OpenGroupAsync(
            "shop", new Tally(), isHotStuff ? GroupOptions.HotStuff(own, hotStuff) : GroupOptions.Raft(own))));
        _ = await HostCluster.CommitAsync(groups[0].As<Tally>(), new Add("tea", 5));
        string path = Path.GetTempFileName();
        await using var file = new FileStream(
            path, FileMode.Open, FileAccess.Write, FileShare.Read, 0, FileOptions.DeleteOnClose);
        _ = await cluster[1].BackupAsync(file);

        using IHost host = await StartAsync(
            static engine => engine.AddGroup<Tally>("shop", static options => options with { Group = 1 }), path);

        IGroup<Tally> restored = host.Services.GetRequiredService<IGroup<Tally>>();
        Assert.Equal(6, (await restored.ProposeAsync(new Add("tea"))).Reply.Value);
    }

    [Fact]
    public async Task A_test_starts_from_a_backup_with_fewer_shards_and_a_pinned_group()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        Group group = await cluster[1].OpenGroupAsync("shop", new Tally(), GroupOptions.Raft());
        _ = await HostCluster.CommitAsync(group.As<Tally>(), new Add("tea", 5));
        using var scratch = new ScratchDirectory();
        await using (FileStream file = File.Create(scratch.Sub("backup")))
        {
            _ = await cluster[1].BackupAsync(file);
        }

        using IHost host = await StartAsync(
            static engine => engine.AddGroup<Tally>("shop", static options => options with { Group = 1, Shard = 0 }),
            scratch.Sub("backup"));

        var after = await host.Services.GetRequiredService<IGroup<Tally>>().ProposeAsync(new Add("tea"));
        Assert.Equal(6, after.Reply.Value);
    }

    [Fact]
    public async Task A_test_starts_from_a_backup_of_a_store_on_several_replicas()
    {
        var options = new ShardedStoreOptions
        {
            InitialRanges = [new(new(default, "m"), [1]), new(new("m", null), [2])],
            Timeout = TimeSpan.FromMinutes(1),
        };
        await using var cluster = await InMemoryCluster.StartAsync(2, static it => it with { Shards = 2 });
        await using ShardedStore first = await ShardedStore.OpenAsync(cluster[1], "store", options);
        await using ShardedStore second = await ShardedStore.OpenAsync(cluster[2], "store", options);
        Assert.True((await first.PutAsync("ada", [1])).IsCommitted);
        Assert.True((await second.PutAsync("zoe", [2])).IsCommitted);
        string path = Path.GetTempFileName();
        await using var file = new FileStream(
            path, FileMode.Open, FileAccess.Write, FileShare.Read, 0, FileOptions.DeleteOnClose);
        _ = await cluster[1].BackupAsync(file);

        using var log = new WarningLog();
        using IHost host = await StartAsync(
            engine => engine.AddGroup<Tally>("shop").AddShardedStore(options: options)
                .Services.AddSingleton<ILoggerProvider>(log),
            path);
        Assert.DoesNotContain("StoredButNotAdded", log.Events);

        ShardedStore restored = host.Services.GetRequiredService<ShardedStore>();
        Assert.Equal([1], await restored.GetAsync("ada"));
        Assert.Equal([2], await restored.GetAsync("zoe"));
    }

    private static async Task<IHost> StartAsync(Action<CoreEngineBuilder> add, string? backup = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(Production);
        add(builder.Services.UseInMemoryCoreEngine(backup).AddCoreEngine(builder.Configuration));
        IHost host = builder.Build();
        try
        {
            await host.StartAsync();
            return host;
        }
        catch (OptionsValidationException)
        {
            host.Dispose();
            throw;
        }
    }
}
