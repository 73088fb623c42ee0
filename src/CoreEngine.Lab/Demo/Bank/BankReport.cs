using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>The checks at the end of a run of the bank.</summary>
/// <param name="AreBalancesExplained">Every replica read final balances that match the committed transfers.</param>
internal sealed record BankReport(BankCounts Counts, bool AreBalancesExplained, IReadOnlyList<TransactionEvent> Events)
{
    /// <summary>Prints a line for each check.</summary>
    /// <returns>The checks that failed.</returns>
    internal IReadOnlyList<string> Write(TextWriter output)
    {
        SerializabilityVerdict verdict = SerializabilityChecker.Check(Events);
        (bool Holds, string Name, string Detail)[] checks =
        [
            (Counts is { Audits: > 0, WrongAudits: 0 },
                "every snapshot conserves the total",
                $"{Counts.Audits - Counts.WrongAudits} of {Counts.Audits} add up to {Account.Total}"),
            (Counts.Unresolved == 0,
                "every unknown outcome was resolved by its ID",
                $"of {Counts.Unknown}, {Counts.ResolvedCommitted} committed and {Counts.ResolvedAborted} aborted"),
            (AreBalancesExplained && Counts.Committed > 0,
                "the final balances match the committed transfers",
                $"{Counts.Committed} committed, {Counts.Aborted} aborted"),
            (verdict.Judgement == Judgement.Holds,
                "the history is serializable",
                verdict.Judgement == Judgement.Holds
                    ? $"{verdict.Transactions} transactions, {verdict.Edges} dependencies"
                    : verdict.Explanation),
        ];
        Array.ForEach(
            checks, check => output.WriteLine($"{(check.Holds ? "PASS" : "FAIL")}  {check.Name}: {check.Detail}"));
        return [.. checks.Where(static check => !check.Holds).Select(static check => check.Name)];
    }
}
