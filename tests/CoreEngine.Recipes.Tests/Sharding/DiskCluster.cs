using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A store on engines with data directories and loopback connections, as a restore needs them.</summary>
internal sealed class DiskCluster : IAsyncDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("coreengine-store-");
    private readonly ConcurrentDictionary<uint, ShardedStore> _stores = [];
    private readonly ShardedStoreOptions _options;
    private readonly Peer[] _peers;

    internal DiskCluster(ShardedStoreOptions options, params uint[] replicas)
    {
        _options = options with { Timeout = StoreCluster.Timeout };
        TcpListener[] probes = [.. replicas.Select(static _ => new TcpListener(IPAddress.Loopback, 0))];
        Array.ForEach(probes, static probe => probe.Start());
        _peers = [.. replicas.Zip(probes, static (id, probe) => new Peer(id, (IPEndPoint)probe.LocalEndpoint))];
        Array.ForEach(probes, static probe => probe.Dispose());
    }

    internal ConcurrentDictionary<uint, Engine> Engines { get; } = [];

    internal ConcurrentQueue<string> Log { get; } = [];

    internal IEnumerable<uint> Replicas => _peers.Select(static peer => peer.Replica);

    internal ShardedStore this[uint replica] => _stores[replica];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Replicas.Select(StopAsync));
        _root.Delete(recursive: true);
    }

    internal EngineOptions OptionsOf(uint replica) => new()
    {
        Replica = replica,
        Directory = Path.Combine(_root.FullName, $"{replica}"),
        Listen = _peers.Single(peer => peer.Replica == replica).Address,
        Peers = [.. _peers.Where(peer => peer.Replica != replica)],
        SegmentBytes = 1024 * 1024,
        CloseTimeout = TimeSpan.Zero,
        Log = Log.Enqueue,
    };

    internal async Task<BackupSummary> RestoreAsync(byte[] backup)
    {
        BackupSummary[] summaries = await Task.WhenAll(Replicas.Select(async replica =>
        {
            using var source = new MemoryStream(backup);
            return await Engine.RestoreAsync(source, OptionsOf(replica));
        }));
        return summaries[0];
    }

    internal async Task<RangeMap> StartAllAsync()
    {
        await Task.WhenAll(Replicas.Where(replica => !Engines.ContainsKey(replica)).Select(StartAsync));
        return StoreCluster.Completed(await this[_peers[0].Replica].GetMapAsync());
    }

    internal async Task StartAsync(uint replica)
    {
        Engines[replica] = await Engine.OpenAsync(OptionsOf(replica));
        _stores[replica] = await ShardedStore.OpenAsync(Engines[replica], "test", _options);
    }

    /// <summary>The engine goes first, so that the store finishes nothing.</summary>
    internal async Task StopAsync(uint replica)
    {
        if (Engines.TryRemove(replica, out Engine? engine))
        {
            await engine.DisposeAsync();
        }

        if (_stores.TryRemove(replica, out ShardedStore? store))
        {
            await store.DisposeAsync();
        }
    }
}
