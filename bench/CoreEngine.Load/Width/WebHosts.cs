using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Clients;
using CoreEngine.Hosting;
using CoreEngine.Yjs;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Load.Width;

/// <summary>Three web hosts of one application in this process, and its clients, in plaintext on loopback.</summary>
internal sealed class WebHosts(Stage stage)
{
    internal const string Tables = "tables";
    internal const string Sqlite = "sqlite";

    private const int ClientAttemptsMax = 50;

    private readonly IPEndPoint[] _ports = FreePorts.Addresses(2);
    private readonly string _home = stage.NewPath();
    private readonly List<WebApplication> _replicas = [];

    internal HttpClient Http { get; } = stage.Own(new HttpClient(new SocketsHttpHandler { UseProxy = false }));

    internal WebApplication this[uint replica] => _replicas[(int)replica - 1];

    internal static Task<WebHosts> OfAsync(Stage stage) =>
        stage.OnceAsync("hosts", () => new WebHosts(stage).StartAsync());

    /// <summary>A server without an engine, on a free port.</summary>
    internal static WebApplicationBuilder CreateBuilder()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        _ = builder.WebHost.UseKestrelCore().ConfigureKestrel(static it => it.Listen(IPAddress.Loopback, 0));
        _ = builder.Services.AddRouting();
        return builder;
    }

    internal Uri GrpcAddressOf(uint replica) => new($"http://127.0.0.{replica}:{_ports[1].Port}");

    internal Task<uint> LeaderOfAsync(string group) => this[1].Services.GetRequiredService<Engine>().Groups
        .Single(it => it.Name == group).WaitForLeaderAsync(stage.Stop);

    /// <summary>Starts clients until one chooses the replica.</summary>
    internal Task<IServiceProvider> ClientOfAsync(uint replica) => stage.OnceAsync($"client-{replica}", async () =>
    {
        for (int attempt = 0; attempt < ClientAttemptsMax; attempt++)
        {
            WebApplication client = Build("none");
            if ($"{(await StartAsync(client)).Data["replica"]}" == $"{replica}")
            {
                return client.Services;
            }

            await client.StopAsync(stage.Stop);
        }

        throw new IOException($"none of {ClientAttemptsMax} clients chose replica {replica}");
    });

    private static void Map(WebApplication app, string group, NoteCalls notes)
    {
        _ = app.MapPut($"/{group}/{{id}}", async (int id, Note note) =>
            (await notes.Put(id, note.Text)).ToHttpResult());
        _ = app.MapGet($"/{group}/{{count}}", async (int count) => (await notes.Page(count)).ToHttpResult());
        _ = app.MapGet($"/{group}/{{count}}/live", (int count) => notes.Watch(count, default).ToServerSentEvents());
    }

    private async Task<WebHosts> StartAsync()
    {
        foreach (int replica in Enumerable.Range(1, 3))
        {
            WebApplication app = Build($"{replica}");
            _replicas.Add(app);
            Array.ForEach([Tables, Sqlite], group => Map(app, group, NoteCalls.Of(app.Services, group)));
            _ = app.MapYjs("/yjs/{room}").AllowAnonymous();
        }

        _ = await Task.WhenAll(_replicas.Select(StartAsync));
        var tables = this[1].Services.GetRequiredService<IGroup<Notes>>();
        var sqlite = this[1].Services.GetRequiredService<IGroup<SqlNotes>>();
        await Note.FillAsync(Note.UsualCount, (first, count) => tables.FillAsync(first, count));
        await Note.FillAsync(Note.UsualCount, (first, count) => sqlite.FillAsync(first, count));
        return this;
    }

    private WebApplication Build(string replica)
    {
        WebApplicationBuilder builder = CreateBuilder();
        string[] settings =
        [
            "Cluster=width", "Replicas=3", $"Replica={replica}", $"Directory={_home}/{{id}}", "FormatIfEmpty=true",
            $"Address=127.0.0.{{id}}:{_ports[0].Port}", $"ClientAddress=127.0.0.{{id}}:{_ports[1].Port}",
        ];
        _ = builder.Configuration.AddCommandLine([.. settings.Select(static setting => $"CoreEngine:{setting}")]);
        _ = builder.Services.AddCoreEngine(builder.Configuration).AllowClients()
            .AddGroup<Notes>(Tables).AddGroup<SqlNotes>(Sqlite).AddDistributedCache().AddLocks();
        return stage.Own(builder.Build());
    }

    /// <summary>Returns the readiness check's report, once it is healthy.</summary>
    private async Task<HealthReportEntry> StartAsync(WebApplication app)
    {
        await app.StartAsync(stage.Stop);
        _ = stage.Own(new Stopper(app));
        HealthCheckService health = app.Services.GetRequiredService<HealthCheckService>();
        for (; ; await Task.Delay(20, stage.Stop))
        {
            HealthReportEntry ready = (await health.CheckHealthAsync(stage.Stop)).Entries["coreengine-ready"];
            if (ready.Status == HealthStatus.Healthy)
            {
                return ready;
            }
        }
    }

    private sealed class Stopper(WebApplication app) : IAsyncDisposable
    {
        public ValueTask DisposeAsync() => new(app.StopAsync());
    }
}
