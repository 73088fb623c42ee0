using System;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load;

/// <summary>Reads the <see cref="Counters"/> of this process.</summary>
internal static class ProcessCounters
{
    /// <summary>Where durable writes are counted: what goes through io_uring is no call to the kernel.</summary>
    internal static Func<long> DurableWrites { get; set; } = static () => WritesOf("self");

    /// <summary>
    /// Reads this process's counters at the start of a stretch: what reading allocates is not part of it.
    /// </summary>
    internal static Counters AtStart()
    {
        long writes = DurableWrites();
        double cpu = Environment.CpuUsage.TotalTime.TotalMicroseconds;
        int collections = GC.CollectionCount(0);
        long now = Stopwatch.GetTimestamp();
        return new Counters(now, GC.GetTotalAllocatedBytes(precise: true), collections, cpu, writes);
    }

    /// <summary>
    /// Reads this process's counters at the end of a stretch: what reading allocates is not part of it.
    /// </summary>
    internal static Counters AtEnd()
    {
        long allocated = GC.GetTotalAllocatedBytes(precise: true);
        int collections = GC.CollectionCount(0);
        long now = Stopwatch.GetTimestamp();
        double cpu = Environment.CpuUsage.TotalTime.TotalMicroseconds;
        return new Counters(now, allocated, collections, cpu, DurableWrites());
    }

    /// <summary>Write calls of a process that belongs to this user.</summary>
    internal static long WritesOf(string process)
    {
        foreach (string line in File.ReadLines($"/proc/{process}/io"))
        {
            if (line.StartsWith("syscw: ", StringComparison.Ordinal))
            {
                return long.Parse(line.AsSpan(7), CultureInfo.InvariantCulture);
            }
        }

        return 0;
    }
}
