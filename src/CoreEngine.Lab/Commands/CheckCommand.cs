using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Linq;
using CoreEngine.Cli.Workload;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab check FILE...</c>: checks histories, and writes them for other checkers.</summary>
internal static class CheckCommand
{
    internal static Command Create()
    {
        var files = new Argument<string[]>("FILE")
        {
            Description = "Histories in JSON Lines; several are merged by time into one.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var trace = new Option<string[]>("--trace")
        {
            Description = "Checks protocol traces (written with --protocol-trace) against Raft's rules instead of a "
                + "history. Traces of replicas on one machine are merged by time.",
            AllowMultipleArgumentsPerToken = true,
        };
        var edn = Syntax.Option<string?>("--edn", "Also writes the history to this file as Jepsen EDN.");
        var porcupine = Syntax.Option<string?>(
            "--porcupine", "Also writes the history as Porcupine operations, in JSON Lines, to this file.");
        var command = new Command(
            "check", "Checks a history for linearizability or serializability, or validates a protocol trace.")
        {
            files, edn, porcupine, trace,
        };
        command.SetAction(parsed =>
        {
            string[] histories = parsed.GetValue(files) ?? [];
            if (parsed.GetValue(trace) is { Length: > 0 } protocol)
            {
                return histories.Length == 0
                    ? ProtocolTraceFile.Check(protocol)
                    : throw new BadInputException("--trace cannot be combined with history files");
            }

            return histories.Length > 0
                ? Run(histories, parsed.GetValue(edn), parsed.GetValue(porcupine))
                : throw new BadInputException("specify history files (FILE...) or --trace FILE");
        });
        return command;
    }

    private static int Run(string[] files, string? edn, string? porcupine)
    {
        if (files.Select(HistoryFiles.TryLoadTransactions).FirstOrDefault(static one => one is not null) is { } found)
        {
            return files.Length == 1 && (edn ?? porcupine) is null
                ? CheckTransactions(found)
                : throw new BadInputException(
                    "a history of transactions is checked alone; omit the other files, --edn and --porcupine");
        }

        IReadOnlyList<HistoryEvent> events = HistoryFiles.Load(files);
        if (events.Count == 0)
        {
            throw new BadInputException(
                $"{string.Join(", ", files)}: no events to check; record a history with "
                + "'coreengine-lab client --history'");
        }

        HistoryFiles.Export(events, edn, porcupine);
        LinearizabilityVerdict verdict = LinearizabilityChecker.Check(events);
        Console.WriteLine(
            $"{HistoryFiles.Name(verdict.Verdict)}: {verdict.Operations} operations "
            + $"({verdict.Unknowns} of unknown outcome) on {verdict.Keys} keys, {verdict.Steps} steps");
        Console.WriteLine(verdict.Explanation);
        return verdict.Verdict == Verdict.Linearizable ? ExitCode.Ok : ExitCode.Fault;
    }

    private static int CheckTransactions(IReadOnlyList<TransactionEvent> events)
    {
        SerializabilityVerdict verdict = SerializabilityChecker.Check(events);
        string name = verdict.Judgement switch
        {
            Judgement.Holds => "serializable",
            Judgement.Violated => "VIOLATION",
            _ => "undecided",
        };
        Console.WriteLine($"{name}: {verdict.Transactions} transactions, {verdict.Edges} dependencies");
        Console.WriteLine(verdict.Explanation);
        return verdict.Judgement == Judgement.Holds ? ExitCode.Ok : ExitCode.Fault;
    }
}
