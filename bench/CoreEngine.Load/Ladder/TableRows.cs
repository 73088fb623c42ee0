using System;
using System.CommandLine;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Load.Ladder;

/// <summary>A class with tables against a deterministic one, and a large table against a small one.</summary>
internal static class TableRows
{
    private const int Small = 10_000;
    private const int Large = 1_000_000;

    private static readonly string[] All = ["small-rows", "one-caller", "large-rows", "snapshot", "alarm"];

    private static readonly Option<string[]> Rows = Options.List("--rows", "rows to run", All).AcceptOnlyFromAmong(All);

    private static readonly Option<int> Rounds = Options.Of("--rounds", "interleaved rounds", 5).Within(1, 100);

    private static readonly Option<double> Warm =
        Options.Of("--warm", "seconds of load before each measurement", 3.0).Within(0, 600);

    internal static Option[] OwnOptions => [Rows, Rounds, Warm];

    internal static async Task RunAsync(FeatureRun run)
    {
        int callers = (int)run.Size;
        foreach (string row in All.Intersect(run.Get(Rows)!))
        {
            await (row switch
            {
                "small-rows" => CompareAsync(run, row, "calls/s", it => TransferAsync(run, it, 100_000, 10, callers)),
                "one-caller" => CompareAsync(run, row, "calls/s", it => TransferAsync(run, it, 1000, 10, 1)),
                "large-rows" => CompareAsync(run, row, "calls/s", it => TransferAsync(run, it, Small, 1000, callers)),
                "snapshot" => CompareAsync(run, row, "ms", it => PauseAsync(run, it ? Large : Small)),
                _ => CompareAsync(run, row, "CPU us", it => AlarmAsync(run, it ? Large : Small)),
            });
        }
    }

    /// <param name="measure">Takes true for the subject, and false for what it is compared with.</param>
    private static async Task CompareAsync(FeatureRun run, string row, string unit, Func<bool, Task<double>> measure)
    {
        var runner = new Runner<double>(run.Get(Rounds)) { Progress = BenchRun.Progress };
        runner.Add("subject", () => measure(true));
        runner.Add("base", () => measure(false));
        await runner.RunAsync(run.Stop);
        run.Print($"  {row,-12} {runner.Of("subject", static it => it).Median,10:N1} against "
            + $"{runner.Of("base", static it => it).Median,10:N1} {unit,-8} "
            + runner.Ratio("subject", "base", static it => it).WithQuartiles);
    }

    private static async Task<double> TransferAsync(FeatureRun run, bool hasTable, int rows, int note, int callers)
    {
        await using var cluster = new LadderCluster(run.PathOf("tables"), callers, run.Stop);
        _ = await OpenBankAsync(cluster, hasTable, rows, note);
        _ = await cluster.RunAsync(run.Get(Warm));
        Throughput result = await Throughput.OfAsync(() => cluster.RunAsync(run.Seconds));
        return cluster.Failures == 0 ? result.Rate : throw new InvalidOperationException(cluster.LastFailure);
    }

    /// <summary>The longest of one caller's writes while the leader takes snapshots, for at least the run's time.
    /// </summary>
    private static async Task<double> PauseAsync(FeatureRun run, int rows)
    {
        await using var cluster = new LadderCluster(run.PathOf("tables"), 1, run.Stop);
        Group leader = await OpenBankAsync(cluster, hasTable: true, rows, 10);
        _ = await cluster.RunAsync(run.Get(Warm));
        (long start, TimeSpan longest) = (Stopwatch.GetTimestamp(), TimeSpan.Zero);
        while (Stopwatch.GetElapsedTime(start).TotalSeconds < run.Seconds)
        {
            Task<SnapshotResult> snapshot = leader.SnapshotAsync(run.Stop).AsTask();
            while (!snapshot.IsCompleted)
            {
                long sent = Stopwatch.GetTimestamp();
                _ = (await leader.As<TableBank>().TransferAsync(Pick(rows), Pick(rows))).EnsureSuccess();
                longest = TimeSpan.FromTicks(long.Max(longest.Ticks, Stopwatch.GetElapsedTime(sent).Ticks));
            }

            _ = (await snapshot).IsTaken ? 0 : throw new InvalidOperationException($"{await snapshot}");
        }

        return longest.TotalMilliseconds;
    }

    /// <summary>The CPU time of setting and firing one alarm, among rows whose alarms are far off.</summary>
    private static async Task<double> AlarmAsync(FeatureRun run, int rows)
    {
        await using var cluster = new LadderCluster(run.PathOf("tables"), 1, run.Stop);
        IGroup<Reminders> reminders = (await cluster.OpenLeaderAsync(static () => new Reminders())).As<Reminders>();
        for (int first = 0; first < rows; first += Small)
        {
            _ = (await reminders.SetAsync(first, Small, 1, TimeSpan.FromDays(1))).EnsureSuccess();
        }

        async Task<long> FireAsync(double seconds)
        {
            (long start, long count) = (Stopwatch.GetTimestamp(), 0);
            for (; count == 0 || Stopwatch.GetElapsedTime(start).TotalSeconds < seconds; count += Small)
            {
                long before = (await reminders.SetAsync(0, Small, rows / Small, TimeSpan.Zero)).Reply;
                while ((await reminders.FiredAsync()).Value < before + Small)
                {
                    await Task.Delay(10, run.Stop);
                }
            }

            return count;
        }

        // The set-up leaves work behind: the leader's index of all rows, and a snapshot that is almost due.
        _ = await FireAsync(0);
        await cluster.SnapshotAsync();
        _ = await FireAsync(run.Get(Warm));
        return (await Throughput.OfAsync(() => FireAsync(run.Seconds))).CpuUs;
    }

    private static string Pick(int rows) => BankAccount.KeyOf(Random.Shared.Next(rows));

    private static async Task<Group> OpenBankAsync(LadderCluster cluster, bool hasTable, int rows, int note)
    {
        Group leader = await cluster.OpenLeaderAsync(() => hasTable ? new TableBank() : new DictionaryBank());
        IGroup<TableBank>? table = hasTable ? leader.As<TableBank>() : null;
        IGroup<DictionaryBank>? dictionary = hasTable ? null : leader.As<DictionaryBank>();
        for (int first = 0, count = int.Min(rows, Small); first < rows; first += count)
        {
            _ = (await (table?.OpenAsync(first, count, note) ?? dictionary!.OpenAsync(first, count, note))).Reply;
        }

        string[] keys = [.. Enumerable.Range(0, int.Min(rows, 100_000)).Select(BankAccount.KeyOf)];
        string Next() => keys[Random.Shared.Next(keys.Length)];
        cluster.Use(
            _ => table?.TransferAsync(Next(), Next()) ?? dictionary!.TransferAsync(Next(), Next()),
            static result => result.Status == CommandStatus.Applied);
        return leader;
    }
}
