using System.IO;
using System.Net;
using System.Threading.Tasks;
using BenchmarkDotNet.Attributes;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Raw;
using CoreEngine.Model;
using CoreEngine.Protocol.Tests.Harness;

namespace CoreEngine.Bench;

/// <summary>
/// Deciding alone: a turn of a leader and two followers, from proposals to commit; progress, quorum, commit rule and
/// all messages are in it.
/// </summary>
public class CoreTurnBenchmarks
{
    private readonly LeanCluster _cluster = new() { WithReads = false };

    [GlobalSetup]
    public void WarmUp()
    {
        // Until there is a leader and its memory has been reused.
        _cluster.Run(6_000);
        Invariant.Holds(_cluster.Committed > 0);
    }

    /// <summary>Per proposal, of 64 in each turn.</summary>
    [Benchmark(OperationsPerInvoke = LeanCluster.BatchSize)]
    public ulong ReplicateAndCommit()
    {
        _cluster.Run(1);
        return _cluster.Committed;
    }
}

/// <summary>The whole engine, alone and in memory: queue, turn, log, commit, apply, receipt, the caller's
/// wake-up.</summary>
public class EngineTurnBenchmarks
{
    private const int Callers = 256;

    private readonly byte[] _command = new byte[16];
    private readonly Task<Receipt>[] _running = new Task<Receipt>[Callers];
    private string _directory = "";
    private Engine? _engine;
    private Group? _group;

    // In this process the runner does not wait for a setup that is asynchronous.
    [GlobalSetup]
    public void Open() => OpenAsync().GetAwaiter().GetResult();

    [GlobalCleanup]
    public void Close() => CloseAsync().GetAwaiter().GetResult();

    /// <summary>One at a time.</summary>
    [Benchmark]
    public async Task<ulong> ProposeOne()
    {
        Receipt receipt = await _group!.ProposeAsync(_command);
        Invariant.Holds(receipt.Outcome == Outcome.Committed);
        return receipt.Coordinate.Index;
    }

    /// <summary>Per proposal, of 256 begun together.</summary>
    [Benchmark(OperationsPerInvoke = Callers)]
    public async Task<ulong> ProposeTogether()
    {
        for (int i = 0; i < Callers; i++)
        {
            _running[i] = _group!.ProposeAsync(_command).AsTask();
        }

        Receipt[] receipts = await Task.WhenAll(_running);
        return receipts[^1].Coordinate.Index;
    }

    private async Task OpenAsync()
    {
        _directory = Directory.CreateTempSubdirectory("coreengine-bench-").FullName;
        Engine.Format(_directory, new ClusterId(1, 1), 1);
        _engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = 1,
            Directory = _directory,
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Taps = MemoryRing.Taps(),
        });
        _group = await _engine.OpenGroupAsync("bench", new LedgerMachine(), GroupOptions.Raft());
        await _group.WaitAsync(Frontier.Committed, 1);
    }

    private async Task CloseAsync()
    {
        await _engine!.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }
}
