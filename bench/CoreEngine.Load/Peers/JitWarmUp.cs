using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Peers;

/// <summary>Warms up .NET processes that cannot be asked how much they compile, as the engine's replicas can.</summary>
internal static class JitWarmUp
{
    private const int RoundsMax = 10;

    /// <summary>The share of a round that the JIT may take in the busiest process when it counts as done.</summary>
    private const double CompilingMax = 0.01;

    /// <summary>Repeats a round of load until the runtime's background compiler is idle.</summary>
    internal static Task RunAsync(IReadOnlyList<ChildProcess> processes, Func<Task> round) =>
        RunAsync(() => [.. processes.Select(static process => process.Id)], round, RoundsMax);

    /// <param name="processIds">Is asked before each round, because the first may start processes.</param>
    internal static async Task RunAsync(Func<int[]> processIds, Func<Task> round, int roundsMax)
    {
        for (int i = 0; i < roundsMax; i++)
        {
            int[] processes = processIds();
            double[] before = [.. processes.Select(CompilerSeconds)];
            long started = Stopwatch.GetTimestamp();
            await round();
            double compiled = processes.Zip(before, static (process, start) => CompilerSeconds(process) - start).Max();
            if (i > 0 && compiled < CompilingMax * Stopwatch.GetElapsedTime(started).TotalSeconds)
            {
                return;
            }
        }
    }

    /// <summary>The CPU time of the compiler's thread, which exits after some idle seconds.</summary>
    private static double CompilerSeconds(int process)
    {
        double nanoseconds = 0;
        string threads = $"/proc/{process}/task";
        foreach (string thread in Directory.Exists(threads) ? Directory.GetDirectories(threads) : [])
        {
            try
            {
                if (File.ReadAllText($"{thread}/comm").StartsWith(".NET Tiered", StringComparison.Ordinal))
                {
                    string running = File.ReadAllText($"{thread}/schedstat").Split(' ')[0];
                    nanoseconds += double.Parse(running, CultureInfo.InvariantCulture);
                }
            }
            catch (IOException)
            {
                // The thread has exited.
            }
        }

        return nanoseconds / 1e9;
    }
}
