using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Hosting;
using CoreEngine.Yjs;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>A host with a cache and a key ring, each with a snapshot in the middle of its log, and with Yjs rooms that
/// hold a single update, an update in parts and a union of updates.</summary>
internal static class WebFarmSample
{
    private static readonly string[] Rooms = ["single", "parts", "union"];

    private static readonly Dictionary<string, DistributedCacheEntryOptions> Entries = new()
    {
        ["lasting"] = new(),
        ["removed"] = new(),
        ["absolute"] = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromDays(1) },
        ["sliding"] = new() { SlidingExpiration = TimeSpan.FromDays(1) },
        ["expired"] = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromMinutes(10) },
    };

    /// <summary>Ends the process without stopping the host, as in a crash.</summary>
    internal static async Task WriteAsync(string root)
    {
        WebApplication app = await StartAsync(root);
        IDistributedCache cache = app.Services.GetRequiredService<IDistributedCache>();
        for (int half = 0; half < 2; half++)
        {
            foreach ((string key, DistributedCacheEntryOptions options) in Entries)
            {
                await cache.SetStringAsync($"{key} {half}", $"value of {key} {half}", options);
            }

            await cache.RemoveAsync($"removed {half}");
            await cache.RefreshAsync($"sliding {half}");
            await File.AppendAllLinesAsync(Path.Combine(root, "cookies"), [ProtectorOf(app).Protect($"user {half}")]);
            DateTimeOffset later = DateTimeOffset.UtcNow.AddDays(30 + half);
            _ = app.Services.GetRequiredService<IKeyManager>().CreateNewKey(later, later.AddDays(90));
            await (half == 0 ? SnapshotGroupsAsync(app) : Task.CompletedTask);
        }

        await EditAsync(app, "parts", 1, new string('x', 300_000));
        for (int client = 1; client <= 20; client++)
        {
            await EditAsync(app, "union", client, $"<word {client}>");
        }

        Document union = await EngineOf(app).Documents.OpenAsync(YjsExtensions.DocumentPrefix + "union");
        await UntilAsync(async () =>
            (await union.Fields("updates").ReadAsync()).Value!.Keys.Any(static key => key.StartsWith('m')));
        await EditAsync(app, "single", 1, "größe");
        Environment.Exit(0);
    }

    internal static async Task CheckAsync(string root)
    {
        for (int restarts = 0; restarts < 3; restarts++)
        {
            Console.WriteLine($"== after {restarts} restarts");
            await using WebApplication app = await StartAsync(root);
            IDistributedCache cache = app.Services.GetRequiredService<IDistributedCache>();
            foreach (string key in Entries.Keys.SelectMany(static key => new[] { $"{key} 0", $"{key} 1" }))
            {
                Console.WriteLine($"{key}: {await cache.GetStringAsync(key) ?? "absent"}");
            }

            await cache.SetStringAsync("lasting 1", $"set after {restarts} restarts");
            string[] cookies = await File.ReadAllLinesAsync(Path.Combine(root, "cookies"));
            Console.WriteLine($"cookies: {string.Join(", ", cookies.Select(ProtectorOf(app).Unprotect))}");
            IEnumerable<IKey> keys = app.Services.GetRequiredService<IKeyManager>().GetAllKeys();
            Console.WriteLine($"keys: {string.Join(", ", keys.Select(static key => key.KeyId).Order())}");
            foreach (string room in Rooms)
            {
                byte[] update = (await EngineOf(app).ReadYjsRoomAsync(room))!;
                Console.WriteLine($"{room}: {update.Length} bytes, {Convert.ToHexString(SHA256.HashData(update))}");
                await EditAsync(app, room, 100 + restarts, $"<new {restarts}>");
            }

            await (restarts == 1 ? SnapshotGroupsAsync(app) : Task.CompletedTask);
            await app.StopAsync();
        }
    }

    private static async Task<WebApplication> StartAsync(string root)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["CoreEngine:Cluster"] = "farm",
            ["CoreEngine:Replica"] = "1",
            ["CoreEngine:Directory"] = Path.Combine(root, "replica-1"),
            ["CoreEngine:Peers:1"] = $"127.0.0.1:{FreePorts.Find(1)[0]}",
            ["CoreEngine:FormatIfEmpty"] = "true",
            ["CoreEngine:SegmentBytes"] = "1048576",
            ["CoreEngine:ProposalTimeout"] = "1m",
        });
        builder.Services.AddRouting().AddCoreEngine(builder.Configuration)
            .AddDistributedCache(options: new() { Timeout = TimeSpan.FromMinutes(1) })
            .AddDataProtectionKeys(configure: static group => group with { Snapshots = new() });
        builder.Services.Configure<KeyManagementOptions>(static it => it.XmlEncryptor = new NullXmlEncryptor());
        WebApplication app = builder.Build();
        app.MapYjs("/{room}").AllowAnonymous();
        await app.StartAsync();
        await Task.WhenAll(GroupsOf(app).Select(ReadyAsync));
        return app;
    }

    /// <summary>Inserts a text as a new Yjs client, and waits until the room has stored it.</summary>
    private static async Task EditAsync(WebApplication app, string room, int client, string text)
    {
        byte[] content = Encoding.UTF8.GetBytes(text);

        // One client with one item at clock 0, which is a string in the root type "t", and no deletions.
        byte[] update = [1, 1, checked((byte)client), 0, 4, 1, .. Prefixed("t"u8), .. Prefixed(content), 0];
        byte[] message = [0, 2, .. Prefixed(update)];
        using var socket = new ClientWebSocket { Options = { Proxy = null } };
        await socket.ConnectAsync(new($"ws://127.0.0.1:{new Uri(app.Urls.Single()).Port}/{room}"), default);
        await socket.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, default);
        await UntilAsync(async () => (await EngineOf(app).ReadYjsRoomAsync(room)).AsSpan().IndexOf(content) >= 0);
    }

    private static byte[] Prefixed(ReadOnlySpan<byte> bytes)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write7BitEncodedInt(bytes.Length);
        writer.Write(bytes);
        return stream.ToArray();
    }

    private static Task SnapshotGroupsAsync(WebApplication app) => Task.WhenAll(GroupsOf(app).Select(SnapshotAsync));

    private static Group[] GroupsOf(WebApplication app) =>
        [app.Services.GetRequiredKeyedService<Group>("cache"), app.Services.GetRequiredKeyedService<Group>("keys")];

    private static Engine EngineOf(WebApplication app) => app.Services.GetRequiredService<Engine>();

    private static IDataProtector ProtectorOf(WebApplication app) => app.Services.GetDataProtector("cookies");
}
