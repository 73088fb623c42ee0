using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Peers;

/// <summary>Three members of etcd on loopback and one disk, as packaged, with their defaults.</summary>
internal sealed class EtcdCluster : IAsyncDisposable
{
    private const int Members = 3;

    /// <summary>As its own benchmark tool is used: so many connections at most.</summary>
    private const int ConnectionsMax = 100;

    private static readonly TimeSpan StartPatience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollPace = TimeSpan.FromMilliseconds(100);

    private readonly List<Process> _processes = [];
    private readonly string _directory;
    private IPEndPoint _leader = new(IPAddress.Loopback, 0);

    /// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
    internal EtcdCluster(string directory)
    {
        _directory = directory;
        Directory.CreateDirectory(directory);
    }

    /// <summary>The version that the program reports, such as 3.4.23.</summary>
    /// <exception cref="IOException">It is not installed.</exception>
    internal static string Version(string program)
    {
        try
        {
            var start = new ProcessStartInfo(program, "--version") { RedirectStandardOutput = true };
            using var process = Process.Start(start)!;
            string first = process.StandardOutput.ReadLine() ?? "";
            _ = process.StandardOutput.ReadToEnd();
            process.WaitForExit();
            return first.Split(' ')[^1].Trim();
        }
        catch (Win32Exception error)
        {
            throw new IOException(
                $"{program} cannot be started ({error.Message}): apt-get install etcd-server, or name it with --etcd",
                error);
        }
    }

    /// <summary>Starts the members and waits for a leader.</summary>
    internal async Task StartAsync(string program, CancellationToken cancellationToken)
    {
        IPEndPoint[] ports = LoopbackPorts.Take(2 * Members);
        string all = string.Join(
            ',', Enumerable.Range(0, Members).Select(i => string.Create(
                CultureInfo.InvariantCulture, $"member{i}=http://{ports[i]}")));
        for (int i = 0; i < Members; i++)
        {
            string client = $"http://{ports[Members + i]}";
            var start = new ProcessStartInfo("/bin/sh") { UseShellExecute = false };
            foreach (string argument in new[]
            {
                "-c", "exec \"$0\" \"$@\" >\"$ETCD_OUT\" 2>&1", program,
                "--name", string.Create(CultureInfo.InvariantCulture, $"member{i}"),
                "--data-dir", Path.Combine(_directory, string.Create(CultureInfo.InvariantCulture, $"member{i}")),
                "--listen-peer-urls", $"http://{ports[i]}",
                "--initial-advertise-peer-urls", $"http://{ports[i]}",
                "--listen-client-urls", client,
                "--advertise-client-urls", client,
                "--initial-cluster", all,
                "--initial-cluster-state", "new",
                "--logger", "zap",
                "--log-level", "error",
            })
            {
                start.ArgumentList.Add(argument);
            }

            start.Environment["ETCD_OUT"] =
                Path.Combine(_directory, string.Create(CultureInfo.InvariantCulture, $"member{i}.out"));
            _processes.Add(Process.Start(start)!);
        }

        await FindLeaderAsync(ports[Members..], cancellationToken);
    }

    /// <summary>A closed loop of so many callers at the leader.</summary>
    internal async Task<Measurement> MeasureAsync(
        RowKey key, double warmSeconds, double seconds, CancellationToken cancellationToken)
    {
        int connections = int.Min(key.Outstanding, ConnectionsMax);
        GrpcChannel[] channels =
            [.. Enumerable.Range(0, connections).Select(_ => new GrpcChannel(_leader, EtcdCaller.Method))];
        try
        {
            EtcdCaller[] callers = [.. Enumerable.Range(0, key.Outstanding)
                .Select(i => new EtcdCaller(channels[i % connections], key.Payload, i))];
            Task[] running = [.. callers.Select(caller => caller.RunAsync(cancellationToken))];
            Measurement row = Watch(key, callers, connections, warmSeconds, seconds, cancellationToken);
            Array.ForEach(callers, static caller => caller.Stop());
            await Task.WhenAll(running);
            return row;
        }
        finally
        {
            Array.ForEach(channels, static channel => channel.Dispose());
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Process process in _processes)
        {
            if (!process.HasExited)
            {
                process.Kill();
            }

            await process.WaitForExitAsync();
            process.Dispose();
        }

        Directory.Delete(_directory, recursive: true);
    }

