using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Workload;
using CoreEngine.Simulation.Checkers;

namespace CoreEngine.Cli.Demo;

/// <summary>Reports the measurements and the failed checks.</summary>
internal static class DemoReport
{
    private const double OkPercentMin = 90;
    private const double ReadPercentMin = 30;

    /// <summary>Writes the report.</summary>
    /// <returns>Descriptions of the failed checks; empty if all passed.</returns>
    internal static IReadOnlyList<string> Write(
        TextWriter output, DemoResults results, DemoDirectory directory, DemoOptions options)
    {
        List<string> failures = [.. FindFailures(results)];
        if (!options.IsVerbose && failures is [])
        {
            WriteStory(output, results, options);
            return Conclude(output, failures);
        }

        WriteThroughput(output, results, options.Byzantine ? "with one faulty replica" : "without failures");
        results.Regions.ForEach(line => Line(output, line.Label, line.Text));
        if (!options.Byzantine)
        {
            WriteFailovers(output, results);
        }

        WriteReplicas(output, results, directory);
        WriteHistory(output, results, options);
        results.Evidence.ForEach(line => Line(output, line.Label, line.Text));
        return Conclude(output, failures);
    }

    /// <summary>Prints the failures and the verdict, and returns the failures.</summary>
    internal static List<string> Conclude(TextWriter output, List<string> failures)
    {
        output.WriteLine();
        failures.ForEach(failure => output.WriteLine($"FAILED: {failure}"));
        output.WriteLine(failures.Count == 0 ? "demo: all is well" : "demo: FAILED");
        return failures;
    }

    /// <summary>Only for a run that passed every check.</summary>
    private static void WriteStory(TextWriter output, DemoResults results, DemoOptions options)
    {
        output.WriteLine();
        foreach (FailoverWindow window in results.Windows)
        {
            Line(output, "pause", $"writes stopped for {window.Length.TotalSeconds:0.00} s when {window.Name}");
        }

        string replicas = options.Byzantine ? "the honest replicas" : "all replicas";
        Line(output, "data", $"no acknowledged write was lost, and {replicas} hold the same state");
        Line(output, "verdict", $"linearizable: all {results.Judgement!.Verdict.Operations:N0} checked answers are "
            + "those that a single server could have given");
        Line(output, "self-test", "the same check fails, as it must, when one outdated answer is planted");
        foreach ((string label, string text) in results.Evidence.Where(static line => line.Label.Length > 0))
        {
            Line(output, label, text);
        }

        if (options.History is not null || options.Keep is not null)
        {
            Line(output, "record", results.HistoryPath);
        }

        output.WriteLine();
        output.WriteLine("Add --verbose for rates, latencies and log indexes, and --keep DIR to keep the files.");
    }

    private static void WriteThroughput(TextWriter output, DemoResults results, string condition)
    {
        ClientTotals steady = results.Steady!;
        output.WriteLine();
        Line(output, "clients", $"{DemoClients.Description}");
        Line(
            output,
            "throughput",
            $"{steady.Answered / results.SteadyTime.TotalSeconds:N0} operations/s over "
                + $"{results.SteadyTime.TotalSeconds:0.0} s {condition} "
            + $"(checked {steady.Counts.Ok / results.SteadyTime.TotalSeconds:N0}/s, load "
                + $"{steady.Counts.Load / results.SteadyTime.TotalSeconds:N0}/s)");
        Line(output, string.Empty, "the runtime is still compiling then, so this understates the lasting rate");
        Line(output, "latency", $"one operation in flight, under that load: {Quantiles(steady.Single)}");
        Line(output, string.Empty, $"pipelined, a whole batch:                 {Quantiles(steady.Loaded)}");
    }

    private static string Quantiles(Latencies histogram) =>
        $"p50 {histogram.PercentileUs(0.5) / 1e3:0.00} ms, p99 {histogram.PercentileUs(0.99) / 1e3:0.00} ms, p99.9 "
            + $"{histogram.PercentileUs(0.999) / 1e3:0.00} ms";

