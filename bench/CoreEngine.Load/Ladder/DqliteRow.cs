using System;
using System.ComponentModel;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Ladder;

/// <summary>dqlite's own benchmark: three processes on loopback, of which the last inserts rows of the same size.
/// </summary>
internal static class DqliteRow
{
    private const string Tool = "dqlite-benchmark";

    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    internal static async Task<bool> IsInstalledAsync()
    {
        try
        {
            return (await ChildProcess.RunAsync([Tool, "--help"])).ExitCode == 0;
        }
        catch (Win32Exception)
        {
            return false;
        }
    }

    /// <summary>The CPU time includes the start of the processes. Their allocation is not measured.</summary>
    internal static async Task<Throughput> MeasureAsync(FeatureRun run, int workers)
    {
        string home = run.PathOf("dqlite");
        int seconds = (int)Math.Ceiling(run.Seconds);
        string[] addresses = [.. FreePorts.Find(3).Select(static port => $"127.0.0.1:{port}")];
        string[] Node(int n) =>
            [Tool, "--dir", home, "--db", addresses[n], .. n == 0 ? (string[])[] : ["--join", addresses[0]]];
        using var nodes = new ProcessGroup(home);
        for (int n = 0; n < 2; n++)
        {
            // A node prints one line when it is ready.
            nodes.Start(Node(n), new() { OnError = static _ => { } });
            _ = await nodes.Members[n].ReadLineAsync().WaitAsync(StartTimeout, run.Stop)
                ?? throw new IOException($"{Tool} did not start: {nodes.LastLines}");
        }

        nodes.Start(
        [
            .. Node(2), "--driver", "--cluster", string.Join(',', addresses), "--workload", "kvwrite",
            "--duration", $"{seconds}", "--workers", $"{workers}", "--key-size", "16", "--value-size", "200",
        ]);
        double cpuUs = await WatchAsync(nodes, run).WaitAsync(StartTimeout + TimeSpan.FromSeconds(seconds));

        // Each worker writes a file whose first line is "n COUNT", the number of its successful writes.
        var results = new DirectoryInfo(Path.Combine(home, addresses[2], "results"));
        long count = !results.Exists ? 0 : results.EnumerateFiles().Sum(
            static file => long.Parse(File.ReadLines(file.FullName).First().AsSpan(2), CultureInfo.InvariantCulture));
        return count > 0
            ? new((double)count / seconds, cpuUs / count, Bytes: 0)
            : throw new IOException($"{Tool} reported no writes: {nodes.LastLines}");
    }

    /// <summary>Returns the last reading before a process exits, after which its CPU time cannot be read.</summary>
    private static async Task<double> WatchAsync(ProcessGroup nodes, FeatureRun run)
    {
        double cpuUs = 0;
        try
        {
            while (!nodes.Members.Any(static node => node.HasExited))
            {
                cpuUs = ProcessGroup.CostsOf(nodes.Members).CpuUs;
                await Task.Delay(50, run.Stop);
            }
        }
        catch (Exception error) when (error is InvalidOperationException or Win32Exception or IOException)
        {
            // A process exited during the reading.
        }

        return cpuUs;
    }
}
