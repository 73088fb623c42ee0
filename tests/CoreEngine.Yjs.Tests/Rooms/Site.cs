using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Yjs.Rooms;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Yjs.Tests.Rooms;

/// <summary>Replicas on disk, each with Kestrel on a loopback port that it keeps across restarts.</summary>
internal sealed class Site(int size, YjsOptions? options = null) : DiskCluster(size), ILoggerProvider, ILogger
{
    private readonly ConcurrentDictionary<uint, WebApplication> _apps = [];
    private readonly ConcurrentDictionary<uint, string> _hosts = [];
    private readonly ConcurrentBag<Client> _clients = [];

    /// <summary>Timeouts that do not pass during a test, however slow the machine is.</summary>
    internal static Timeouts Patient { get; } =
        new(Close: TimeSpan.FromMinutes(5), Peer: TimeSpan.FromMinutes(5), Renewal: TimeSpan.FromHours(1));

    /// <summary>What the endpoints have logged.</summary>
    internal ConcurrentQueue<string> Lines { get; } = [];

    internal Action<IServiceCollection>? AddServices { get; init; }

    internal Action<IEndpointConventionBuilder> ConfigureEndpoint { get; init; } = static it => it.AllowAnonymous();

    internal string Route { get; init; } = "/yjs/{*room}";

    internal Timeouts Timeouts { get; init; } = Patient;

    internal static async Task<Site> StartAsync(int size = 3, YjsOptions? options = null, Timeouts? timeouts = null)
    {
        var site = new Site(size, options) { Timeouts = timeouts ?? Patient };
        await Task.WhenAll(site.Replicas.Select(site.StartAsync));
        return site;
    }

    /// <summary>The measurements of the endpoint's instruments at one replica ID, by name and reason.</summary>
    internal static MeterListener Listen(uint replica, ConcurrentDictionary<string, long> values)
    {
        var listener = new MeterListener
        {
            InstrumentPublished = (instrument, it) =>
            {
                if (instrument.Name.StartsWith("coreengine.yjs.", StringComparison.Ordinal)
                    && instrument.Meter.Tags!.Contains(new("replica", $"{replica}")))
                {
                    it.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<int>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.SetMeasurementEventCallback<long>(
            (instrument, value, tags, _) => values.AddOrUpdate(
                tags.Length > 1 ? $"{tags[1].Value}" : instrument.Name, value, (_, sum) => sum + value));
        listener.Start();
        return listener;
    }

    internal string Host(uint replica) => _hosts.GetOrAdd(replica, static _ => $"{FreePorts.Addresses(1)[0]}");

    internal string Url(uint replica) => $"ws://{Host(replica)}/yjs";

    internal async Task StartAsync(uint replica)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders().AddProvider(this).SetMinimumLevel(LogLevel.Warning)
            .AddFilter("CoreEngine.Yjs", LogLevel.Debug);
        builder.Services.AddSingleton(await StartEngineAsync(replica));
        AddServices?.Invoke(builder.Services);
        WebApplication app = _apps[replica] = builder.Build();
        app.Urls.Add($"http://{Host(replica)}");
        YjsOptions settings = (options ?? new()) with { Timeouts = Timeouts };
        IEndpointConventionBuilder endpoint = app.MapYjs(Route, settings);
        ConfigureEndpoint(endpoint);
        await app.StartAsync();
    }

    /// <summary>Connects a client, and waits until it has the room's content.</summary>
    internal async Task<Client> JoinAsync(uint replica, string room = "room", string? origin = null)
    {
        Client client = await ConnectAsync(replica, room, origin);
        client.StartReading();
        await client.SyncAsync();
        return client;
    }

    /// <summary>Tries to connect a client that does not read yet.</summary>
    internal async Task<Client> ConnectAsync(uint replica, string room = "room", string? origin = null)
    {
        var client = new Client();
        _clients.Add(client);
        await client.ConnectAsync(new Uri($"{Url(replica)}/{room}"), origin);
        return client;
    }

    internal async Task<DocumentFields> FieldsAsync(uint replica) =>
        (await Engine(replica).Documents.OpenAsync("yjs/room")).Fields("updates");

    internal async Task<IReadOnlyDictionary<string, byte[]>> EntriesAsync(uint replica) =>
        (await (await FieldsAsync(replica)).ReadAsync()).Value!;

    public override async Task StopAsync(params uint[] stopping)
    {
        foreach (uint replica in stopping)
        {
            if (_apps.TryRemove(replica, out WebApplication? app))
            {
                await app.StopAsync();
                await app.DisposeAsync();
            }
        }

        await base.StopAsync(stopping);
    }

    public override ValueTask DisposeAsync()
    {
        _clients.ToList().ForEach(static client => client.Dispose());
        return base.DisposeAsync();
    }

    protected override EngineOptions Configure(EngineOptions options) => options with { CloseTimeout = TimeSpan.Zero };

    ILogger ILoggerProvider.CreateLogger(string categoryName) => this;

    void IDisposable.Dispose()
    {
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? error, Func<TState, Exception?, string> format) =>
        Lines.Enqueue($"{logLevel} {eventId.Id}: {format(state, error)} {error}");
}
