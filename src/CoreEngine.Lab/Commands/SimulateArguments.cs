using System.CommandLine;

namespace CoreEngine.Cli.Commands;

/// <summary>The arguments of <c>coreengine-lab simulate</c>.</summary>
internal sealed class SimulateArguments
{
    internal Option<ulong?> Seed { get; } =
        Syntax.Option<ulong?>("--seed", "Runs this seed alone and prints its hash.");

    internal Option<string?> Plan { get; } =
        Syntax.Option<string?>("--plan", "Replays a fault plan file, such as a saved failure.");

    internal Option<bool> Shrink { get; } = Syntax.Option<bool>(
        "--shrink", "With --seed: on failure, searches for the smallest plan that fails the same way.");

    internal Option<long?> Steps { get; } =
        Syntax.Option<long?>("--steps", "With --seed or --plan: stops after this many events.");

    internal Option<bool> Trace { get; } = Syntax.Option<bool>("--trace", "With --seed or --plan: prints every event.");

    internal Option<string?> Protocol { get; } = Syntax.Option<string?>(
        "--protocol-trace", "With --seed or --plan: writes the protocol's steps to this file, for 'check --trace'.");

    internal Option<long?> HashEvery { get; } = Syntax.Option<long?>(
        "--hash-every", "With --seed or --plan: prints the hash every N events, to find where two runs diverge.");

    internal Option<int?> Seeds { get; } = Syntax.Option<int?>("--seeds", "Number of consecutive seeds to run.");

    internal Option<ulong> First { get; } = Syntax.Option<ulong>("--first", 1, "The first seed of a range.");

    internal Option<int> Seconds { get; } =
        Syntax.Option<int>("--seconds", 20, "Virtual seconds under faults for each seed.");

    internal Option<bool> Documents { get; } =
        Syntax.Option<bool>("--documents", "Every replica has a document as well, and clients change it.");

    internal Option<bool> Zones { get; } =
        Syntax.Option<bool>("--zones", "Replicas get zones and grid quorums, and whole zones fail.");

    internal Option<bool> Byzantine { get; } =
        Syntax.Option<bool>("--byzantine", "Runs HotStuff clusters in which some replicas lie.");

    internal Option<bool> RealLinks { get; } = Syntax.Option<bool>(
        "--real-links", "Runs clusters on slow and long links and slow disks, and checks their efficiency.");

    internal Option<double?> Minutes { get; } =
        Syntax.Option<double?>("--minutes", "Runs for this many minutes, from a random seed unless --first is given.");

    internal Option<int> Jobs { get; } = Syntax.Option<int>("--jobs", 1, "Number of seeds to run in parallel.");

    internal Option<string> Save { get; } =
        Syntax.Option<string>("--save", ".", "Directory in which to save the plan of a failure.");

    internal Option<bool> Gate { get; } =
        Syntax.Option<bool>("--release-gate", "Simulates one year. Saves its progress and resumes when run again.");

    internal Option<string> Notes { get; } =
        Syntax.Option<string>("--notes", "release-gate.txt", "With --release-gate: the progress file.");

    internal Option<double> Hours { get; } = Syntax.Option<double>(
        "--hours", ReleaseGate.YearHours, "With --release-gate: hours to simulate instead of a year.");

    internal void AddTo(Command command)
    {
        Option[] one = [Seed, Plan, Shrink, Steps, Trace, HashEvery, Protocol];
        Option[] many =
            [Seeds, First, Seconds, Documents, Zones, Byzantine, RealLinks, Minutes, Jobs, Save, Gate, Notes, Hours];
        foreach (Option option in (Option[])[.. one, .. many])
        {
            command.Options.Add(option);
        }
    }
}
