using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Generic hosts in this process, with real directories, in real or virtual time.</summary>
internal sealed partial class HostCluster(int size, Action<CoreEngineBuilder> add) : IAsyncDisposable
{
    private readonly ConcurrentDictionary<int, IHost> _hosts = [];
    private readonly int _ports = TestPorts.Below(size);

    internal string Root { get; } = Directory.CreateTempSubdirectory("coreengine-hosting-").FullName;

    internal ConcurrentQueue<string> Log { get; } = new();

    /// <summary>Whether each line of the log starts with its replica.</summary>
    internal bool NamesReplicas { get; init; }

    /// <summary>Keys below the CoreEngine section, for hosts that start later.</summary>
    internal Dictionary<string, string?> Settings { get; } = new()
    {
        ["Cluster"] = Ambient.NewGuid().ToString(),
        ["FormatIfEmpty"] = "true",
        ["LoneStartWait"] = size == 1 ? "0" : null,
        ["SegmentBytes"] = "1048576",
        ["ProposalTimeout"] = "1m",
        ["DiskStall"] = "1d",
        ["CloseTimeout"] = "0",
    };

    /// <summary>If set, the hosts are web applications with these endpoints.</summary>
    internal Action<WebApplication>? Map { get; init; }

    /// <summary>The peers of hosts that start later. Null means all.</summary>
    internal int[]? Peers { get; set; }

    internal IServiceProvider this[int replica] => _hosts[replica].Services;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Values.Select(static host => ((IAsyncDisposable)host).DisposeAsync().AsTask()));
        Directory.Delete(Root, recursive: true);
    }

    /// <summary>Retries across elections, which a loaded machine can cause at any time.</summary>
    internal static Task<CommandResult<TReply>> CommitAsync<TCommand, TReply>(
        IGroup<TypedStateMachine<TCommand, TReply>> group, TCommand command) =>
        CommitAsync(key => group.ProposeAsync(command, key));

    internal static async Task<CommandResult<TReply>> CommitAsync<TReply>(
        Func<IdempotencyKey, ValueTask<CommandResult<TReply>>> propose)
    {
        var key = IdempotencyKey.Of(Ambient.NewGuid(), TimeSpan.FromHours(1));
        CommandResult<TReply> result = default;
        await Polling.UntilAsync(async () =>
            (result = await propose(key)).Receipt.Outcome == Model.Outcome.Committed);
        return result;
    }

    internal Peer PeerOf(int replica) => Peer.Parse((uint)replica, $"127.0.0.1:{_ports + replica}");

    internal string DirectoryOf(int replica) => Path.Combine(Root, $"{replica}");

    internal IGroup<T> Group<T>(int replica = 1) => this[replica].GetRequiredService<IGroup<T>>();

    /// <summary>Creates keys and formats the directories, and makes a group use them.</summary>
    internal async Task PrepareHotStuffAsync(string group)
    {
        var keys = new Crypto.KeyDirectory(Root);
        for (int replica = 1; replica <= size; replica++)
        {
            using var key = Crypto.SigningKey.Generate();
            await File.AppendAllTextAsync(keys.Members, await File.ReadAllTextAsync(keys.Add((uint)replica, key)));
            Engine.Format(DirectoryOf(replica), new Model.ClusterId(4, 4), (uint)replica, 16 << 20);
        }

        Settings["Cluster"] = Settings["FormatIfEmpty"] = null;
        Settings["SegmentBytes"] = $"{16 << 20}";
        UseHotStuff(group);
    }

    internal void UseHotStuff(string group)
    {
        Settings[$"Groups:{group}:Protocol"] = "hotstuff";
        Settings[$"Groups:{group}:Keys"] = ".";
        Settings[$"Groups:{group}:HotStuff:AllowUnauthenticatedPeers"] = "true";
    }

    internal Task StartAsync(int replica) => StartWithAsync(replica, []);

    /// <param name="own">Settings for this start alone.</param>
    internal Task StartWithAsync(int replica, Dictionary<string, string?> own)
    {
        IHostApplicationBuilder builder = Map is null
            ? Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = Root })
            : WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root });
        builder.ConfigureContainer(
            new DefaultServiceProviderFactory(new() { ValidateOnBuild = true, ValidateScopes = true }));
        IConfigurationSection section = builder.Configuration.GetSection("CoreEngine");
        section["Replica"] = section["Directory"] = $"{replica}";
        foreach (int peer in Peers ?? Enumerable.Range(1, size))
        {
            section[$"Peers:{peer}"] = $"{PeerOf(peer).EndPoint}";
        }

        foreach ((string key, string? value) in Settings.Concat(own))
        {
            section[key] = value;
        }

        builder.Services.Configure<KeyManagementOptions>(static it => it.XmlEncryptor = new NullXmlEncryptor());
        Action<string> log = NamesReplicas ? line => Log.Enqueue($"{replica}: {line}") : Log.Enqueue;
        add(builder.Services.AddCoreEngine(builder.Configuration, options => options with { Log = log }));
        IHost host = builder is WebApplicationBuilder web ? Build(web) : ((HostApplicationBuilder)builder).Build();
        Assert.True(_hosts.TryAdd(replica, host));
        return host.StartAsync();
    }

    /// <summary>Disposes a host whose start has failed.</summary>
    internal Task DiscardAsync(int replica) => _hosts.TryRemove(replica, out IHost? host)
        ? ((IAsyncDisposable)host).DisposeAsync().AsTask()
        : Task.CompletedTask;

    /// <summary>Starts the replicas that are not running, and waits until all are ready.</summary>
    internal async Task StartAllAsync()
    {
        await Task.WhenAll(Enumerable.Range(1, size).Where(id => !_hosts.ContainsKey(id)).Select(StartAsync));
        await Task.WhenAll(_hosts.Keys.Select(id => UntilAsync(id, "ready", HealthStatus.Healthy)));
    }

    internal async Task StopAsync(int replica)
    {
        _ = _hosts.TryRemove(replica, out IHost? host);
        await host!.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    internal async Task<HealthReportEntry> CheckAsync(int replica, string tag) =>
        (await this[replica].GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(check => check.Tags.Contains(tag))).Entries.Values.Single();

    internal async Task UntilAsync(int replica, string tag, HealthStatus status)
    {
        HealthReportEntry last = default;
        Exception? error = await Record.ExceptionAsync(
            () => Polling.UntilAsync(async () => (last = await CheckAsync(replica, tag)).Status == status));
        Assert.True(error is null, $"host {replica} is {last.Status}, not {status}: {last.Description}\n{error}");
    }

    internal Uri UrlOf(int replica) => new(((WebApplication)_hosts[replica]).Urls.Single());

    /// <summary>A client for relative addresses, which needs no socket in a simulation.</summary>
    internal HttpClient CreateClient(int replica) =>
        this[replica].GetRequiredService<IServer>() is InProcessServer server
        ? new(server, disposeHandler: false) { BaseAddress = new("http://host"), Timeout = Timeout.InfiniteTimeSpan }
        : new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = UrlOf(replica) };

    private WebApplication Build(WebApplicationBuilder builder)
    {
        _ = Ambient.IsSimulated
            ? builder.WebHost.UseServer(new InProcessServer())
            : builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting();
        WebApplication app = builder.Build();
        Map!(app);
        return app;
    }
}
