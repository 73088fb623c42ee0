using System;
using System.CommandLine;
using System.Diagnostics;
using System.Linq;
using System.Runtime;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using Work = CoreEngine.Load.Features.StoreLoad.Work;

namespace CoreEngine.Load.Features;

/// <summary>Compares transactions with plain writes to the same store, and two groups with one.</summary>
internal static class TransactionRows
{
    private const double ThroughputTarget = 0.6;
    private const double LatencyTarget = 3;
    private const double GrowthTarget = 1.1;
    private const int Rounds = 7;
    private const int WarmUpSecondsMax = 25;
    private const int QuietMethods = 10;
    private const int MemorySamples = 10;

    internal static readonly Option<int> Memory =
        Options.Of<int>("--memory", "instead, run this many million transactions and report the heap's growth");

    internal static async Task RunAsync(FeatureRun run)
    {
        await using var load = new StoreLoad((int)run.Size, run.Stop);
        await load.OpenAsync(run.Home);
        if (run.Get(Memory) is > 0 and int millions)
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
        var runner = new Runner<Throughput>(Rounds);
        Array.ForEach(works, work => runner.Add($"{work}", () => Throughput.OfAsync(() =>
        {
            var clock = Stopwatch.StartNew();
            return load.RunAsync(_ => work, _ => clock.Elapsed.TotalSeconds < RoundSeconds(run));
        })));
        await runner.RunAsync(run.Stop);
        foreach (string work in runner.Names)
        {
            run.Print($"{work}: {runner.Of(work, static one => one.Rate).Median:N0}/s, "
                + $"{runner.Of(work, static one => one.CpuUs).Median:N0} us of CPU, "
                + $"{runner.Of(work, static one => one.Bytes).Median:N0} B allocated; "
                + $"to Put {runner.Ratio(work, nameof(Work.Put), static one => one.Rate)}");
        }

        bool isMet = runner.Ratio(nameof(Work.Increment), nameof(Work.Put), one => one.Rate).Median >= ThroughputTarget;
        run.Print($"target: Increment reaches {ThroughputTarget} of Put: {Verdict.Of(isMet)}");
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
        var runner = new Runner<double>(Rounds) { IsOrderFixed = true };
        runner.Add("one", () => P50Async(Work.Transfer));
        runner.Add("two", () => P50Async(Work.TwoGroupTransfer));
        await runner.RunAsync(run.Stop);
        (Series one, Series two) = (new(runner["one"]), new(runner["two"]));
        bool isMet = two.Over(one).Median <= LatencyTarget;
        run.Print($"p50 of one caller: Transfer {one.Median:N0} us, TwoGroupTransfer {two.Median:N0} us; "
            + $"ratio {two.Over(one)}");
        run.Print($"target: two groups take at most {LatencyTarget} times as long: {Verdict.Of(isMet)}");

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
        run.Print($"target: at most {GrowthTarget}: {Verdict.Of(growth <= GrowthTarget)}");
    }

    private static double RoundSeconds(FeatureRun run) => run.Seconds / Rounds;
}
