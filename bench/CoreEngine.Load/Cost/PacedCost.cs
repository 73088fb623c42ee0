using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Cost;

/// <summary>What some processes use together for each write of a paced load, or for each second without one.</summary>
/// <param name="Threads">The CPU time by the threads' names.</param>
internal sealed record PacedCost(double CpuUs, double Switches, double DiskBytes, double Rate, string Threads)
{
    /// <summary>One blocking caller keeps this pace while a write takes less than 2 ms.</summary>
    private const int LoneRateMax = 500;
    private const int Callers = 48;

    /// <param name="write">Blocks until the write with this number is acknowledged.</param>
    internal static async Task<PacedCost> MeasureAsync(
        IReadOnlyList<ChildProcess> processes, int rate, double seconds, Action<int> write)
    {
        var before = ReadThreads(processes);
        long diskBytes = DiskBytesOf(processes);
        var clock = Stopwatch.StartNew();
        int count = (int)(rate * seconds);
        int next = -1;
        await Task.WhenAll(Enumerable.Range(0, rate <= LoneRateMax ? 1 : Callers)
            .Select(_ => Task.Factory.StartNew(Call, default, TaskCreationOptions.LongRunning, TaskScheduler.Default))
            .Append(Task.Delay(TimeSpan.FromSeconds(seconds))));
        double elapsed = clock.Elapsed.TotalSeconds;
        double units = rate == 0 ? elapsed : count;
        var used = ReadThreads(processes).Select(it => (
            it.Value.Name,
            CpuUs: (it.Value.CpuNs - before.GetValueOrDefault(it.Key).CpuNs) / 1000.0 / units,
            Switches: (it.Value.Switches - before.GetValueOrDefault(it.Key).Switches) / units)).ToList();
        IEnumerable<string> busiest = used.AggregateBy(it => it.Name, 0.0, (sum, it) => sum + it.CpuUs)
            .OrderByDescending(it => it.Value).Take(5).Select(it => $"{it.Key} {it.Value:N0}");
        return new(
            used.Sum(it => it.CpuUs),
            used.Sum(it => it.Switches),
            (DiskBytesOf(processes) - diskBytes) / units,
            count / elapsed,
            string.Join(", ", busiest));

        void Call()
        {
            while (Interlocked.Increment(ref next) is var number && number < count)
            {
                Thread.Sleep((int)Math.Max(0, Math.Round((1000.0 * number / rate) - clock.Elapsed.TotalMilliseconds)));
                write(number);
            }
        }
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private static long DiskBytesOf(IReadOnlyList<ChildProcess> processes) => processes.Sum(static process =>
        Number(File.ReadAllText($"/proc/{process.Id}/io").Split("\nwrite_bytes:")[1].Split('\n')[0]));

    private static Dictionary<string, (string Name, long CpuNs, long Switches)> ReadThreads(
        IReadOnlyList<ChildProcess> processes)
    {
        Dictionary<string, (string, long, long)> threads = [];
        foreach (string thread in processes.SelectMany(static it => Directory.GetDirectories($"/proc/{it.Id}/task")))
        {
            try
            {
                string[] counts = File.ReadAllText($"{thread}/schedstat").Split(' ');
                string name = File.ReadAllText($"{thread}/comm").TrimEnd([.. "\n-0123456789"]);
                threads.Add(thread, (name, Number(counts[0]), Number(counts[2])));
            }
            catch (IOException)
            {
                // The thread has exited, which it does only after idle seconds.
            }
        }

        return threads;
    }
}
