using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Workload;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Resp;

/// <summary>Three processes of the command-line tool, and SETs to the one that leads.</summary>
/// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
/// <param name="tool">The executable.</param>
/// <param name="stop">Ends every wait.</param>
internal sealed class RespCluster(string directory, string tool, CancellationToken stop) : IDisposable
{
    private const int Replicas = 3;

    private static readonly TimeSpan StartPatience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ProbePace = TimeSpan.FromMilliseconds(20);

    private readonly ProcessGroup _servers = new(directory);
    private readonly IPEndPoint[] _clients = FreePorts.Addresses(Replicas);
    private IPEndPoint _leader = new(IPAddress.Loopback, 0);
    private string _durability = "";

    internal IReadOnlyList<ChildProcess> Processes => _servers.Members;

    /// <summary>Formats directories, writes configurations, starts the processes and waits for a leader.</summary>
    internal async Task StartAsync()
    {
        foreach (EngineOptions options in LocalCluster.Format(directory))
        {
            await File.WriteAllTextAsync(ConfigOf(options.Replica), JsonSerializer.Serialize(new
            {
                replica = options.Replica,
                directory = options.Directory,
                listen = $"{options.Listen}",
                client = $"{_clients[options.Replica - 1]}",
                peers = options.Peers.Select(peer => new { replica = peer.Replica, address = $"{peer.Address}" }),
            }), stop);
        }

        StartServers();
        _leader = await _servers.FindLeaderAsync(
            "the served cluster", _clients, client => Task.FromResult(IsLeader(client)), stop);
    }

    /// <summary>Writes at least so many 16-byte values, and returns how many it wrote.</summary>
    internal async Task<long> FillAsync(long writes)
    {
        using var caller = new RespCaller(_leader, payload: 16, pipeline: 256);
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
        StartServers();
        long[] written = await Task.WhenAll(_clients.Select(FirstWriteAsync));
        Kill();
        return Stopwatch.GetElapsedTime(started, written.Min()).TotalSeconds;
    }

    internal void Kill() => _servers.Kill();

    /// <summary>A closed loop at the leader.</summary>
    internal Measurement Measure(RowKey key, double warmSeconds, double seconds)
    {
        int connections = key.Outstanding switch { < 16 => 1, < 256 => 4, _ => 16 };
        RespCaller[] callers = [.. Enumerable.Range(0, connections)
            .Select(_ => new RespCaller(_leader, key.Payload, key.Outstanding / connections))];
        Measurement row =
            RespCaller.Measure(key, callers, warmSeconds, seconds, () => ProcessGroup.CostsOf(Processes), stop);
        return row with { Durability = _durability };
    }

    public void Dispose() => _servers.Dispose();

    private string ConfigOf(uint replica) => Path.Combine(directory, $"replica-{replica}.json");

    private void StartServers()
    {
        for (uint replica = 1; replica <= Replicas; replica++)
        {
            _servers.Start([tool, "run", "--config", ConfigOf(replica)]);
        }
    }

    private async Task<long> FirstWriteAsync(IPEndPoint client)
    {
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

        throw new IOException($"{client} acknowledges no write: {last}{Environment.NewLine}{_servers.LastLines}");
    }

    private bool IsLeader(IPEndPoint client)
    {
        try
        {
            using var link = RespConnection.Connect(client);
            link.Send("INFO");
            string[] lines = (link.Read().String ?? "").Split('\n', StringSplitOptions.TrimEntries);
            _durability = lines.FirstOrDefault(IsAcknowledgement, ":").Split(':', 2)[1].Trim();
            return lines.Any(static line => line is "role:leader" or "role:Leader" or "role:master");
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static bool IsAcknowledgement(string line) =>
        line.StartsWith("acknowledgement:", StringComparison.Ordinal);
}
