using System;
using System.Collections.Generic;
using System.IO;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;

namespace CoreEngine.Load.Peers;

/// <summary>Three <see cref="DotNextNode"/> processes on loopback and one disk.</summary>
internal sealed class DotNextCluster : IDisposable
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly ProcessGroup _nodes;

    /// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
    /// <param name="callers">The most callers that a row will have.</param>
    internal DotNextCluster(string directory, int callers)
    {
        _nodes = new ProcessGroup(directory);
        int[] ports = FreePorts.Find(LoadCluster.Replicas);
        for (int i = 0; i < ports.Length; i++)
        {
            var settings = new DotNextSettings(i, ports, Path.Combine(directory, $"node-{i}"), callers);
            _nodes.Start(ProcessGroup.OwnCommand(DotNextNode.CommandName, JsonSerializer.Serialize(settings)), new());
        }
    }

    /// <summary>The package's version.</summary>
    internal static string Version => typeof(RaftCluster).Assembly.GetName().Version!.ToString(3);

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
            var load = new DotNextLoad(key.Payload, key.Outstanding, warmSeconds, seconds);
            ChildProcess leader = await StartOnLeaderAsync(load, timeout.Token);
            Counters before = ProcessGroup.CostsOf(Processes);
            ReplicaRun run = JsonSerializer.Deserialize<ReplicaRun>(await ReadAsync(leader, timeout.Token))!;

            // Seen with strace: the leader syncs before it commits, but followers reply before they write.
            return run.ToMeasurement(key, "leader/power") with
            {
                BytesPerOp = run.Costs.AllocatedBytes / double.Max(1, run.Committed),
                CpuUsPerOp = ProcessGroup.CostsOf(Processes).Since(before).CpuUs / (run.Rate * seconds),
                WritesPerSecond = -1,
            };
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"dotNext has no leader or did not finish {key} in time", error);
        }
    }

    public void Dispose() => _nodes.Dispose();

    private static async Task<string> ReadAsync(ChildProcess node, CancellationToken cancellationToken) =>
        await node.ReadLineAsync().WaitAsync(cancellationToken)
        ?? throw new IOException("a dotNext node has exited; its error is above");

    private async Task<ChildProcess> StartOnLeaderAsync(DotNextLoad load, CancellationToken cancellationToken)
    {
        while (true)
        {
            foreach (ChildProcess node in Processes)
            {
                node.WriteLine(JsonSerializer.Serialize(load));
                if (await ReadAsync(node, cancellationToken) == DotNextNode.Measuring)
                {
                    return node;
                }
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }
}
