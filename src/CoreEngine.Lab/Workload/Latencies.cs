using System.Diagnostics;
using System.Linq;
using System.Threading;
using HdrHistogram;

namespace CoreEngine.Cli.Workload;

/// <summary>A thread-safe latency histogram with an error below 1%. Recording allocates nothing.</summary>
internal sealed class Latencies
{
    /// <summary>About 4.5 minutes. Longer durations are recorded as this value.</summary>
    /// <remarks>HdrHistogram 2.5 reports wrong bounds for buckets that are 2^31 or more wide.</remarks>
    internal const long NanosecondsMax = (1L << 38) - 1;

    // LongConcurrentHistogram does not allow queries while another thread records.
    private readonly Lock _lock = new();
    private readonly LongHistogram _histogram = new(NanosecondsMax, numberOfSignificantValueDigits: 2);

    internal long Count => _histogram.TotalCount;

    /// <summary>The mean in microseconds, or 0 if empty.</summary>
    internal double MeanUs =>
        Buckets().Sum(bucket => (double)_histogram.MedianEquivalentValue(bucket.Nanoseconds) * bucket.Count)
        / long.Max(1, Count) / 1000;

    /// <summary>Records the time since a <see cref="Stopwatch"/> timestamp.</summary>
    internal void RecordSince(long started) => Record((long)Stopwatch.GetElapsedTime(started).TotalNanoseconds);

    internal void Record(long nanoseconds, long count = 1)
    {
        lock (_lock)
        {
            _histogram.RecordValueWithCount(long.Clamp(nanoseconds, 0, NanosecondsMax), count);
        }
    }

    /// <summary>The quantile for a fraction from 0 to 1, in microseconds, or 0 if empty.</summary>
    internal double PercentileUs(double fraction)
    {
        lock (_lock)
        {
            return Count == 0 ? 0 : _histogram.GetValueAtPercentile(fraction * 100) / 1000.0;
        }
    }

    /// <summary>The upper bound and count of each non-empty bucket, in ascending order.</summary>
    internal (long Nanoseconds, long Count)[] Buckets()
    {
        lock (_lock)
        {
            return [.. _histogram.RecordedValues().Select(
                static value => (value.ValueIteratedTo, value.CountAtValueIteratedTo))];
        }
    }

    /// <summary>Adds another histogram's counts. A factor of -1 subtracts an earlier copy of this one.</summary>
    internal void Add(Latencies other, int factor = 1)
    {
        foreach ((long nanoseconds, long count) in other.Buckets())
        {
            Record(nanoseconds, count * factor);
        }
    }

    internal void Clear()
    {
        lock (_lock)
        {
            _histogram.Reset();
        }
    }
}
