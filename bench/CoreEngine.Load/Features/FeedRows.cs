using System;
using System.Buffers.Binary;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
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

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        await using var cluster = new LocalCluster();
        await cluster.OpenAsync(static () => new OverheadRows.SpanSum());
        int rounds = int.Max(1, (int)(run.Seconds / RoundSeconds));
        Round[][] results = [new Round[rounds], new Round[rounds]];
        for (int round = 0; round < WarmUpRounds + rounds; round++)
        {
            for (int turn = 0; turn < 2; turn++)
            {
                int variant = (round + turn) % 2;
                results[variant][int.Max(0, round - WarmUpRounds)] =
                    await MeasureAsync(cluster.Leader, (int)run.Size, variant * Consumers, cancellationToken);
            }
        }

        for (int variant = 0; variant < 2; variant++)
        {
            Round[] own = results[variant];
            run.Print($"  {variant * Consumers,2} consumers {Median(own, static one => one.Rate),12:N0} writes/s, "
                + $"{Median(own, static one => one.CpuNs):N0} ns of CPU and "
                + $"{Median(own, static one => one.Allocated):F1} B allocated per write");
        }

        double[] ratios = [.. results[1].Zip(results[0], static (with, without) => with.Rate / without.Rate).Order()];
        run.Print($"  ratio {ratios[rounds / 2]:F3} "
            + $"(quartiles {ratios[rounds / 4]:F3} to {ratios[3 * rounds / 4]:F3}), "
            + $"target at least {Target}: {(ratios[rounds / 2] >= Target ? "met" : "MISSED")}");
    }

    private static double Median(Round[] rounds, Func<Round, double> figure) =>
        rounds.Select(figure).Order().ElementAt(rounds.Length / 2);

    private static async Task<Round> MeasureAsync(Group group, int callers, int consumers, CancellationToken cancel)
    {
        (LineCoordinate first, long before) = await MarkAsync(group, cancel);
        (long start, TimeSpan cpu, long allocated) =
            (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime, GC.GetTotalAllocatedBytes());
        Task<long>[] sums = [.. Enumerable.Range(0, consumers).Select(_ => ConsumeAsync(group, first, cancel))];
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(RoundSeconds));
        long writes = (await Task.WhenAll(
            Enumerable.Range(0, callers).Select(_ => OverheadRows.CallAsync(group, stop.Token)))).Sum();
        (_, long after) = await MarkAsync(group, cancel);
        return Array.TrueForAll(await Task.WhenAll(sums), sum => sum == after - before)
            ? new Round(
                writes / Stopwatch.GetElapsedTime(start).TotalSeconds,
                (Environment.CpuUsage.TotalTime - cpu).TotalNanoseconds / writes,
                (double)(GC.GetTotalAllocatedBytes() - allocated) / writes)
            : throw new IOException("a consumer's sum differs from the state machine's");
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

    private readonly record struct Round(double Rate, double CpuNs, double Allocated);
}
