using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Load.Width;

/// <summary>A hosted application over HTTP, from a client and by unary gRPC. All calls go to the leader.</summary>
/// <remarks>Each is compared with the same calls in the leader's host, and with HTTP endpoints without an engine.
/// </remarks>
internal static class HostedRows
{
    private const int Callers = 64;
    private const string InHost = "embedded";

    private static readonly (string Feature, string Input, bool HasFloor, Load Load)[] Loads =
    [
        ("command", "100B", true, Puts(100)), ("command", "10kB", true, Puts(10_000)),
        ("query", "1-record", true, Pages(1)), ("query", "1k-records", true, Pages(1000)),
        ("live", "1-record", false, Changes(1)), ("live", "1k-records", false, Changes(1000)),
    ];

    private delegate Side Load(Stage stage, string name, NoteCaller caller);

    private delegate Side ServiceLoad(Stage stage, string name, IServiceProvider services);

    internal static IEnumerable<WidthRow> All => ((WidthRow[])
    [
        .. from load in Loads
           from name in (string[])[WebHosts.Tables, WebHosts.Sqlite]
           from path in (string[])["http", "client", "grpc"]
           select new WidthRow(
               $"{(name == WebHosts.Sqlite ? "sqlite-" : "")}{load.Feature}/{path}/{load.Input}",
               Figure.Cpu,
               stage => NotesAsync(stage, name, path, load.Load, load.HasFloor)),
        .. from bytes in (int[])[256, 64_000]
           from verb in (string[])["get", "set"]
           select ServiceRow($"cache-{verb}/client/{WidthRow.Short(bytes)}B", "cache", CacheCalls(verb, bytes)),
        .. from callers in (int[])[1, Callers]
           select ServiceRow($"lock/client/{callers}-in-flight", "locks", (stage, name, services) =>
               LockRows.Cycles(stage, name, callers, services.GetRequiredService<LockProvider>())),
    ]).Select(static row => row with { Stage = "hosts" });

    /// <summary>The IDs are beyond those that the queries read.</summary>
    private static Load Puts(int bytes) => (stage, name, caller) =>
    {
        string text = Note.TextOf(bytes);
        return stage.Calls(name, Callers, id => caller.Put(Note.UsualCount + id, text), static it => it);
    };

    private static Load Pages(int count) => (stage, name, caller) =>
        stage.Calls(name, Callers, _ => caller.Page(count), page => page?.Length == count);

    /// <summary>One caller writes, and waits until its live query shows that.</summary>
    private static Load Changes(int count) => (stage, name, caller) => new(name, async () =>
    {
        await using IAsyncEnumerator<Note[]?> pages = caller.Watch(count, stage.Stop).GetAsyncEnumerator();
        _ = await pages.MoveNextAsync();
        return await stage.Calls(name, 1, _ => ChangeAsync(), static it => it).Measure();

        async ValueTask<bool> ChangeAsync()
        {
            string text = $"{Guid.NewGuid()}";
            return await caller.Put(0, text) && await pages.MoveNextAsync() && pages.Current?[0].Text == text;
        }
    });

    private static async Task<Side[]> NotesAsync(Stage stage, string group, string path, Load load, bool hasFloor)
    {
        WebHosts hosts = await WebHosts.OfAsync(stage);
        uint leader = await hosts.LeaderOfAsync(group);
        NoteCaller caller = path switch
        {
            "http" => NoteCaller.OverHttp(hosts.Http, $"{hosts[leader].Urls.First()}/{group}"),
            "client" => NoteCaller.Of(NoteCalls.Of(await hosts.ClientOfAsync(leader), group)),
            _ => NoteCaller.OverGrpc(stage.Own(GrpcChannel.ForAddress(hosts.GrpcAddressOf(leader))), group),
        };
        Side[] sides =
        [
            load(stage, Side.Ours, caller),
            load(stage, InHost, NoteCaller.Of(NoteCalls.Of(hosts[leader].Services, group))),
        ];
        return hasFloor
            ? [.. sides, load(stage, "bare HTTP", NoteCaller.OverHttp(hosts.Http, await BareAsync(stage)))]
            : sides;
    }

    private static Task<string> BareAsync(Stage stage) => stage.OnceAsync("bare", async () =>
    {
        WebApplication app = stage.Own(WebHosts.CreateBuilder().Build());
        Note[] notes = Note.Many(Note.UsualCount + Callers);
        _ = app.MapPut("/{id}", (int id, Note note) => (notes[id] = note).Id);
        _ = app.MapGet("/{count}", (int count) => notes[..count]);
        await app.StartAsync(stage.Stop);
        return app.Urls.First();
    });

    private static WidthRow ServiceRow(string name, string group, ServiceLoad load) =>
        new(name, Figure.Cpu, async stage =>
        {
            WebHosts hosts = await WebHosts.OfAsync(stage);
            uint leader = await hosts.LeaderOfAsync(group);
            IServiceProvider client = await hosts.ClientOfAsync(leader);
            return [load(stage, Side.Ours, client), load(stage, InHost, hosts[leader].Services)];
        });

    private static ServiceLoad CacheCalls(string verb, int bytes) => (stage, name, services) =>
    {
        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        byte[] value = System.Text.Encoding.UTF8.GetBytes(Note.TextOf(bytes));
        string[] keys = [.. Enumerable.Range(0, Callers).Select(static caller => $"key-{caller}")];
        Array.ForEach(keys, key => cache.Set(key, value));
        return stage.Calls<bool>(name, Callers, verb == "get" ? GetAsync : SetAsync, static it => it);

        async ValueTask<bool> GetAsync(int caller) => (await cache.GetAsync(keys[caller]))?.Length == value.Length;

        async ValueTask<bool> SetAsync(int caller)
        {
            await cache.SetAsync(keys[caller], value);
            return true;
        }
    };
}
