using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Serving;
using CoreEngine.Simulation.Engines;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Replicas with IDs from 1, and clients of the same application with numbers from 11.</summary>
internal sealed class ClientSite : IAsyncDisposable
{
    internal const int A = 11;
    internal const int B = 12;

    private readonly int _port = TestPorts.Below(1) + 1;

    internal ClientSite(int replicas, Action<CoreEngineBuilder> add, Action<WebApplication>? map = null)
    {
        Hosts = new(replicas, it => add(Network?.AllowClients(it) ?? it.AllowClients())) { Map = map };
        Hosts.Settings["ClientAddress"] = $"127.0.0.{{id}}:{_port}";
        if (Ambient.IsSimulated)
        {
            // No load makes a simulation late, so it can have the defaults.
            Hosts.Settings["CloseTimeout"] = Hosts.Settings["ProposalTimeout"] = null;
            Replicas(replicas).ForEach(id => VirtualEnvironment.Current.VolumeAt(Hosts.DirectoryOf(id)));
        }
    }

    internal HostCluster Hosts { get; }

    /// <summary>Null in real time.</summary>
    internal SimulatedClientNetwork? Network { get; } = Ambient.IsSimulated ? new() : null;

    public ValueTask DisposeAsync() => Hosts.DisposeAsync();

    internal static List<int> Replicas(int count = 3) => [.. Enumerable.Range(1, count)];

    internal static async Task<ClientSite> StartAsync(
        Action<CoreEngineBuilder> add, int replicas = 3, Action<WebApplication>? map = null)
    {
        var site = new ClientSite(replicas, add, map);
        await site.Hosts.StartAllAsync();
        await Task.WhenAll(site.StartClientAsync(A), site.StartClientAsync(B));
        return site;
    }

    internal IPEndPoint PortOf(int replica) => IPEndPoint.Parse($"127.0.0.{replica}:{_port}");

    internal T Get<T>(int id)
        where T : notnull => Hosts[id].GetRequiredService<T>();

    internal CallServer ServerOf(int replica) => Get<ClientPort>(replica).Server!;

    /// <summary>Does not wait until it is ready.</summary>
    internal Task LaunchClientAsync(int id, Dictionary<string, string?>? settings = null) =>
        Task.Run(() => Hosts.StartWithAsync(id, new(settings ?? []) { ["Replica"] = "none" }));

    internal async Task StartClientAsync(int id, Dictionary<string, string?>? settings = null)
    {
        await LaunchClientAsync(id, settings);
        await UntilAsync(id, HealthStatus.Healthy);
    }

    internal Task UntilAsync(int id, HealthStatus status) => Hosts.UntilAsync(id, "ready", status);

    /// <returns>0 if it has none.</returns>
    internal async Task<int> ReplicaOfAsync(int client) =>
        (int)(uint)(await Hosts.CheckAsync(client, "ready")).Data["replica"];

    internal VirtualNetwork.Machine MachineOf(int replica) =>
        VirtualEnvironment.Current.Network.MachineAt((IPEndPoint)Hosts.PeerOf(replica).EndPoint);

    internal Task KillAsync(int replica, bool cutsPower = false) => VirtualEnvironment.Current.CrashAsync(
        Hosts.DirectoryOf(replica),
        (IPEndPoint)Hosts.PeerOf(replica).EndPoint,
        cutsPower,
        () => Hosts.StopAsync(replica));

    internal Task StopReplicasAsync() => Task.WhenAll(Replicas().Select(Hosts.StopAsync));

    internal async Task<string> BackUpAsync()
    {
        string file = Path.Combine(Hosts.Root, "site.backup");
        await using FileStream stream = File.Create(file);
        _ = await Get<Engine>(1).BackupAsync(stream);
        return file;
    }

    /// <summary>The replicas must have stopped. The clients keep running.</summary>
    internal async Task RestoreAsync(string file)
    {
        foreach (int id in Replicas())
        {
            VirtualEnvironment.Current.VolumeAt(Hosts.DirectoryOf(id)).SyncAll();
            Directory.Delete(Hosts.DirectoryOf(id), recursive: true);
        }

        await Task.WhenAll(
            Replicas().Select(id => Task.Run(() => Hosts.StartWithAsync(id, new() { ["RestoreFrom"] = file }))));
        await Hosts.StartAllAsync();
    }
}
