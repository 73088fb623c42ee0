using System;
using System.CommandLine;
using System.Diagnostics;
using System.Linq;
using System.Runtime;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using Work = CoreEngine.Load.Features.StoreLoad.Work;

namespace CoreEngine.Load.Features;

/// <summary>Compares transactions with plain writes to the same store, and two groups with one.</summary>
internal static class TransactionsCommand
{
    private const double ThroughputTarget = 0.6;
    private const double LatencyTarget = 3;
    private const double GrowthTarget = 1.1;
    private const int Rounds = 7;
    private const int WarmUpSecondsMax = 25;
    private const int QuietMethods = 10;
    private const int MemorySamples = 10;

    internal static Command Create()
    {
        var memory = new Option<int>("--memory")
        {
            Description = "instead, run this many million transactions and report the heap's growth",
        };
        Command command = FeatureCommands.Of(
            "transactions",
            "transactions against plain writes, and two groups against one",
            new Option<long>("--callers") { Description = "calls in flight, spread over the three replicas" },
            256,
            (run, stop) => RunAsync(run, run.Arguments!.GetValue(memory), stop));
        command.Options.Add(memory);
        return command;
    }

    private static async Task RunAsync(FeatureRun run, int millions, CancellationToken stop)
    {
        await using var load = new StoreLoad((int)run.Size, stop);
        await load.OpenAsync(run.Directory);
        if (millions > 0)
        {
            await MeasureMemoryAsync(run, load, millions * 1_000_000L);
            return;
        }

        await MeasureThroughputAsync(run, load);
        await MeasureLatencyAsync(run, load);
    }

    private static async Task MeasureThroughputAsync(FeatureRun run, StoreLoad load)
    {
        Work[] works = [Work.Put, Work.Increment, Work.Transfer, Work.TwoGroupTransfer];
        await WarmUpAsync(load, works);
        var rounds = Array.ConvertAll(works, static _ => new (double Rate, double CpuUs, double Bytes)[Rounds]);
        for (int round = 0; round < Rounds; round++)
        {
            for (int turn = 0; turn < works.Length; turn++)
            {
                int i = (round + turn) % works.Length;
                (long start, TimeSpan cpu, long bytes) =
                    (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime, GC.GetTotalAllocatedBytes());
                double count = await load.RunAsync(
                    _ => works[i], _ => Stopwatch.GetElapsedTime(start).TotalSeconds < RoundSeconds(run));
                rounds[i][round] = (
                    count / Stopwatch.GetElapsedTime(start).TotalSeconds,
                    (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds / count,
                    (GC.GetTotalAllocatedBytes() - bytes) / count);
            }
        }

        for (int i = 0; i < works.Length; i++)
        {
            run.Print($"{works[i]}: {Median(r => rounds[i][r].Rate):N0}/s, {Median(r => rounds[i][r].CpuUs):N0} us of "
                + $"CPU, {Median(r => rounds[i][r].Bytes):N0} B allocated; "
                + $"to Put {Describe(r => rounds[i][r].Rate / rounds[0][r].Rate)}");
        }

        bool isMet = Median(r => rounds[1][r].Rate / rounds[0][r].Rate) >= ThroughputTarget;
        run.Print($"target: Increment reaches {ThroughputTarget} of Put: {(isMet ? "met" : "MISSED")}");
    }

    /// <summary>Runs all kinds of work until the JIT compiler is nearly done. The pauses give it a core.</summary>
    private static async Task WarmUpAsync(StoreLoad load, Work[] works)
    {
        long start = Stopwatch.GetTimestamp();
        long compiled;
        do
        {
            compiled = JitInfo.GetCompiledMethodCount();
            await load.RunAsync(turn => works[turn % works.Length], turn => turn * load.Callers < 2048 || turn < 4);
            await Task.Delay(500);
        }
        while (JitInfo.GetCompiledMethodCount() - compiled > QuietMethods
            && Stopwatch.GetElapsedTime(start).TotalSeconds < WarmUpSecondsMax);
    }

    private static async Task MeasureLatencyAsync(FeatureRun run, StoreLoad load)
    {
        var p50 = new (double One, double Two)[Rounds];
        for (int round = 0; round < Rounds; round++)
        {
            p50[round] = (await P50Async(Work.Transfer), await P50Async(Work.TwoGroupTransfer));
        }

        bool isMet = Median(r => p50[r].Two / p50[r].One) <= LatencyTarget;
        run.Print($"p50 of one caller: Transfer {Median(r => p50[r].One):N0} us, TwoGroupTransfer "
            + $"{Median(r => p50[r].Two):N0} us; ratio {Describe(r => p50[r].Two / p50[r].One)}");
        run.Print($"target: two groups take at most {LatencyTarget} times as long: {(isMet ? "met" : "MISSED")}");

        async Task<double> P50Async(Work work)
        {
            var latencies = new Latencies();
            long start = Stopwatch.GetTimestamp();
            for (int i = 0; i == 0 || Stopwatch.GetElapsedTime(start).TotalSeconds < RoundSeconds(run); i++)
            {
                // The calls take turns at the replicas, so that both kinds meet leaders and followers alike.
                long started = Stopwatch.GetTimestamp();
                await load.CallAsync(i % load.Callers, i, work);
                latencies.RecordSince(started);
            }

            return latencies.PercentileUs(0.5);
        }
    }

    private static async Task MeasureMemoryAsync(FeatureRun run, StoreLoad load, long transactions)
    {
        long[] heap = new long[MemorySamples];
        long done = 0;
        for (int sample = 0; sample < MemorySamples; sample++)
        {
            long each = (transactions / MemorySamples / load.Callers) + 1;
            done += await load.RunAsync(
                static turn => turn % 16 == 0 ? Work.TwoGroupTransfer : Work.Increment, turn => turn < each);
            heap[sample] = GC.GetTotalMemory(forceFullCollection: true);
            run.Print($"{done,12:N0} transactions: heap {heap[sample] >> 20} MiB, "
                + $"resident {Environment.WorkingSet >> 20} MiB");
        }

        // The first tenth fills the retention of versions and outcomes.
        double growth = heap[^3..].Average() / heap[1..4].Average();
        run.Print($"heap of the last three samples to samples 2 to 4: {growth:F2}");
        run.Print($"target: at most {GrowthTarget}: {(growth <= GrowthTarget ? "met" : "MISSED")}");
    }

    private static double RoundSeconds(FeatureRun run) => run.Seconds / Rounds;

    private static double Median(Func<int, double> ofRound) =>
        Enumerable.Range(0, Rounds).Select(ofRound).Order().ElementAt(Rounds / 2);

    private static string Describe(Func<int, double> ofRound) =>
        Ratios.Describe(Enumerable.Range(0, Rounds).Select(ofRound));
}
