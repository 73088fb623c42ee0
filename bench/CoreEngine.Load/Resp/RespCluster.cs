using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Load.Resp;

/// <summary>Three processes of the command-line tool, and SETs to the one that leads.</summary>
/// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
/// <param name="tool">The executable.</param>
/// <param name="stop">Ends every wait.</param>
internal sealed class RespCluster(string directory, string tool, CancellationToken stop) : IDisposable
{
    private static readonly TimeSpan StartPatience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ProbePace = TimeSpan.FromMilliseconds(20);

    private readonly ServerCluster _servers = new(
        Directory.CreateDirectory(directory).FullName,
        new() { CreateReplica = id => ServerProcess.OnLoopback(directory, id, tool) });

    private string _durability = "";

    internal IPEndPoint Leader { get; private set; } = new(IPAddress.Loopback, 0);

    internal IReadOnlyList<ChildProcess> Processes => [.. _servers.Replicas.Select(static replica => replica.Process)];

    /// <summary>Starts the processes and waits for a leader.</summary>
    internal async Task StartAsync()
    {
        await _servers.StartAsync().WaitAsync(stop);
        ReplicaView leader = ServerCluster.LeaderOf(await _servers.WaitAsync(
            static views => ServerCluster.LeaderOf(views) is not null, "no leader is known", StartPatience, stop))!;
        (Leader, _durability) = (_servers.Endpoints[(int)leader.Replica - 1], leader.Acknowledgement);
    }

    /// <summary>Writes at least so many 16-byte values, and returns how many it wrote.</summary>
    internal async Task<long> FillAsync(long writes)
    {
        using var caller = new RespCaller(Leader, payload: 16, pipeline: 256);
        using var pace = new PeriodicTimer(ProbePace);
        caller.Start();
        (long done, long since) = (0, Stopwatch.GetTimestamp());
        while (done < writes && Stopwatch.GetElapsedTime(since) < StartPatience)
        {
            _ = await pace.WaitForNextTickAsync(stop);
            (done, since) = caller.Done > done ? (caller.Done, Stopwatch.GetTimestamp()) : (done, since);
        }

        caller.Stop();
        return done >= writes ? caller.Done : throw new IOException($"writes have stopped: {caller.LastError}");
    }

    /// <summary>Starts the killed replicas, and kills them again.</summary>
    /// <returns>The seconds until one of them acknowledged a write.</returns>
    internal async Task<double> MeasureRestartAsync()
    {
        long started = Stopwatch.GetTimestamp();
        Task starting = _servers.StartAsync();
        long[] written = await Task.WhenAll(_servers.Replicas.Select(FirstWriteAsync));
        await starting;
        await KillAsync();
        return Stopwatch.GetElapsedTime(started, written.Min()).TotalSeconds;
    }

    internal Task KillAsync() => _servers.KillAsync();

    /// <summary>A closed loop at the leader.</summary>
    internal Measurement Measure(RowKey key, double warmSeconds, double seconds)
    {
        int connections = key.Outstanding switch { < 16 => 1, < 256 => 4, _ => 16 };
        RespCaller[] callers = [.. Enumerable.Range(0, connections)
            .Select(_ => new RespCaller(Leader, key.Payload, key.Outstanding / connections))];
        Measurement row =
            RespCaller.Measure(key, callers, warmSeconds, seconds, () => ProcessGroup.CostsOf(Processes), stop);
        return row with { Durability = _durability };
    }

    public void Dispose()
    {
        _servers.Dispose();
        Directory.Delete(directory, recursive: true);
    }

    private async Task<long> FirstWriteAsync(ServerProcess server)
    {
        IPEndPoint client = server.Client;
        using var pace = new PeriodicTimer(ProbePace);
        long started = Stopwatch.GetTimestamp();
        string last;
        do
        {
            try
            {
                using RespConnection link = await RespConnection.ConnectAsync(client, StartPatience, stop);
                RespReply reply = await link.CallAsync("SET", "probe", "1");
                if (reply.Type == RespReplyType.Simple)
                {
                    return Stopwatch.GetTimestamp();
                }

                last = $"{reply.String}";
            }
            catch (IOException error)
            {
                last = error.Message;
            }
        }
        while (Stopwatch.GetElapsedTime(started) < StartPatience && await pace.WaitForNextTickAsync(stop));

        throw new IOException($"{client} acknowledges no write: {last}{Environment.NewLine}{server.Tail()}");
    }
}
