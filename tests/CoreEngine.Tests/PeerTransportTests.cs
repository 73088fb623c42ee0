// Goal: replicas understand each other whatever carries their connections, and an engine that cannot have what was
// asked for says so. Method: engines in this process, on loopback and a real disk, each with another choice.
using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class PeerTransportTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Replicas_with_different_transports_commit_together_and_go_on_after_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, static options => options with
        {
            PeerTransport = options.Replica == 2 ? PeerTransport.Pipelines : PeerTransport.IoUring,
            DiskRing = DiskRing.Auto,
            Shards = 2,
        });
        await cluster.LeaderAsync();
        Assert.Contains("io_uring over TCP", cluster.Engine(1).Backends, StringComparison.Ordinal);
        Assert.Contains("pipes over TCP", cluster.Engine(2).Backends, StringComparison.Ordinal);
        await CommitAcrossRestartsAsync(cluster);
    }

    [Fact]
    public async Task Where_the_disk_has_no_io_uring_auto_takes_pipes_and_says_why_and_a_demand_is_refused()
    {
        var lines = new ConcurrentQueue<string>();
        await using Cluster cluster = await Cluster.OpenAsync(1, options => options with
        {
            PeerTransport = PeerTransport.Auto,
            DiskRing = DiskRing.Portable,
            Log = lines.Enqueue,
        });
        Assert.Contains(lines, static line => line.StartsWith("network: using pipelines", StringComparison.Ordinal));
        Assert.Contains("pipes over TCP", cluster.Engine(1).Backends, StringComparison.Ordinal);
        var parts = new ConcurrentDictionary<string, long>(StringComparer.Ordinal);
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, own) =>
            {
                if (instrument.Name == "coreengine.ring.fallback")
                {
                    own.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => Note(parts, value, tags));
        listener.Start();
        listener.RecordObservableInstruments();
        Assert.Equal(1, parts["network"]);
        Assert.Contains("disk", (IEnumerable<string>)parts.Keys);

        await cluster.StopAsync(1);
        cluster.Options = static options => options with
        {
            PeerTransport = PeerTransport.IoUring,
            DiskRing = DiskRing.Portable,
        };
        EngineOpenException refused =
            await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("for the network but is unavailable", refused.Message, StringComparison.Ordinal);
        Assert.Contains(nameof(EngineOptions.PeerTransport), refused.Message, StringComparison.Ordinal);
        cluster.Options = static options => options;
        await cluster.StartAsync(1);
    }

    /// <summary>Engines of other tests may run beside: the greatest value of a part counts.</summary>
    private static void Note(
        ConcurrentDictionary<string, long> parts, long value, ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        foreach (KeyValuePair<string, object?> tag in tags)
        {
            if (tag.Key == "part")
            {
                parts.AddOrUpdate((string)tag.Value!, value, (_, old) => long.Max(old, value));
            }
        }
    }

    /// <summary>Commits commands of many sizes through each of three replicas, then restarts each.</summary>
    internal static async Task CommitAcrossRestartsAsync(Cluster cluster)
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            for (ulong i = 0; i < 50; i++)
            {
                await cluster.CommitAsync(i, (int)(8 + (i * 1000)), replica);
            }
        }

        for (uint replica = 1; replica <= 3; replica++)
        {
            await cluster.StopAsync(replica);
            await cluster.CommitAsync(1000, replica: (replica % 3) + 1);
            await cluster.StartAsync(replica);
            await cluster.CommitAsync(1001, 50_000, replica);
        }

        Assert.All(new uint[] { 1, 2, 3 }, replica => Assert.Null(cluster.Engine(replica).Fault));
    }
}
