using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Cli.Show;

/// <summary>A demonstration's results, which tests assert, and their description.</summary>
internal interface IDemonstration
{
    /// <summary>Whether the results match the theory.</summary>
    bool Holds { get; }

    /// <summary>Writes what was asked, what happened, the verdict, and what it proves.</summary>
    void Describe(Page page);
}

/// <summary>A runnable demonstration of one theoretical result.</summary>
/// <param name="Word">Its name on the command line.</param>
/// <param name="Title">What it shows, in one line.</param>
/// <param name="Run">Runs it; the same seed gives the same facts.</param>
internal sealed record Demonstrator(string Word, string Title, Func<ulong, IDemonstration> Run)
{
    internal const ulong DefaultSeed = 1;

    /// <summary>Every demonstrator, in the order in which they are best read.</summary>
    internal static IReadOnlyList<Demonstrator> All { get; } =
    [
        new(
            CapDemonstration.Word,
            "CAP: under a partition the engine's minority refuses; registers that answer anyway are not linearizable",
            CapDemonstration.Run),
        new(
            Figure8Demonstration.Word,
            "Figure 8: a majority holds an entry of an older term and it is lost all the same; the engine waits",
            Figure8Demonstration.Run),
        new(
            FlpDemonstration.Word,
            "FLP: bivalence in a small deterministic protocol, an endless fair run, and the same against the engine",
            FlpDemonstration.Run),
        new(
            BenOrDemonstration.Word,
            "Ben-Or: coins end the run that never ends; local coins are exponential in n, a common coin is not",
            BenOrDemonstration.Run),
        new(
            TwoGeneralsDemonstration.Word,
            "Two generals: no number of messages gives common knowledge; a commit means that a quorum knows",
            TwoGeneralsDemonstration.Run),
        new(
            ElectionStallDemonstration.Word,
            "Election stall: how long writes hang after the leader died, by election timeout",
            ElectionStallDemonstration.Run),
        new(
            LockTwiceDemonstration.Word,
            "Lock held twice: a stopped holder continues after its lease; only a fence protects the resource",
            LockTwiceDemonstration.Run),
        new(
            QuorumReadsDemonstration.Word,
            "Quorum reads: R + W > N alone is not linearizable; a counterexample, and write-back removes it",
            QuorumReadsDemonstration.Run),
        new(
            MinLatencyDemonstration.Word,
            "Minimum latency: the floor of a commit by placement over three regions, calculated and measured",
            MinLatencyDemonstration.Run),
        new(
            BoundsDemonstration.Word,
            "Bounds: messages and message delays that a commit needs at least, beside those of the engine",
            BoundsDemonstration.Run),
        new(
            FloodingDemonstration.Word,
            "Flooding: synchronous agreement with f crashes is right after f + 1 rounds and wrong after f",
            FloodingDemonstration.Run),
        new(
            CommitWaitDemonstration.Word,
            "Commit wait: interval clocks order by real time only if commits wait their uncertainty out",
            CommitWaitDemonstration.Run),
        new(
            PaxosDemonstration.Word,
            "Paxos: single-decree, under faults and monitors, complete and with one rule left out at a time",
            PaxosDemonstration.Run),
    ];

    /// <summary>The demonstrator with this name; null when there is none.</summary>
    internal static Demonstrator? Find(string word) => All.FirstOrDefault(one => one.Word == word);

    /// <summary>Runs the demonstration and describes the results.</summary>
    /// <param name="seed">The seed for all random choices.</param>
    /// <param name="holds">Whether the results match the theory.</param>
    internal string Show(ulong seed, out bool holds)
    {
        IDemonstration demonstration = Run(seed);
        holds = demonstration.Holds;
        var page = new Page();
        page.Title($"{Word}, seed {seed}", Title);
        demonstration.Describe(page);
        page.Paragraph("Result", Verdict(holds));
        return page.ToString();
    }

    private static string Verdict(bool holds) =>
        holds ? "Matches the theory." : "Does NOT match the theory: see the figures above.";
}
