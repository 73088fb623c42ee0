using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Load.Peers;

/// <summary>Three members of etcd on loopback and one disk, as packaged, with their defaults.</summary>
/// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
/// <param name="stop">Ends every wait.</param>
internal sealed class EtcdCluster(string directory, CancellationToken stop) : IDisposable
{
    private const int Members = 3;

    /// <summary>As its own benchmark tool is used: so many connections at most.</summary>
    private const int ConnectionsMax = 100;

    private readonly ProcessGroup _servers = new(directory);

    internal IPEndPoint Leader { get; private set; } = new(IPAddress.Loopback, 0);

    internal IReadOnlyList<ChildProcess> Processes => _servers.Members;

    /// <summary>The version that the program reports, such as 3.4.23.</summary>
    /// <exception cref="IOException">It is not installed.</exception>
    internal static string Version(string program)
    {
        try
        {
            return ChildProcess.Run([program, "--version"]).Output.Split('\n')[0].Split(' ')[^1].Trim();
        }
        catch (Win32Exception error)
        {
            throw new IOException(
                $"{program} cannot be started ({error.Message}): apt-get install etcd-server, or name it with --etcd",
                error);
        }
    }

    /// <summary>The command line of one member, whose data goes into a subdirectory of the given one.</summary>
    internal static string[] Command(string program, int member, string home, IPEndPoint[] peers, IPEndPoint client) =>
    [
        program,
        "--name", $"member{member}",
        "--data-dir", Path.Combine(home, $"member{member}"),
        "--listen-peer-urls", $"http://{peers[member]}",
        "--initial-advertise-peer-urls", $"http://{peers[member]}",
        "--listen-client-urls", $"http://{client}",
        "--advertise-client-urls", $"http://{client}",
        "--initial-cluster", string.Join(',', peers.Select(static (peer, i) => $"member{i}=http://{peer}")),
        "--initial-cluster-state", "new",
        "--logger", "zap",
        "--log-level", "error",
    ];

    /// <summary>Starts the members and waits for a leader.</summary>
    internal async Task StartAsync(string program)
    {
        IPEndPoint[] ports = FreePorts.Addresses(2 * Members);
        for (int i = 0; i < Members; i++)
        {
            _servers.Start(Command(program, i, directory, ports[..Members], ports[Members + i]));
        }

        using var http = new HttpClient();
        Leader = await _servers.FindLeaderAsync("etcd", ports[Members..], client => IsLeaderAsync(http, client), stop);
    }

    /// <summary>A closed loop of so many callers at the leader.</summary>
    internal async Task<Measurement> MeasureAsync(RowKey key, double warmSeconds, double seconds)
    {
        int connections = int.Min(key.Outstanding, ConnectionsMax);
        GrpcChannel[] channels =
            [.. Enumerable.Range(0, connections).Select(_ => new GrpcChannel(Leader, EtcdCaller.Method))];
        try
        {
            EtcdCaller[] callers = [.. Enumerable.Range(0, key.Outstanding)
                .Select(i => new EtcdCaller(channels[i % connections], key.Payload, i))];
            Task[] running = [.. callers.Select(caller => caller.RunAsync(stop))];
            Measurement row = Watch(key, callers, connections, warmSeconds, seconds);
            Array.ForEach(callers, static caller => caller.Stop());
            await Task.WhenAll(running);
            return row;
        }
        finally
        {
            Array.ForEach(channels, static channel => channel.Dispose());
        }
    }

    public void Dispose() => _servers.Dispose();

    private Measurement Watch(RowKey key, EtcdCaller[] callers, int connections, double warmSeconds, double seconds)
    {
        var latencies = new Latencies();
        Stretch.Pass(warmSeconds, stop);
        Counters before = ProcessGroup.CostsOf(_servers.Members);
        double ownBefore = Environment.CpuUsage.TotalTime.TotalMicroseconds;
        long doneBefore = callers.Sum(static caller => caller.Done);
        long refusedBefore = callers.Sum(static caller => caller.Refused);
        long started = Stopwatch.GetTimestamp();
        Array.ForEach(callers, caller => caller.Measure(latencies));
        Stretch.Pass(seconds, stop);
        Array.ForEach(callers, static caller => caller.Measure(null));
        long done = callers.Sum(static caller => caller.Done) - doneBefore;
        double elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
        double own = Environment.CpuUsage.TotalTime.TotalMicroseconds - ownBefore;
        Usage servers = ProcessGroup.CostsOf(_servers.Members).Since(before);
        string error = callers.Select(static caller => caller.LastError)
            .FirstOrDefault(static text => text.Length > 0, "");
        return Measurement.Of(key, done / elapsed, latencies) with
        {
            CpuUsPerOp = servers.CpuUs / done,
            WritesPerSecond = servers.Writes / elapsed,
            Durability = "quorum/power",
            Refused = callers.Sum(static caller => caller.Refused) - refusedBefore,
            Remark = $"{connections} connections, client {own / done:N1} CPU us/op {error}".Trim(),
        };
    }

    private async Task<bool> IsLeaderAsync(HttpClient http, IPEndPoint client)
    {
        try
        {
            string metrics = await http.GetStringAsync(new Uri($"http://{client}/metrics"), stop);
            return metrics.Contains("\netcd_server_is_leader 1", StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            // It does not listen yet: asked again until the patience ends.
            return false;
        }
    }
}
