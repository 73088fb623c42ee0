// Goal: a host's backup brings back what its release had dropped, and gives its cookie keys to no test.
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class RestoredContentTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Dropped_classes_documents_and_stores_come_back_from_a_backup_with_the_same_values()
    {
        bool hasExtras = true;
        void AddRelease(CoreEngineBuilder engine) => _ = hasExtras
            ? engine.AddGroup<Tally>("main").AddGroup<Tally>("notes").AddGroup<Vouchers>("vouchers")
                .AddDocument("cart").AddShardedStore()
            : engine.AddGroup<Tally>("main");

        await using var old = new HostCluster(3, AddRelease);
        await old.StartAllAsync();
        _ = await HostCluster.CommitAsync(NotesOf(old), new Add("a", 7));
        Assert.Equal(CommandStatus.Applied, (await old.Group<Vouchers>().IssueAsync()).Status);
        string[] issued = (await old.Group<Vouchers>().AllAsync()).Value!;
        Assert.Equal(Model.Outcome.Acknowledged, (await (await CartOf(old)).Counter("items").AddAsync(3)).Outcome);
        Assert.True((await old[1].GetRequiredService<ShardedStore>().PutAsync("ada", [1])).IsCommitted);
        hasExtras = false;
        for (int replica = 1; replica <= 3; replica++)
        {
            await old.StopAsync(replica);
            await old.StartAsync(replica);
        }

        await old.StartAllAsync();
        await using var restored = new HostCluster(3, AddRelease);
        (restored.Settings["Cluster"], restored.Settings["FormatIfEmpty"]) = (old.Settings["Cluster"], null);
        restored.Settings["RestoreFrom"] = await BackUpAsync(old);
        await restored.StartAllAsync();
        await Task.WhenAll(Enumerable.Range(1, 3).Select(restored.StopAsync));
        hasExtras = true;
        await restored.StartAllAsync();

        Assert.Equal(8, (await HostCluster.CommitAsync(NotesOf(restored), new Add("a"))).Reply.Value);
        Assert.Equal(issued, (await restored.Group<Vouchers>(2).AllAsync()).Value);
        Assert.Equal(3, (await (await CartOf(restored)).Counter("items").ReadAsync()).Value);
        Assert.Equal([1], await restored[3].GetRequiredService<ShardedStore>().GetAsync("ada"));
    }

    [Fact]
    public async Task A_test_gets_a_backup_without_its_cookie_keys_and_a_restore_keeps_them()
    {
        static void AddRelease(CoreEngineBuilder engine) =>
            engine.AddGroup<Tally>("notes").AddDataProtectionKeys("ring");

        await using var service = new HostCluster(1, AddRelease);
        await service.StartAllAsync();
        _ = await HostCluster.CommitAsync(NotesOf(service), new Add("a", 7));
        string cookie = service[1].GetDataProtector("login").Protect("user 7");
        string backup = await BackUpAsync(service);

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddRelease(builder.Services.UseInMemoryCoreEngine(backup).AddCoreEngine(builder.Configuration));
        using IHost test = builder.Build();
        await test.StartAsync();
        IDataProtector protector = test.Services.GetDataProtector("login");
        _ = Assert.Throws<CryptographicException>(() => protector.Unprotect(cookie));
        Assert.Equal("user 8", protector.Unprotect(protector.Protect("user 8")));
        IGroup<Tally> notes = test.Services.GetRequiredKeyedService<IGroup<Tally>>("notes");
        Assert.Equal(8, (await HostCluster.CommitAsync(notes, new Add("a"))).Reply.Value);
        await test.StopAsync();

        await using var restored = new HostCluster(1, AddRelease);
        (restored.Settings["Cluster"], restored.Settings["FormatIfEmpty"]) = (service.Settings["Cluster"], null);
        restored.Settings["RestoreFrom"] = backup;
        await restored.StartAllAsync();
        Assert.Equal("user 7", restored[1].GetDataProtector("login").Unprotect(cookie));
    }

    private static IGroup<Tally> NotesOf(HostCluster cluster) =>
        cluster[1].GetRequiredKeyedService<IGroup<Tally>>("notes");

    private static Task<Document> CartOf(HostCluster cluster) =>
        cluster[1].GetRequiredKeyedService<HostedDocument>("cart").GetAsync();

    private static async Task<string> BackUpAsync(HostCluster cluster)
    {
        string path = Path.Combine(cluster.Root, "monday.backup");
        await using FileStream file = File.Create(path);
        _ = await cluster[1].GetRequiredService<Engine>().BackupAsync(file);
        return path;
    }
}

[Replicated]
internal sealed partial class Vouchers(EngineOptions options)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={options.Directory}/vouchers.db;Pooling=False"))
{
    protected override string Schema => "CREATE TABLE vouchers (code TEXT)";

    [Command]
    public void Issue(CommandContext context) =>
        Execute("INSERT INTO vouchers VALUES ($1 || random())", $"{context.NewGuid()}");

    [Query]
    public string[] All() => [.. Query("SELECT code FROM vouchers", static row => row.GetString(0))];
}
