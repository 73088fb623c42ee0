using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Peers;

namespace CoreEngine.Load.Width;

/// <summary><c>width</c>: each feature through each interface, against a floor or a peer in the same rounds.</summary>
internal static class WidthCommand
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private static readonly Option<string[]> Rows =
        Options.List("--rows", "regular expressions; a row runs if its name matches one", [""]);

    private static readonly Option<bool> List = Options.Of<bool>("--list", "only print the names of the rows");
    private static readonly Option<int> Rounds = Options.Of("--rounds", "interleaved rounds", 5).Within(1, 1000);

    private static readonly Option<double> Seconds =
        Options.Of("--seconds", "seconds of a side in a round", 0.5).Within(0.01, 60);

    private static readonly Option<int> Warm =
        Options.Of("--warm", "the most rounds of warm-up, which ends once the JIT is idle", 10).Within(0, 100);

    internal static Option<int> Age { get; } =
        Options.Of("--age", "seconds of mixed sizes before the row of an aged server", 60).Within(1, 86_400);

    internal static IEnumerable<WidthRow> All =>
    [
        .. ClassRows.All, .. TableRows.All, .. LiveRows.All, .. StoreRows.All, .. LockRows.All, .. HostedRows.All,
        .. RespRows.All, .. OrleansRows.All, .. FeedRows.All, .. OutboxRows.All, .. ProofRows.All, .. TextRows.All,
        .. YjsRows.All, .. RecoveryRows.All,
    ];

    internal static Command Create() => BenchRun.Bind(
        new Command("width", "each feature through each interface, small and large, against a floor or a peer")
        {
            Rows, List, Rounds, Seconds, Warm, Age, Options.Resp, Options.Home, Options.AllowMemory,
        },
        RunAsync);

    /// <summary>Measures the sides of a row, and prints a line for each.</summary>
    /// <returns>False if the first side has failed. A floor's or peer's failure is only printed.</returns>
    internal static async Task<bool> CompareAsync(
        WidthRow row, Side[] sides, Runner<Throughput> runner, int warmRounds, TimeSpan patience, Action<string> print)
    {
        foreach (Side side in sides)
        {
            runner.AddFallible(side.Name, _ => side.Measure(), patience);
        }

        await JitWarmUp.RunAsync(
            () => [Environment.ProcessId, .. sides.SelectMany(static side => side.Processes()).Select(it => it.Id)],
            runner.WarmAsync,
            warmRounds);
        await runner.RunAsync(default);
        string ours = sides[0].Name;
        foreach (string name in runner.Names)
        {
            string figures = runner.FailureOf(name) is { } failure ? $"FAILED: {failure}"
                : $"{Number(runner.Of(name, static it => it.Rate)),11} "
                    + $"{Number(runner.Of(name, static it => it.CpuUs)),10} "
                    + $"{Number(runner.Of(name, static it => it.Bytes)),13}"
                    + (name == ours || runner.FailureOf(ours) is not null ? "" : RatioTo(name));
            print($"{(name == ours ? row.Name : ""),-36} {name,-18} {figures}");
        }

        return runner.FailureOf(ours) is null;

        string RatioTo(string name)
        {
            Series ratio = runner.Ratio(ours, name, row.FigureOf);
            return $"  {row.Figure} {ratio}" + (row.Target is { } target && name == sides[1].Name
                ? $"; target {target}: "
                    + Verdict.Of(row.Figure == Figure.Rate ? ratio.Median >= target : ratio.Median <= target)
                : "");
        }
    }

    private static string Number(Series values) => values.Median switch
    {
        < 0 => "",
        < 100 and var small => $"{small:N2}",
        var large => $"{large:N0}",
    };

    private static async Task<bool> RunAsync(BenchRun run)
    {
        WidthRow[] rows = [.. All.Where(row => run.Get(Rows)!.Any(pattern => Matches(row.Name, pattern)))];
        if (rows.Length == 0)
        {
            throw new IOException("no row matches; --list prints their names");
        }

        if (run.Get(List))
        {
            Array.ForEach(rows, row => run.Print(row.Name));
            return true;
        }

        run.Print($"{"row",-36} {"side",-18} {"calls/s",11} {"CPU us",10} {"B/call",13}  first side / this one");
        bool hasSucceeded = true;
        foreach (IGrouping<string, WidthRow> sharing in rows.GroupBy(static row => row.Stage))
        {
            await using var stage = new Stage(run, run.Get(Seconds));
            foreach (WidthRow row in sharing)
            {
                run.Stop.ThrowIfCancellationRequested();
                hasSucceeded &= await MeasureAsync(run, stage, row);
            }
        }

        run.Print($"machine: {run.Others}");
        return hasSucceeded;
    }

    private static bool Matches(string name, string pattern)
    {
        try
        {
            return Regex.IsMatch(name, pattern);
        }
        catch (RegexParseException error)
        {
            throw new IOException($"--rows takes regular expressions: {error.Message}", error);
        }
    }

    private static async Task<bool> MeasureAsync(BenchRun run, Stage stage, WidthRow row)
    {
        TimeSpan patience = (3 * Patience) + TimeSpan.FromSeconds(run.Get(Age));
        (Side[]? sides, string? failure) = await Attempt.RunAsync(_ => row.Open(stage), patience, run.Stop);
        if (sides is null)
        {
            Console.WriteLine($"{row.Name,-36} FAILED: {failure}");
            return false;
        }

        var runner = new Runner<Throughput>(run.Get(Rounds)) { Stop = run.Stop };
        return await CompareAsync(row, sides, runner, run.Get(Warm), Patience, Console.WriteLine);
    }
}
