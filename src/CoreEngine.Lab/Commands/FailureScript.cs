using System.IO;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Faults;

namespace CoreEngine.Cli.Commands;

/// <summary>Prints and saves the smallest plan that reproduces a seed's failure.</summary>
internal static class FailureScript
{
    /// <summary>Shrinks the run of these options, prints and saves the result.</summary>
    /// <param name="output">Where it is printed.</param>
    /// <param name="options">The options of the run that failed.</param>
    /// <param name="directory">Where the script is saved.</param>
    /// <returns>The path of the script; null when the run did not fail.</returns>
    internal static string? Write(TextWriter output, SimulatorOptions options, string directory)
    {
        output.WriteLine($"shrinking seed {options.Seed}, for at most {ShrinkBudget.Usual.WallMax.TotalSeconds} s ...");
        if (Shrinker.Run(options, ShrinkBudget.Usual) is not { } shrunk)
        {
            output.WriteLine("the seed does not fail: nothing to shrink");
            return null;
        }

        string script = TextOf(shrunk);
        string path = Path.Combine(
            directory, $"simulate-{options.Seed}.plan");
        File.WriteAllText(path, script);
        output.WriteLine(script);
        output.WriteLine(
            $"replay: coreengine-lab simulate --plan {path}{SimulateCommand.FlagsOf(options)} --trace");
        return path;
    }

    private static string TextOf(ShrinkResult shrunk)
    {
        FaultPlan plan = shrunk.Plan;
        FaultPlan original = shrunk.Original;
        return PlanText.Write(
            plan,
            $"{shrunk.Result.Failure!.Monitor.Name}: {shrunk.Result.Failure.Text.ReplaceLineEndings(" ")}",
            $"shrunk in {shrunk.Runs} runs{(shrunk.IsExhausted ? ", all of its budget" : "")}",
            $"faults {plan.Faults.Count} of {original.Faults.Count}",
            $"operations {plan.Operations.Count} of {original.Operations.Count}",
            $"replicas {plan.Replicas} of {original.Replicas}",
            $"seconds {plan.FaultsNs / 1e9:F3} of {original.FaultsNs / 1e9:F3}");
    }
}
