using System;
using System.Linq;

namespace CoreEngine.HotStuff.Tests;

/// <summary>The full Twins run of <c>./build.sh twins</c>.</summary>
internal static class Program
{
    private static int Main(string[] arguments)
    {
        if (arguments is [])
        {
            return Run("rotating leaders", Twins.Scenarios, scenario => Twins.Run(scenario, rotates: true))
                | Run("stable leaders", Twins.Scenarios, scenario => Twins.Run(scenario, rotates: false));
        }

        if (arguments is ["--random", string text] && int.TryParse(text, out int count) && count > 0)
        {
            return Run("4 members, 3 partitions", count, seed => Twins.RunRandom(seed, isLarge: false))
                | Run("7 members, 2 twins", count, seed => Twins.RunRandom(seed, isLarge: true))
                | Run("lying leader", count, RandomRuns.LyingLeader)
                | Run("crashes and loss", count, RandomRuns.CrashesAndLoss);
        }

        Console.Error.WriteLine("usage: ./build.sh twins [--random COUNT]");
        return 2;
    }

    private static int Run(string name, int count, Func<int, int> scenario)
    {
        TimeSpan start = Environment.CpuUsage.TotalTime;
        try
        {
            int committing = ParallelEnumerable.Range(0, count).Count(i => RandomRuns.Named(i, scenario) > 0);
            double seconds = (Environment.CpuUsage.TotalTime - start).TotalSeconds;
            Console.WriteLine(
                $"{name}: {count} scenarios, no fork or stale read, all committed after healing "
                + $"and {committing} before; {seconds:F0} CPU seconds");
            return 0;
        }
        catch (AggregateException error)
        {
            Console.WriteLine($"{name}: FAILED: {error.InnerException}");
            return 1;
        }
    }
}
