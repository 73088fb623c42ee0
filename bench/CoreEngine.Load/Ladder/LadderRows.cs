using System;
using System.CommandLine;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Load.Ladder;

/// <summary>One workload through each way of using the library, as a ratio to raw proposals.</summary>
/// <remarks>Each measurement gets a new cluster, so that no row pays for another's snapshots or heap.</remarks>
internal static class LadderRows
{
    private const string Floor = "sqlite-bare";
    private const string Peer = "dqlite";

    private static readonly string[] All = [.. LadderCluster.Rows, Floor, Peer];

    private static readonly Option<string[]> Rows =
        Options.List("--rows", $"rows to run; the ratios need {LadderCluster.Raw}", All).AcceptOnlyFromAmong(All);

    private static readonly Option<int> Rounds = Options.Of("--rounds", "interleaved rounds", 5).Within(1, 100);

    private static readonly Option<double> Warm =
        Options.Of("--warm", "seconds of load before each measurement", 2.0).Within(0, 600);

    private static readonly Option<int> PeerWorkers =
        Options.Of("--dqlite-workers", "concurrent writers of dqlite-benchmark", 4).Within(1, 500);

    internal static Option[] OwnOptions => [Rows, Rounds, Warm, FeatureCommands.Sustain, PeerWorkers];

    internal static async Task RunAsync(FeatureRun run)
    {
        var runner = new Runner<Throughput>(run.Get(Rounds)) { Progress = BenchRun.Progress };
        foreach (string row in All.Intersect(run.Get(Rows)!))
        {
            if (row == Peer && !await DqliteRow.IsInstalledAsync())
            {
                run.Print($"{Peer} was skipped: dqlite-benchmark is not installed (apt-get install go-dqlite)");
                continue;
            }

            runner.Add(row, () => MeasureAsync(run, row));
        }

        await runner.RunAsync(run.Stop);
        run.Print($"  {"row",-16} {"calls/s",10} {"CPU us/call",12} {"B/call",8}  rate / raw");
        foreach (string row in runner.Names)
        {
            string bytes = row == Peer ? "" : $"{runner.Of(row, static one => one.Bytes).Median:N0}";
            string ratio = runner.Names.Contains(LadderCluster.Raw)
                ? runner.Ratio(row, LadderCluster.Raw, static one => one.Rate).WithQuartiles
                : "";
            run.Print($"  {row,-16} {runner.Of(row, static one => one.Rate).Median,10:N0} "
                + $"{runner.Of(row, static one => one.CpuUs).Median,12:F2} {bytes,8}  {ratio}");
        }

        foreach (string row in run.Get(FeatureCommands.Sustain) > 0 ? runner.Names.Intersect(LadderCluster.Rows) : [])
        {
            await SustainAsync(run, row, runner.Of(row, static one => one.Rate).Median);
        }
    }

    private static async Task SustainAsync(FeatureRun run, string row, double shortRate)
    {
        double seconds = run.Get(FeatureCommands.Sustain);
        GroupOptions defaults = GroupOptions.Raft();
        (Throughput all, long longestMs) = await LoadAsync(run, row, seconds, defaults);
        run.Print($"{row} for {seconds:N0} s: {all.Rate:N0} calls/s, {all.Rate / shortRate:F2} of the short runs; "
            + $"the longest call took {longestMs:N0} ms");
        if (!row.StartsWith("store", StringComparison.Ordinal))
        {
            // Shorter, because its log is never trimmed.
            GroupOptions never = defaults with { Snapshots = defaults.Snapshots with { LogBytes = 0, Age = default } };
            (_, long withoutMs) = await LoadAsync(run, row, seconds / 20, never);
            run.Print($"  that is {longestMs / (double)withoutMs:F1} times the {withoutMs:N0} ms "
                + $"of {seconds / 20:N0} s without snapshots");
        }
    }

    private static async Task<Throughput> MeasureAsync(FeatureRun run, string row)
    {
        GC.Collect();
        if (row == Peer)
        {
            return await DqliteRow.MeasureAsync(run, run.Get(PeerWorkers));
        }

        if (row == Floor)
        {
            using var databases = new BareSqlite(run.PathOf(row), (int)run.Size);
            _ = await databases.InsertAsync(run.Get(Warm));
            return await Throughput.OfAsync(() => databases.InsertAsync(run.Seconds));
        }

        return (await LoadAsync(run, row, run.Seconds, GroupOptions.Raft())).Calls;
    }

    private static async Task<(Throughput Calls, long LongestMs)> LoadAsync(
        FeatureRun run, string row, double seconds, GroupOptions options)
    {
        await using var cluster = new LadderCluster(run.PathOf(row), (int)run.Size, run.Stop) { Options = options };
        await cluster.OpenAsync(row);
        _ = await cluster.RunAsync(run.Get(Warm));
        Throughput result = await Throughput.OfAsync(() => cluster.RunAsync(seconds));
        if (cluster.Failures > 0)
        {
            run.Print($"{row}: {cluster.Failures:N0} calls failed and were not counted; last: {cluster.LastFailure}");
        }

        return (result, cluster.LongestMs);
    }
}