    private Measurement Watch(
        RowKey key,
        EtcdCaller[] callers,
        int connections,
        double warmSeconds,
        double seconds,
        CancellationToken cancellationToken)
    {
        var latencies = new Latencies();
        Stretch.Pass(warmSeconds, cancellationToken);
        (double cpuBefore, long writesBefore) = ServerCosts();
        double ownBefore = Environment.CpuUsage.TotalTime.TotalMicroseconds;
        long doneBefore = callers.Sum(static caller => caller.Done);
        long refusedBefore = callers.Sum(static caller => caller.Refused);
        long started = Stopwatch.GetTimestamp();
        Array.ForEach(callers, caller => caller.Measure(latencies));
        Stretch.Pass(seconds, cancellationToken);
        Array.ForEach(callers, static caller => caller.Measure(null));
        long done = callers.Sum(static caller => caller.Done) - doneBefore;
        double elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
        double own = Environment.CpuUsage.TotalTime.TotalMicroseconds - ownBefore;
        (double cpuAfter, long writesAfter) = ServerCosts();
        string error = callers.Select(static caller => caller.LastError)
            .FirstOrDefault(static text => text.Length > 0, "");
        return Measurement.Of(key, done / elapsed, latencies) with
        {
            CpuUsPerOp = (cpuAfter - cpuBefore) / done,
            WritesPerSecond = (writesAfter - writesBefore) / elapsed,
            Durability = "quorum/power",
            Refused = callers.Sum(static caller => caller.Refused) - refusedBefore,
            Remark = string.Create(
                CultureInfo.InvariantCulture,
                $"{connections} connections, client {own / done:N1} CPU us/op {error}").Trim(),
        };
    }

    private async Task FindLeaderAsync(IPEndPoint[] clients, CancellationToken cancellationToken)
    {
        using var http = new HttpClient();
        using var pace = new PeriodicTimer(PollPace);
        long deadline = Environment.TickCount64 + (long)StartPatience.TotalMilliseconds;
        while (Environment.TickCount64 < deadline && !_processes.Exists(static process => process.HasExited))
        {
            foreach (IPEndPoint client in clients)
            {
                if (await IsLeaderAsync(http, client, cancellationToken))
                {
                    _leader = client;
                    return;
                }
            }

            await pace.WaitForNextTickAsync(cancellationToken);
        }

        throw new IOException($"etcd has no leader: {string.Join(Environment.NewLine, LastLines())}");
    }

    private static async Task<bool> IsLeaderAsync(
        HttpClient http, IPEndPoint client, CancellationToken cancellationToken)
    {
        try
        {
            string metrics = await http.GetStringAsync(new Uri($"http://{client}/metrics"), cancellationToken);
            return metrics.Contains("\netcd_server_is_leader 1", StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            // It does not listen yet: asked again until the patience ends.
            return false;
        }
    }

    private (double CpuUs, long Writes) ServerCosts()
    {
        double cpu = 0;
        long writes = 0;
        foreach (Process process in _processes)
        {
            process.Refresh();
            cpu += process.TotalProcessorTime.TotalMicroseconds;
            writes += Counters.WritesOf(process.Id.ToString(CultureInfo.InvariantCulture));
        }

        return (cpu, writes);
    }

    private IEnumerable<string> LastLines() =>
        Directory.EnumerateFiles(_directory, "*.out")
            .Order()
            .SelectMany(static file => File.ReadLines(file).TakeLast(5));
}
