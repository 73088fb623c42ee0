using System.CommandLine;

namespace CoreEngine.Cli.Commands;

/// <summary>What <c>coreengine simulate</c> may be told.</summary>
internal sealed class SimulateArguments
{
    internal Option<ulong?> Seed { get; } = new("--seed") { Description = "Runs this seed alone and prints its hash." };

    internal Option<string?> Plan { get; } = new("--plan")
    {
        Description = "Replays a fault plan file, such as a saved failure.",
    };

    internal Option<bool> Shrink { get; } = new("--shrink")
    {
        Description = "With --seed: on failure, searches for the smallest plan that fails the same way.",
    };

    internal Option<long?> Steps { get; } = new("--steps")
    {
        Description = "With --seed or --plan: stops after this many events.",
    };

    internal Option<bool> Trace { get; } = new("--trace")
    {
        Description = "With --seed or --plan: prints every event.",
    };

    internal Option<string?> Protocol { get; } = new("--protocol-trace")
    {
        Description = "With --seed or --plan: writes the protocol's steps to this file, for 'check --trace'.",
    };

    internal Option<long?> HashEvery { get; } = new("--hash-every")
    {
        Description = "With --seed or --plan: prints the hash every N events, to find where two runs diverge.",
    };

    internal Option<int?> Seeds { get; } = new("--seeds") { Description = "Number of consecutive seeds to run." };

    internal Option<ulong> First { get; } = new("--first")
    {
        Description = "The first seed of a range.",
        DefaultValueFactory = _ => 1,
    };

    internal Option<int> Seconds { get; } = new("--seconds")
    {
        Description = "Virtual seconds under faults for each seed.",
        DefaultValueFactory = _ => 20,
    };

    internal Option<bool> Documents { get; } = new("--documents")
    {
        Description = "Every replica has a document as well, and clients change it.",
    };

    internal Option<bool> Byzantine { get; } = new("--byzantine")
    {
        Description = "Runs HotStuff clusters in which some replicas lie.",
    };

    internal Option<double?> Minutes { get; } = new("--minutes")
    {
        Description = "Runs for this many minutes, from a random seed unless --first is given.",
    };

    internal Option<int> Jobs { get; } = new("--jobs")
    {
        Description = "Number of seeds to run in parallel.",
        DefaultValueFactory = _ => 1,
    };

    internal Option<string> Save { get; } = new("--save")
    {
        Description = "Directory in which to save the plan of a failure.",
        DefaultValueFactory = _ => ".",
    };

    internal Option<bool> Gate { get; } = new("--release-gate")
    {
        Description = "Simulates one year. Saves its progress and resumes when run again.",
    };

    internal Option<string> Notes { get; } = new("--notes")
    {
        Description = "With --release-gate: the progress file.",
        DefaultValueFactory = _ => "release-gate.txt",
    };

    internal Option<double> Hours { get; } = new("--hours")
    {
        Description = "With --release-gate: hours to simulate instead of a year.",
        DefaultValueFactory = _ => ReleaseGate.YearHours,
    };

    internal void AddTo(Command command)
    {
        Option[] one = [Seed, Plan, Shrink, Steps, Trace, HashEvery, Protocol];
        Option[] many = [Seeds, First, Seconds, Documents, Byzantine, Minutes, Jobs, Save, Gate, Notes, Hours];
        foreach (Option option in (Option[])[.. one, .. many])
        {
            command.Options.Add(option);
        }
    }
}
