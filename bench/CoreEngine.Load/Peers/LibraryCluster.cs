using System;
using System.Collections.Generic;
using System.IO;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Peers;

/// <summary>Three <see cref="LibraryNode"/> processes on loopback and one disk.</summary>
internal sealed class LibraryCluster : IDisposable
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly ProcessGroup _nodes;
    private readonly string _durability;

    /// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
    /// <param name="callers">The most callers that a row will have.</param>
    /// <param name="command">Starts a node, given its settings.</param>
    /// <param name="durability">What the library has stored when it acknowledges a write.</param>
    internal LibraryCluster(string directory, int callers, string[] command, string durability)
    {
        _durability = durability;
        _nodes = new ProcessGroup(directory);
        int[] ports = FreePorts.Find(LoadCluster.Replicas);
        for (int i = 0; i < ports.Length; i++)
        {
            var settings = new NodeSettings(i, ports, Path.Combine(directory, $"node-{i}"), callers);
            _nodes.Start([.. command, JsonSerializer.Serialize(settings)], new());
        }
    }

    /// <summary>The nodes.</summary>
    internal IReadOnlyList<ChildProcess> Processes => _nodes.Members;

    /// <summary>Runs a closed loop in the leader's process.</summary>
    /// <exception cref="IOException">There is no leader, or a node has exited or hangs.</exception>
    internal async Task<Measurement> MeasureAsync(
        RowKey key, double warmSeconds, double seconds, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(LeaderTimeout + TimeSpan.FromSeconds(warmSeconds + seconds));
        try
        {
            var load = new NodeLoad(key.Payload, key.Outstanding, warmSeconds, seconds);
            ChildProcess leader = await StartOnLeaderAsync(load, timeout.Token);
            Counters before = ProcessGroup.CostsOf(Processes);
            ReplicaRun run = JsonSerializer.Deserialize<ReplicaRun>(await ReadAsync(leader, timeout.Token))!;
            return run.ToMeasurement(key, _durability) with
            {
                BytesPerOp = run.Costs.AllocatedBytes / double.Max(1, run.Committed),
                CpuUsPerOp = ProcessGroup.CostsOf(Processes).Since(before).CpuUs / (run.Rate * seconds),
                WritesPerSecond = -1,
            };
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"the cluster has no leader or did not finish {key} in time", error);
        }
    }

    public void Dispose() => _nodes.Dispose();

    private static async Task<string> ReadAsync(ChildProcess node, CancellationToken cancellationToken) =>
        await node.ReadLineAsync().WaitAsync(cancellationToken)
        ?? throw new IOException("a node has exited; its error is above");

    private async Task<ChildProcess> StartOnLeaderAsync(NodeLoad load, CancellationToken cancellationToken)
    {
        while (true)
        {
            foreach (ChildProcess node in Processes)
            {
                node.WriteLine(JsonSerializer.Serialize(load));
                if (await ReadAsync(node, cancellationToken) == LibraryNode.Measuring)
                {
                    return node;
                }
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }
}
