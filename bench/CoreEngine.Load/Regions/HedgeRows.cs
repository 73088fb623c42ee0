using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Workload;
using CoreEngine.Load.Cluster;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Load.Regions;

/// <summary>Stale reads of a store at a replica that hosts no range, before and after its nearest host becomes slow.
/// The four engines run in this process, and proxies delay the reader's links.</summary>
internal sealed class HedgeRows : IAsyncDisposable
{
    private const uint Reader = 4;
    private const int Callers = 8;
    private const int SlowRoundTripMs = 220;

    private static readonly int[] RoundTripsMs = [20, 26, 32];
    private static readonly Read Level = Read.Stale(TimeSpan.FromSeconds(5));

    private readonly List<(uint Host, TcpProxy Proxy)> _links = [];
    private readonly List<Engine> _engines = [];
    private readonly List<ShardedStore> _stores = [];

    private long Served => _stores.SelectMany(static store => store.GetLocalRanges()).Sum(static range => range.Reads);

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_stores.Select(static store => store.DisposeAsync().AsTask()));
        await Task.WhenAll(_engines.Select(static engine => engine.DisposeAsync().AsTask()));
        _links.ForEach(static link => link.Proxy.Dispose());
    }

    internal static async Task<Result[]> RunAsync(Site site)
    {
        int reads = site.IsQuick ? 1000 : 8000;
        var healthy = new Figure(double.NaN);
        Figure slow = await Figure.OfAsync(async () =>
        {
            await using var rows = new HedgeRows();
            await rows.StartAsync(site.NewDirectory());
            _ = await rows.ReadAsync(1000);
            healthy = await rows.ReadAsync(reads);
            foreach ((_, TcpProxy proxy) in rows._links.Where(static link => link.Host == 1))
            {
                proxy.Delay = TimeSpan.FromMilliseconds(SlowRoundTripMs / 2);
            }

            return await rows.ReadAsync(reads);
        });
        const string Measure = "Hedged reads with one slow replica";
        return
        [
            new($"{Measure}: p99", "0.0 ms", slow, "healthy", healthy, "at most 2 x healthy",
                slow.Value <= 2 * healthy.Value),
            new($"{Measure}: extra requests", "0.0%", slow.Other, "healthy", healthy.Other, "at most 5%",
                slow.Second <= 0.05),
        ];
    }

    private async Task StartAsync(string home)
    {
        EngineOptions[] all = LocalCluster.Format(home, (int)Reader);
        var layout = new ShardedStoreOptions { InitialRanges = [new(KeyRange.All, [1, 2, 3])] };
        foreach (EngineOptions own in all)
        {
            _engines.Add(await Engine.OpenAsync(own with { Peers = [.. own.Peers.Select(peer => Via(own, peer))] }));
            _stores.Add(await ShardedStore.OpenAsync(_engines[^1], "hedged", layout));
        }

        await Trio.UntilAsync(async () =>
            await _stores[^1].PutAsync("key", "value"u8) is { IsCommitted: false } failed ? $"{failed}" : null);

        Peer Via(EngineOptions own, Peer peer)
        {
            if (own.Replica != Reader && peer.Replica != Reader)
            {
                return peer;
            }

            uint host = uint.Min(own.Replica, peer.Replica);
            var delay = TimeSpan.FromMilliseconds(RoundTripsMs[host - 1] / 2);
            _links.Add((host, new TcpProxy(all[peer.Replica - 1].Listen) { Delay = delay }));
            return new Peer(peer.Replica, _links[^1].Proxy.Endpoint);
        }
    }

    /// <returns>The p99 in milliseconds, and the share of requests that the hosts served beyond one per read.</returns>
    private async Task<Figure> ReadAsync(int reads)
    {
        var times = new Latencies();
        long before = Served;
        await Parallel.ForAsync(0, reads, new ParallelOptions { MaxDegreeOfParallelism = Callers }, async (_, stop) =>
        {
            long start = Stopwatch.GetTimestamp();
            ReadResult point = (await _stores[^1].GetAsync("key", Level, stop)).Point;
            times.RecordSince(start);
            if (!point.IsGranted)
            {
                throw new IOException($"a read was refused: {point.Refusal}");
            }
        });

        // Requests that lost are still on their way.
        await Task.Delay(SlowRoundTripMs);
        string note = $"median {times.PercentileUs(0.5) / 1e3:F1} ms, longest {times.PercentileUs(1) / 1e3:F1} ms";
        return new Figure(times.PercentileUs(0.99) / 1e3, note, ((double)(Served - before) / reads) - 1);
    }
}
