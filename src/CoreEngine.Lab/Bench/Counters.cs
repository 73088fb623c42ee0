using System;
using System.Diagnostics;
using System.Threading;

namespace CoreEngine.Cli.Bench;

/// <summary>A sample of a process's resource counters. Two samples give the cost of an interval.</summary>
/// <param name="At">Timestamp of <see cref="Stopwatch"/>.</param>
/// <param name="AllocatedBytes">Managed bytes, all threads, exact.</param>
/// <param name="Collections">Collections of generation 0 and above.</param>
/// <param name="CpuUs">User and system time of all threads, in microseconds.</param>
/// <param name="Writes">Durable writes so far: as the process's logs count them, else write calls to files.</param>
internal readonly record struct Counters(long At, long AllocatedBytes, int Collections, double CpuUs, long Writes)
{
    /// <summary>The usage since an earlier sample.</summary>
    internal Usage Since(in Counters earlier) => new(
        Stopwatch.GetElapsedTime(earlier.At, At).TotalSeconds,
        AllocatedBytes - earlier.AllocatedBytes,
        Collections - earlier.Collections,
        CpuUs - earlier.CpuUs,
        Writes - earlier.Writes);
}

/// <summary>One process's resource usage during an interval.</summary>
internal readonly record struct Usage(double Seconds, long AllocatedBytes, int Collections, double CpuUs, long Writes);

/// <summary>Waits for a measurement interval, or until cancellation.</summary>
internal static class Stretch
{
    /// <exception cref="OperationCanceledException">The run was cancelled.</exception>
    internal static void Pass(double seconds, CancellationToken cancellationToken)
    {
        if (cancellationToken.WaitHandle.WaitOne(TimeSpan.FromSeconds(seconds)))
        {
            throw new OperationCanceledException(cancellationToken);
        }
    }
}
