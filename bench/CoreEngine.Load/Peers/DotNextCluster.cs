using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;

namespace CoreEngine.Load.Peers;

/// <summary>Three <see cref="DotNextNode"/> processes on loopback and one disk.</summary>
internal sealed class DotNextCluster : IAsyncDisposable
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly List<Process> _processes = [];
    private readonly string _directory;

    /// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
    /// <param name="callers">The most callers that a row will have.</param>
    internal DotNextCluster(string directory, int callers)
    {
        _directory = directory;
        Directory.CreateDirectory(directory);
        int[] ports = [.. LoopbackPorts.Take(LoadCluster.Replicas).Select(static address => address.Port)];
        for (int i = 0; i < ports.Length; i++)
        {
            var settings = new DotNextSettings(i, ports, Path.Combine(directory, $"node-{i}"), callers);
            _processes.Add(Process.Start(OwnProcess.For(DotNextNode.CommandName, JsonSerializer.Serialize(settings)))!);
        }
    }

    /// <summary>The package's version.</summary>
    internal static string Version => typeof(RaftCluster).Assembly.GetName().Version!.ToString(3);

    /// <summary>The nodes.</summary>
    internal IReadOnlyList<Process> Processes => _processes;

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
            Process leader = await StartOnLeaderAsync(load, timeout.Token);
            double cpuBefore = CpuUs();
            DotNextResult result = JsonSerializer.Deserialize<DotNextResult>(await ReadAsync(leader, timeout.Token))!;
            return ToMeasurement(key, result, (CpuUs() - cpuBefore) / (result.Rate * seconds));
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"dotNext has no leader or did not finish {key} in time", error);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Process process in _processes)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        Directory.Delete(_directory, recursive: true);
    }

    private static async Task<string> ReadAsync(Process node, CancellationToken cancellationToken) =>
        await node.StandardOutput.ReadLineAsync(cancellationToken)
        ?? throw new IOException("a dotNext node has exited; its error is above");

    private async Task<Process> StartOnLeaderAsync(DotNextLoad load, CancellationToken cancellationToken)
    {
        while (true)
        {
            foreach (Process node in _processes)
            {
                await node.StandardInput.WriteLineAsync(JsonSerializer.Serialize(load).AsMemory(), cancellationToken);
                if (await ReadAsync(node, cancellationToken) == DotNextNode.Measuring)
                {
                    return node;
                }
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private double CpuUs()
    {
        _processes.ForEach(static process => process.Refresh());
        return _processes.Sum(static process => process.TotalProcessorTime.TotalMicroseconds);
    }

    private static Measurement ToMeasurement(RowKey key, DotNextResult result, double cpuUsPerOp) => new()
    {
        Key = key,
        Rate = result.Rate,
        P50Us = result.P50Us,
        P99Us = result.P99Us,
        MeanUs = result.MeanUs,
        BytesPerOp = result.BytesPerOp,
        Collections = result.Collections,
        CpuUsPerOp = cpuUsPerOp,
        WritesPerSecond = -1,

        // Seen with strace: the leader syncs before it commits, but followers reply before they write.
        Durability = "leader/power",
        Violation = result.Failed > 0 ? $"{result.Failed} callers failed because the leader changed" : null,
    };
}
