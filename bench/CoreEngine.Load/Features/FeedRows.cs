using System;
using System.Buffers.Binary;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Measures what ten feed consumers on the leader cost writers, on three replicas in this process.</summary>
/// <remarks>Rounds with and without consumers alternate. A round lasts until every consumer has added up every command
/// and reached the state machine's sum, so that none can save time by falling behind.</remarks>
internal static class FeedRows
{
    private const int Consumers = 10;
    private const int WarmUpRounds = 10;
    private const double RoundSeconds = 0.25;
    private const double Target = 0.85;

    internal static async Task RunAsync(FeatureRun run)
    {
        await using var cluster = new LocalCluster();
        await cluster.OpenAsync(static () => new OverheadRows.SpanSum());
        int rounds = int.Max(1, (int)(run.Seconds / RoundSeconds));
        var runner = new Runner<Throughput>(rounds) { WarmUpRounds = WarmUpRounds };
        foreach (int consumers in new[] { 0, Consumers })
        {
            runner.Add($"{consumers}", () => MeasureAsync(cluster.Leader, (int)run.Size, consumers, run.Stop));
        }

        await runner.RunAsync(run.Stop);
        foreach (string name in runner.Names)
        {
            run.Print($"  {name,2} consumers {runner.Of(name, static one => one.Rate).Median,12:N0} writes/s, "
                + $"{runner.Of(name, static one => one.CpuUs * 1000).Median:N0} ns of CPU and "
                + $"{runner.Of(name, static one => one.Bytes).Median:F1} B allocated per write");
        }

        Series ratio = runner.Ratio($"{Consumers}", "0", static one => one.Rate);
        run.Print($"  ratio {ratio.WithQuartiles}, target at least {Target}: {Verdict.Of(ratio.Median >= Target)}");
    }

    private static async Task<Throughput> MeasureAsync(Group group, int callers, int consumers, CancellationToken stop)
    {
        (LineCoordinate first, long before) = await MarkAsync(group, stop);
        return await Throughput.OfAsync(async () =>
        {
            Task<long>[] sums = [.. Enumerable.Range(0, consumers).Select(_ => ConsumeAsync(group, first, stop))];
            long writes = await OverheadRows.RoundAsync(
                callers, RoundSeconds, end => OverheadRows.CallAsync(group, end));
            (_, long after) = await MarkAsync(group, stop);
            return Array.TrueForAll(await Task.WhenAll(sums), sum => sum == after - before)
                ? writes
                : throw new IOException("a consumer's sum differs from the state machine's");
        });
    }

    /// <summary>Commits a zero, which ends the consumers, and returns its coordinate and the sum there.</summary>
    private static async Task<(LineCoordinate At, long Sum)> MarkAsync(Group group, CancellationToken cancel)
    {
        byte[] reply = new byte[8];
        Receipt receipt = await group.ProposeAsync(new byte[16], reply, cancel);
        return receipt.Outcome == Outcome.Committed
            ? (receipt.Coordinate, BinaryPrimitives.ReadInt64LittleEndian(reply))
            : throw new IOException(receipt.ToString());
    }

    private static async Task<long> ConsumeAsync(Group group, FeedPosition after, CancellationToken cancel)
    {
        long sum = 0;
        await foreach (FeedItem item in group.ReadFeedAsync(after, follow: true, cancel))
        {
            if (!BinaryPrimitives.TryReadInt64LittleEndian(item.Command.Span, out long value))
            {
                throw new IOException($"a consumer fell behind the trim index and got the snapshot at {item.Index}");
            }

            if (value == 0)
            {
                break;
            }

            sum += value;
        }

        return sum;
    }
}
