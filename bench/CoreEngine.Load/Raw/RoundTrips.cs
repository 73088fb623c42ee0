using System;
using System.Diagnostics;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Load.Raw;

internal static class RoundTrips
{
    /// <summary>Times one round trip after another on this thread.</summary>
    internal static Measurement Measure(
        RowKey key, double seconds, Action roundTrip, CancellationToken cancellationToken)
    {
        var latencies = new Latencies();
        Counters before = ProcessCounters.AtStart();
        long started = Stopwatch.GetTimestamp();
        double elapsed = 0;
        while (elapsed < seconds)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long at = Stopwatch.GetTimestamp();
            roundTrip();
            latencies.RecordSince(at);
            elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
        }

        return Measurement.Of(key, latencies.Count / elapsed, latencies, ProcessCounters.AtEnd().Since(before));
    }
}
