using System;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;

namespace CoreEngine.Cli.Bench;

/// <summary>Describes the benchmark machine.</summary>
internal static class Machine
{
    /// <summary>Cores, memory, processor, kernel, runtime: one line.</summary>
    internal static string Describe() => $"{Environment.ProcessorCount} cores ({Processor()}), "
        + $"{GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 30} GiB, "
        + $"kernel {File.ReadAllText("/proc/sys/kernel/osrelease").Trim()}, {RuntimeInformation.FrameworkDescription}";

    private static string Processor()
    {
        string? line = File.ReadLines("/proc/cpuinfo")
            .FirstOrDefault(static line => line.StartsWith("model name", StringComparison.Ordinal));
        return line is null
            ? RuntimeInformation.ProcessArchitecture.ToString()
            : line[(line.IndexOf(':', StringComparison.Ordinal) + 1)..].Trim();
    }
}