    private static void WriteFailovers(TextWriter output, DemoResults results)
    {
        string label = "no leader";
        foreach (FailoverWindow window in results.Windows)
        {
            Line(output, label,
                $"{window.Length.TotalMilliseconds:0} ms from SIGKILL to the next acknowledged write: {window.Name}");
            label = string.Empty;
        }

        Line(
            output,
            "catch-up",
            $"the killed leader held all {results.CatchUpEntries:N0} entries committed before its restart after "
                + $"{results.CatchUp.TotalSeconds:0.00} s");
    }

    private static void WriteReplicas(TextWriter output, DemoResults results, DemoDirectory directory)
    {
        ReplicaView first = results.Final[0];
        Line(output, "durability",
            $"acknowledged at {first.Acknowledgement} (level/medium class), on {directory.FileSystem}");
        Line(output, string.Empty, $"{first.Backends}");
        string label = "frontiers";
        foreach (ReplicaView view in results.Final)
        {
            Line(
                output,
                label,
                $"replica {view.Replica} {view.Role,-8} term {view.Term}  appended {view.Appended}  "
                    + $"durable {view.Durable}  applied {view.Applied}  committed {view.Committed}  "
                + $"state {view.StateDigest} at {view.StateIndex}");
            label = string.Empty;
        }
    }

    private static void WriteHistory(TextWriter output, DemoResults results, DemoOptions options)
    {
        HistoryJudgement judgement = results.Judgement!;
        Line(
            output,
            "history",
            $"{judgement.Operations:N0} operations, {judgement.ReadPercent:0.0} % reads, {judgement.OkPercent:0.0} % "
                + $"ok of the {judgement.Outside:N0} "
            + $"outside failover windows; {results.FinalReads} final reads at all replicas");
        if (options.History is not null || options.Keep is not null)
        {
            Line(output, string.Empty, $"recorded in {results.HistoryPath}");
        }

        LinearizabilityVerdict verdict = judgement.Verdict;
        Line(
            output,
            "verdict",
            $"{HistoryFiles.Name(verdict.Verdict)}: {verdict.Operations:N0} operations ({verdict.Unknowns} of "
                + $"unknown outcome) on {verdict.Keys} keys");
        string answer = judgement.Planted is null ? "not tried" : judgement.Planted.Verdict == Verdict.Violation
            ? "refused" : "NOT refused";
        Line(output, string.Empty, $"the same history with one injected stale read is {answer}: "
            + $"{judgement.PlantedText}");
    }

    private static IEnumerable<string> FindFailures(DemoResults results)
    {
        HistoryJudgement judgement = results.Judgement!;
        if (results.Steady!.Answered == 0)
        {
            yield return "no operation completed during the fault-free period";
        }

        if (results.Final.Select(static view => (view.StateIndex, view.StateDigest)).Distinct().Count() != 1)
        {
            yield return "the replicas' states differ";
        }

        foreach (ReplicaView view in results.Final.Where(static view => view.Fault != "none"))
        {
            yield return $"replica {view.Replica} stopped on a fault: {view.Fault}";
        }

        if (judgement.OkPercent < OkPercentMin)
        {
            yield return $"only {judgement.OkPercent:0.0} % of the operations outside failover windows are ok, "
                + $"{OkPercentMin:0} % must be";
        }

        if (judgement.ReadPercent < ReadPercentMin)
        {
            yield return $"only {judgement.ReadPercent:0.0} % of the operations are reads, {ReadPercentMin:0} % must "
                + $"be";
        }

        if (judgement.Verdict.Verdict != Verdict.Linearizable)
        {
            yield return $"the history is {HistoryFiles.Name(judgement.Verdict.Verdict)}: "
                + $"{judgement.Verdict.Explanation}";
        }

        if (judgement.Planted?.Verdict != Verdict.Violation)
        {
            yield return $"the checker did not detect an injected stale read ({judgement.PlantedText})";
        }
    }

    internal static void Line(TextWriter output, string label, string text) => output.WriteLine($"{label,-11} {text}");
}
