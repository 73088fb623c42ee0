using System;
using System.Collections.Generic;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Cli.Commands;

/// <summary>Runs consecutive seeds in parallel, with live progress.</summary>
/// <param name="first">The options of the first run. Later runs use the following seeds.</param>
/// <param name="count">The maximum number of seeds.</param>
/// <param name="jobs">The number of seeds to run in parallel.</param>
/// <param name="directory">Where to save a failure's script.</param>
internal sealed class SeedRange(SimulatorOptions first, int count, int jobs, string directory)
{
    /// <returns>The exit code: 1 when a seed failed.</returns>
    internal int Run(TimeSpan limit)
    {
        var runs = new SeedRuns(new SeedRunsOptions
        {
            First = first.Seed,
            SeedsMax = count,
            WallMax = limit,
            Jobs = jobs,
            OptionsOf = OptionsOf,
            Progress = Console.WriteLine,
        });
        SimulationTotals totals = runs.Run();
        Console.WriteLine($"{runs.Describe()}; {totals.Coverage()}");
        Console.WriteLine(string.Join(Environment.NewLine, totals.Details()));
        if (totals.Failed is not { } failed)
        {
            IReadOnlyList<RareState> missing = totals.MissingOfSuite();
            if (missing.Count > 0)
            {
                Console.WriteLine($"never reached: {string.Join(", ", missing)}; a suite must reach every rare state");
            }

            return missing.Count > 0 ? ExitCode.Fault : ExitCode.Ok;
        }

        Console.WriteLine(SimulateCommand.Complaint(failed.Failure!));
        Console.WriteLine($"replay: {SimulateCommand.Replay(OptionsOf(failed.Seed))}");
        _ = FailureScript.Write(Console.Out, OptionsOf(failed.Seed), directory);
        return ExitCode.Fault;
    }

    private SimulatorOptions OptionsOf(ulong seed) => first with { Seed = seed };
}
