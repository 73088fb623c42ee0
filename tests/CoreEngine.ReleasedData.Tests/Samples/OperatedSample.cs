using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Hosting;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Hosts with a group, a store and named documents, which are written before and after an operator's work.
/// </summary>
/// <param name="name"><c>zones</c> is a grid of three zones, <c>raised-shards</c> was restored into three shards, and
/// in <c>healed</c> replica 3 lost its disk.</param>
internal sealed class OperatedSample(string name, string root)
{
    private readonly int _port = FreePorts.Find(1)[0];
    private readonly int _replicas = name == "raised-shards" ? 1 : 3;
    private readonly int _finalShards = name == "raised-shards" ? 3 : 1;

    private string BackupFile => Path.Combine(root, "backup");

    /// <summary>Ends the process without stopping the hosts, as in a crash.</summary>
    internal async Task WriteAsync()
    {
        IHost[] hosts = await StartAllAsync(shards: 1);
        _ = await Task.WhenAll(hosts.Select(static async it => await EngineOf(it).Documents.OpenAsync("shared")));
        await FillAsync(hosts[^1], "before");
        switch (name)
        {
            case "zones":
                await UntilAsync(() => Task.FromResult(ShopOf(hosts[0]).Group.Members.GridFailures == 1));
                await SnapshotAsync(ShopOf(hosts[0]).Group);
                break;
            case "raised-shards":
                await BackUpAsync(hosts[0]);
                hosts[0] = await WipeAsync(hosts[0]);
                break;
            default:
                hosts[2] = await WipeAsync(hosts[2]);
                await UntilAsync(() => Task.FromResult(IsHealed(hosts)));
                break;
        }

        await FillAsync(hosts[^1], "after");
        Environment.Exit(0);
    }

    /// <summary>Run this on a copy, as <see cref="SampleCluster.BackUpAsync"/> explains.</summary>
    internal async Task BackUpAsync() => await BackUpAsync((await StartAllAsync(_finalShards))[0]);

    /// <summary>Restores the backup if there is no data directory.</summary>
    internal async Task CheckAsync()
    {
        for (int restarts = 0; restarts < 2; restarts++)
        {
            Console.WriteLine($"== after {restarts} restarts");
            IHost[] hosts = await StartAllAsync(_finalShards);
            foreach (IHost host in hosts)
            {
                await PrintAsync(host);
            }

            await FillAsync(hosts[^1], $"new{restarts}");
            await Task.WhenAll(hosts.Select(StopAsync));
        }
    }

    private static Engine EngineOf(IHost host) => host.Services.GetRequiredService<Engine>();

    private static IGroup<MemoryShop> ShopOf(IHost host) => host.Services.GetRequiredService<IGroup<MemoryShop>>();

    private static ShardedStore StoreOf(IHost host) => host.Services.GetRequiredService<ShardedStore>();

    private static bool IsHealed(IHost[] hosts) => hosts.All(static it => EngineOf(it).PendingReplicaChange is null)
        && ShopOf(hosts[0]).Group.Members.Members.Any(it => it.Incarnation == EngineOf(hosts[2]).Incarnation);

    private static async Task PrintAsync(IHost host)
    {
        Engine engine = EngineOf(host);
        IGroup<MemoryShop> shop = ShopOf(host);
        Console.WriteLine($"replica {engine.Replica}: {await QueryAsync(shop, static it => it.Describe())}");
        Membership members = shop.Group.Members;
        IEnumerable<string> rows = members.Members.Select(static it => $"{it.Replica} {it.Kind} [{it.Zone}]");
        Console.WriteLine($"members: {string.Join(", ", rows)}; grid: [{members.GridFailures}]");
        await foreach ((StoreKey key, byte[] value) in StoreOf(host).OpenSnapshot().ScanAsync(KeyRange.All))
        {
            Console.WriteLine($"{key} = {Encoding.UTF8.GetString(value)}");
        }

        foreach (string title in await engine.Documents.ListAsync())
        {
            Document document = await engine.Documents.OpenAsync(title);
            Console.WriteLine($"{title}: {(await document.Counter("count").ReadAsync()).Value}");
        }
    }

    private static async Task StopAsync(IHost host)
    {
        await host.StopAsync();
        host.Dispose();
    }

    private async Task FillAsync(IHost host, string key)
    {
        await ReadyAsync(ShopOf(host).Group);
        var once = IdempotencyKey.Of(Encoding.UTF8.GetBytes(key), TimeSpan.FromDays(1));
        ShopCommand command = new Stock { Item = key, Amount = 2 };
        Expect(CommandStatus.Applied, (await ShopOf(host).ProposeAsync(command, once)).Status);
        Expect(true, (await StoreOf(host).PutAsync(key, Encoding.UTF8.GetBytes($"value {key}"))).IsCommitted);
        foreach (string title in (string[])["shared", $"{key}/a", $"{key}/b", $"{key}/c"])
        {
            Document document = await EngineOf(host).Documents.OpenAsync(title);
            Expect(Outcome.Acknowledged, (await document.Counter("count").AddAsync(1, copies: _replicas)).Outcome);
        }
    }

    private async Task BackUpAsync(IHost host)
    {
        await PrintAsync(host);
        await using FileStream backup = File.Create(BackupFile);
        _ = await EngineOf(host).BackupAsync(backup);
    }

    private async Task<IHost> WipeAsync(IHost host)
    {
        int id = (int)EngineOf(host).Replica;
        await StopAsync(host);
        Directory.Delete(Path.Combine(root, $"replica-{id}"), recursive: true);
        return await StartAsync(id, _finalShards);
    }

    private Task<IHost[]> StartAllAsync(int shards) =>
        Task.WhenAll(Enumerable.Range(1, _replicas).Select(id => Task.Run(() => StartAsync(id, shards))));

    private async Task<IHost> StartAsync(int id, int shards)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        var settings = new Dictionary<string, string?>
        {
            ["CoreEngine:Cluster"] = name,
            ["CoreEngine:Replica"] = $"{id}",
            ["CoreEngine:Replicas"] = $"{_replicas}",
            ["CoreEngine:Address"] = $"127.0.4.{{id}}:{_port}",
            ["CoreEngine:Directory"] = Path.Combine(root, $"replica-{id}"),
            ["CoreEngine:FormatIfEmpty"] = "true",
            ["CoreEngine:Shards"] = $"{shards}",
            ["CoreEngine:SegmentBytes"] = "1048576",
            ["CoreEngine:ProposalTimeout"] = "1m",
        };
        if (name == "zones")
        {
            settings["CoreEngine:Zone"] = $"eu/{id}";
            settings["CoreEngine:GridFailures"] = "1";
        }

        if (File.Exists(BackupFile))
        {
            settings["CoreEngine:RestoreFrom"] = BackupFile;
        }

        builder.Configuration.AddInMemoryCollection(settings);
        builder.Services.AddCoreEngine(builder.Configuration)
            .AddGroup<MemoryShop>("shop")
            .AddShardedStore(options: new() { Timeout = TimeSpan.FromMinutes(1) });
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }
}
