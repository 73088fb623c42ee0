// Goal: the histogram counts everything, and its percentiles err by less than one bucket, upward only.
// Method: exact percentiles of sorted random durations beside the histogram's.
using System;
using System.Linq;
using CoreEngine.Cli.Workload;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Cli.Tests.Workload;

public sealed class LatencyHistogramTests
{
    [Fact]
    public void Progress_lines_keep_their_bucket_numbers()
    {
        var line = new ProgressLine();
        Array.ForEach([0, 63, 128, 129, 1_000_000, long.MaxValue], (long value) => line.Single.Record(value));
        string text = line.Format();

        Assert.Contains("[0,1,63,1,128,2,954,1,2111,1]", text, StringComparison.Ordinal);
        Assert.True(line.TryRead(text));
        Assert.Equal(text, line.Format());
    }

    [Theory]
    [InlineData(0.5)]
    [InlineData(0.99)]
    [InlineData(0.999)]
    [InlineData(1.0)]
    public void A_percentile_is_at_most_one_part_in_64_above_the_exact_one(double fraction)
    {
        var prng = new Prng(7);
        long[] durations =
            [.. Enumerable.Range(0, 20_000).Select(_ => prng.Between(1, 1L << (int)prng.Between(2, 39)))];
        var histogram = new Latencies();
        foreach (long duration in durations)
        {
            histogram.Record(duration);
        }

        Array.Sort(durations);
        long exact = durations[(int)Math.Ceiling(fraction * durations.Length) - 1];
        long found = (long)Math.Round(histogram.PercentileUs(fraction) * 1000);

        Assert.InRange(found, exact, exact + (exact / 64) + 1);
    }

    [Fact]
    public void An_empty_histogram_has_no_percentile() => Assert.Equal(0, new Latencies().PercentileUs(0.99));

    [Fact]
    public void A_duration_beyond_the_range_counts_as_the_longest()
    {
        var histogram = new Latencies();
        histogram.Record(long.MaxValue);
        histogram.Record(-5);

        Assert.Equal(2, histogram.Count);
        Assert.Equal([(0, 1), (Latencies.NanosecondsMax, 1)], histogram.Buckets());
    }

    [Fact]
    public void Counts_that_are_added_and_taken_away_leave_the_rest()
    {
        var first = new Latencies();
        first.Record(100, 3);
        var sum = new Latencies();
        sum.Add(first);
        sum.Record(5_000_000);
        sum.Add(first, factor: -1);

        Assert.Equal(1, sum.Count);
        Assert.InRange(sum.PercentileUs(0.5), 5_000, 5_050);
        Assert.InRange(sum.MeanUs, 4_975, 5_025);
    }

    [Fact]
    public void A_line_of_progress_comes_back_as_it_was_written()
    {
        var tally = new Tally();
        tally.AddOk(isRead: true, 1_000_000);
        tally.AddOk(isRead: false, 2_000_000);
        tally.AddFail();
        tally.AddUnknown();
        tally.AddLoad(16, 1, 3_000_000);
        var written = new ProgressLine();
        tally.MoveTo(written);
        var read = new ProgressLine();

        Assert.True(read.TryRead(written.Format()));

        Assert.Equal(written.Counts, read.Counts);
        Assert.Equal(2, read.Single.Count);
        Assert.Equal(16, read.Loaded.Count);
        Assert.InRange(read.Single.PercentileUs(1), 2_000, 2_032);
        tally.MoveTo(written);
        Assert.Equal(default, written.Counts);
    }

    [Theory]
    [InlineData("")]
    [InlineData("ready")]
    [InlineData("[]")]
    [InlineData("{\"ok\":")]
    [InlineData("{\"ok\":\"many\"}")]
    [InlineData("{\"single\":[99999,1]}")]
    [InlineData("{\"single\":[1,-1]}")]
    public void A_line_that_is_no_progress_is_refused(string line) => Assert.False(new ProgressLine().TryRead(line));
}
