using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Demo.Bank;
using CoreEngine.Cli.Demo.Documents;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab demo</c>: three replicas, load, kills, and a verdict.</summary>
internal static class DemoCommand
{
    private const int SecondsMin = 5;
    private const int SecondsMax = 3600;

    internal static Command Create()
    {
        var seconds =
            Syntax.Option<int>("--seconds", 20, "Seconds of client load, not counting elections and restarts.");
        var history =
            Syntax.Option<string?>("--history", "Where the merged history of the checked clients is written.");
        var keep =
            Syntax.Option<string?>("--keep", "A directory for data, logs and histories, kept afterwards.").AsPath();
        var tls =
            Syntax.Option<bool>("--tls", "Uses TLS 1.3 between replicas, with certificates created for this run.");
        var documents = Syntax.Option<bool>(
            "--crdt", "Runs the CRDT demo instead: replicas edit a document during a partition, then merge.");
        var text = Syntax.Option<bool>(
            "--text", "Runs the text demo instead: replicas type into one text during a partition, then merge.");
        var byzantine = Syntax.Option<bool>(
            "--byzantine", "Runs four HotStuff replicas instead, one of which equivocates, and prints the evidence.");
        var bank = Syntax.Option<bool>(
            "--bank", "Runs bank transfers on five replicas instead, through a shard split, kills and a partition.");
        var regions = Syntax.Option<bool>(
            "--regions", "Runs three distant regions instead, shows the latency in each, and loses one.");
        var verbose = Syntax.Option<bool>("--verbose", "Also shows rates, latencies, log indexes and I/O backends.");
        var command =
            new Command("demo", "Runs three replicas under load, kills them and checks the clients' history.")
        {
            seconds, history, keep, tls, documents, text, byzantine, bank, regions, verbose,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(documents) is { Implicit: false }
                && result.GetResult(byzantine) is { Implicit: false })
            {
                result.AddError("--byzantine: cannot be combined with --crdt; documents tolerate only crashes");
            }

            if (result.GetValue(text) && (result.GetValue(documents) || result.GetValue(byzantine)))
            {
                result.AddError("--text: cannot be combined with --crdt or --byzantine; choose one demo");
            }

            if (result.GetValue(bank) && new[] { documents, text, byzantine }.Any(result.GetValue))
            {
                result.AddError("--bank: cannot be combined with --crdt, --text or --byzantine; choose one demo");
            }

            if (result.GetValue(regions) && new[] { documents, text, byzantine, bank }.Any(result.GetValue))
            {
                result.AddError("--regions: cannot be combined with another demo; choose one");
            }
        });
        command.SetAction((parsed, _) => parsed.GetValue(documents) ? MergeAsync(parsed.GetValue(keep))
            : parsed.GetValue(text) ? TextAsync(parsed.GetValue(keep))
            : RunAsync(
                new DemoOptions(
                    parsed.GetRequiredValue(seconds),
                    parsed.GetValue(history),
                    parsed.GetValue(keep),
                    parsed.GetValue(tls) || parsed.GetValue(byzantine),
                    parsed.GetValue(byzantine))
                {
                    HasRegions = parsed.GetValue(regions),
                    IsVerbose = parsed.GetValue(verbose),
                },
                parsed.GetValue(bank)));
        return command;
    }

    private static async Task<int> MergeAsync(string? keep) => await JudgeAsync(keep, static async (directory, stop) =>
    {
        using var run = new MergeRun(directory, new MergeScreen());
        return MergeReport.Write(Console.Out, await run.RunAsync(stop));
    });

    private static async Task<int> TextAsync(string? keep) => await JudgeAsync(keep, static async (directory, stop) =>
    {
        using var run = new TextDemo(directory, Console.Out);
        return await run.RunAsync(stop);
    });

    private static async Task<int> RunAsync(DemoOptions options, bool isBank)
    {
        int max = isBank ? BankDemo.SecondsMax : SecondsMax;
        if (options.Seconds < SecondsMin || options.Seconds > max)
        {
            throw new BadInputException($"--seconds: is {options.Seconds}; use {SecondsMin} to {max}");
        }

        if (isBank)
        {
            return await JudgeAsync(
                options.Keep, (directory, stop) => BankDemo.RunAsync(options, directory, Console.Out, stop));
        }

        return await JudgeAsync(options.Keep, async (directory, stop) =>
        {
            DemoResults results;
            using (var run = new DemoRun(options, directory, new DemoScreen(options.IsVerbose)))
            {
                results = await run.RunAsync(stop);
            }

            return DemoReport.Write(Console.Out, results, directory, options);
        });
    }

    /// <summary>Runs a demonstration, which says what failed.</summary>
    private static async Task<int> JudgeAsync(
        string? keep, Func<DemoDirectory, CancellationToken, Task<IReadOnlyList<string>>> demonstrate)
    {
        using var stop = new StopSignal();
        var directory = DemoDirectory.Create(keep);
        try
        {
            if ((await demonstrate(directory, stop.Token)).Count == 0)
            {
                directory.RemoveIfTemporary();
                return ExitCode.Ok;
            }
        }
        catch (ClusterException error)
        {
            await Console.Error.WriteLineAsync($"demo: FAILED: {error.Message}");
        }
        catch (OperationCanceledException) when (stop.Token.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync("demo: interrupted; all child processes were stopped");
        }

        await Console.Error.WriteLineAsync($"data, logs and histories are kept in {directory.Path}");
        return ExitCode.Fault;
    }
}
