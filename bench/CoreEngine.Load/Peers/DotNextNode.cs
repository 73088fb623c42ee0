using System;
using System.CommandLine;
using System.Diagnostics;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using CoreEngine.Load.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using WriteAheadLog = DotNext.Net.Cluster.Consensus.Raft.StateMachine.WriteAheadLog;

namespace CoreEngine.Load.Peers;

/// <summary>What a dotNext node is told on its command line.</summary>
/// <param name="Index">Its position in <paramref name="Ports"/>.</param>
/// <param name="Ports">The loopback ports of all members.</param>
/// <param name="Directory">The location of its log.</param>
/// <param name="Callers">The most callers that a row will have.</param>
internal sealed record DotNextSettings(int Index, int[] Ports, string Directory, int Callers);

/// <summary>A row for the leader to run.</summary>
internal sealed record DotNextLoad(int Payload, int Callers, double WarmSeconds, double Seconds);

/// <summary>One member of a DotNext.Net.Cluster Raft cluster, with the callers in its process.</summary>
/// <remarks>
/// It reads a <see cref="DotNextLoad"/> per line. A follower replies <see cref="NotLeader"/>. The leader replies
/// <see cref="Measuring"/> after the warm-up, then a <see cref="ReplicaRun"/>. It exits when its input ends.
/// </remarks>
internal sealed class DotNextNode(RaftCluster cluster)
{
    internal const string CommandName = "dotnext-node";
    internal const string NotLeader = "not leader";
    internal const string Measuring = "measuring";

    /// <summary>As in the engine's rows: from 64 callers upwards, one latency in 32 is recorded.</summary>
    private const int SampledFrom = 64;
    private const int SampleEvery = 32;

    private Latencies? _latencies;
    private bool _isStopping;
    private long _done;
    private long _failed;

    internal static Command Create()
    {
        var settings = new Argument<string>("settings");
        var command = new Command(CommandName, "one member of the dotNext cluster") { settings };
        command.Hidden = true;
        command.SetAction((parsed, cancellationToken) => RunAsync(
            JsonSerializer.Deserialize<DotNextSettings>(parsed.GetRequiredValue(settings))!, cancellationToken));
        return command;
    }

    private static async Task RunAsync(DotNextSettings settings, CancellationToken cancellationToken)
    {
        // Its API reference recommends private memory for write performance. The default chunk is one page per file.
        var options = new WriteAheadLog.Options
        {
            Location = settings.Directory,
            MemoryManagement = WriteAheadLog.MemoryManagementStrategy.PrivateMemory,
            ChunkSize = 512 * 1024,
            ConcurrencyLevel = settings.Callers,
        };
        await using var log = new WriteAheadLog(
            options, DotNext.Net.Cluster.Consensus.Raft.StateMachine.IStateMachine.CreateNoOp(100_000));
        await using var cluster = new RaftCluster(Configure(settings)) { AuditTrail = log };
        await cluster.StartAsync(cancellationToken);
        while (await Console.In.ReadLineAsync(cancellationToken) is { } line)
        {
            DotNextLoad load = JsonSerializer.Deserialize<DotNextLoad>(line)!;
            Console.WriteLine(cluster.Leader is { IsRemote: false }
                ? JsonSerializer.Serialize(await new DotNextNode(cluster).MeasureAsync(load, cancellationToken))
                : NotLeader);
        }

        await cluster.StopAsync(cancellationToken);
    }

    private static RaftCluster.TcpConfiguration Configure(DotNextSettings settings)
    {
        IPEndPoint[] members = [.. settings.Ports.Select(static port => new IPEndPoint(IPAddress.Loopback, port))];

        // The block size is that of its sample. The timeouts are long, so that load does not cause elections.
        var configuration = new RaftCluster.TcpConfiguration(members[settings.Index])
        {
            ColdStart = false,
            ConfigurationStorage = null,
            TransmissionBlockSize = 4096,
            LowerElectionTimeout = 2000,
            UpperElectionTimeout = 3500,
        };
        var storage = (InMemoryClusterConfigurationStorage<EndPoint>)configuration.ConfigurationStorage!;
        InMemoryClusterConfigurationStorage<EndPoint>.Builder builder = storage.CreateInitialConfigurationBuilder();
        builder.UnionWith(members);
        builder.Build();
        return configuration;
    }

    private async Task<ReplicaRun> MeasureAsync(DotNextLoad load, CancellationToken cancellationToken)
    {
        Task[] callers = [.. Enumerable.Range(0, load.Callers).Select(i => CallAsync(load, i, cancellationToken))];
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
            Violation = _failed > 0 ? $"{_failed} callers failed because the leader changed" : null,
        };
    }

    private async Task CallAsync(DotNextLoad load, int caller, CancellationToken cancellationToken)
    {
        await Task.Yield();
        ReadOnlyMemory<byte> payload = new byte[load.Payload];
        int every = load.Callers < SampledFrom ? 1 : SampleEvery;
        try
        {
            for (long call = caller; !Volatile.Read(ref _isStopping); call++)
            {
                long started = Stopwatch.GetTimestamp();
                await cluster.ReplicateAsync(payload, context: null, cancellationToken);
                Interlocked.Increment(ref _done);
                if (call % every == 0)
                {
                    Volatile.Read(ref _latencies)?.RecordSince(started);
                }
            }
        }
        catch (Exception error) when (error is InvalidOperationException or OperationCanceledException)
        {
            // It has lost the leadership. The parent reports the row as broken.
            Interlocked.Increment(ref _failed);
        }
    }
}
