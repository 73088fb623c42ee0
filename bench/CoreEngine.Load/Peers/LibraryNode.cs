using System;
using System.Diagnostics;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Peers;

/// <summary>What another library's node is told on its command line.</summary>
/// <param name="Index">Its position in <paramref name="Ports"/>.</param>
/// <param name="Ports">The loopback ports of all members.</param>
/// <param name="Directory">The location of its log.</param>
/// <param name="Callers">The most callers that a row will have.</param>
internal sealed record NodeSettings(int Index, int[] Ports, string Directory, int Callers);

/// <summary>A row for the leader to run.</summary>
internal sealed record NodeLoad(int Payload, int Callers, double WarmSeconds, double Seconds);

/// <summary>The callers in the process of one member of another Raft library.</summary>
/// <remarks>
/// It reads a <see cref="NodeLoad"/> per line. A follower replies <see cref="NotLeader"/>. The leader replies
/// <see cref="Measuring"/> after the warm-up, then a <see cref="ReplicaRun"/>. It exits when its input ends.
/// </remarks>
internal sealed class LibraryNode(Func<byte[], ValueTask> replicate)
{
    internal const string NotLeader = "not leader";
    internal const string Measuring = "measuring";

    /// <summary>As in the engine's rows: from 64 callers upwards, one latency in 32 is recorded.</summary>
    private const int SampledFrom = 64;
    private const int SampleEvery = 32;

    private Latencies? _latencies;
    private bool _isStopping;
    private long _done;
    private string? _failure;

    internal static async Task ServeAsync(
        Func<ValueTask<bool>> isLeader, Func<byte[], ValueTask> replicate, CancellationToken cancellationToken)
    {
        while (await Console.In.ReadLineAsync(cancellationToken) is { } line)
        {
            NodeLoad load = JsonSerializer.Deserialize<NodeLoad>(line)!;
            Console.WriteLine(await isLeader()
                ? JsonSerializer.Serialize(await new LibraryNode(replicate).MeasureAsync(load, cancellationToken))
                : NotLeader);
        }
    }

    private async Task<ReplicaRun> MeasureAsync(NodeLoad load, CancellationToken cancellationToken)
    {
        Task[] callers = [.. Enumerable.Range(0, load.Callers).Select(i => CallAsync(load, i))];
        await Task.Delay(TimeSpan.FromSeconds(load.WarmSeconds), cancellationToken);
        Console.WriteLine(Measuring);
        var latencies = new Latencies();
        var before = ProcessCounters.AtStart();
        long doneBefore = Interlocked.Read(ref _done);
        Volatile.Write(ref _latencies, latencies);
        await Task.Delay(TimeSpan.FromSeconds(load.Seconds), cancellationToken);
        Volatile.Write(ref _latencies, null);
        long done = Interlocked.Read(ref _done) - doneBefore;
        Usage usage = ProcessCounters.AtEnd().Since(before);
        Volatile.Write(ref _isStopping, true);
        await Task.WhenAll(callers);
        return ReplicaRun.Of(done, latencies, usage) with
        {
            Violation = _failure,
        };
    }

    private async Task CallAsync(NodeLoad load, int caller)
    {
        await Task.Yield();
        byte[] payload = new byte[load.Payload];
        int every = load.Callers < SampledFrom ? 1 : SampleEvery;
        try
        {
            for (long call = caller; !Volatile.Read(ref _isStopping); call++)
            {
                long started = Stopwatch.GetTimestamp();
                await replicate(payload);
                Interlocked.Increment(ref _done);
                if (call % every == 0)
                {
                    Volatile.Read(ref _latencies)?.RecordSince(started);
                }
            }
        }
        catch (Exception error) when (error is InvalidOperationException or OperationCanceledException)
        {
            // The parent reports the row as broken.
            _failure = $"a write failed: {error.Message}";
        }
    }
}
