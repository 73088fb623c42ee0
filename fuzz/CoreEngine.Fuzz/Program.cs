using System;
using System.CommandLine;
using System.ComponentModel;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Fuzz.Targets;

namespace CoreEngine.Fuzz;

/// <summary>The command line of <c>./build.sh fuzz</c>.</summary>
internal static class Program
{
    private static readonly Argument<string[]> Names = new("targets");

    private static readonly Option<double> Seconds = new("--seconds")
    {
        Description = "Time per target, rounded up to whole seconds; 0 only replays the corpus.",
        DefaultValueFactory = static _ => 10,
    };

    private static readonly Option<ulong> Seed = new("--seed")
    {
        Description = "Seed of the mutations; 0 picks a random one.",
    };

    private static readonly Option<string> CorpusFolder = new("--corpus")
    {
        Description = "Folder of saved inputs to start from.",
        DefaultValueFactory = static _ => "fuzz/corpus",
    };

    private static readonly Option<bool> Keep = new("--keep")
    {
        Description = "Saves failing inputs and a minimized corpus, which the tests replay.",
    };

    private static async Task<int> Main(string[] arguments)
    {
        if (Environment.GetEnvironmentVariable(Worker.TargetVariable) is { } name)
        {
            LibFuzzer.AllocateCounters();
            return Worker.Run(name, arguments);
        }

        Names.Description = "Targets to fuzz; all by default: "
            + string.Join(", ", AllTargets.List.Select(static target => target.Name));
        var command = new RootCommand("Fuzzes decoders and whole replicas with SharpFuzz and libFuzzer.")
        {
            Names, Seconds, Seed, CorpusFolder, Keep,
        };
        command.SetAction(static async (parsed, stop) =>
        {
            try
            {
                return await Task.Run(() => Run(parsed, stop), stop);
            }
            catch (Exception error) when (error is IOException or InvalidDataException or Win32Exception
                or UnauthorizedAccessException or OperationCanceledException)
            {
                await Console.Error.WriteLineAsync(error.Message, stop);
                return 2;
            }
        });
        return await command.Parse(arguments).InvokeAsync();
    }

    private static int Run(ParseResult parsed, CancellationToken stop)
    {
        Target[] targets = parsed.GetValue(Names) is { Length: > 0 } names
            ? [.. names.Distinct().Select(Find)]
            : [.. AllTargets.List];
        ulong seed = parsed.GetValue(Seed) is > 0 and var given ? given : (ulong)Random.Shared.Next(1, int.MaxValue);
        string folder = parsed.GetValue(CorpusFolder)!;
        if (!Directory.Exists(folder))
        {
            Console.WriteLine($"{folder} does not exist, so fuzzing starts from the seeds; see --corpus");
        }

        using var copy = new InstrumentedCopy();
        Console.WriteLine($"{copy.Build():N0} types instrumented, seed {seed}");
        var campaign = new Campaign(copy, new Corpus(folder), parsed.GetValue(Seconds), seed, parsed.GetValue(Keep));
        int failed = targets.Count(target => !campaign.Run(target, stop));
        return failed == 0 ? 0 : 1;
    }

    private static Target Find(string name) => AllTargets.List.FirstOrDefault(target => target.Name == name)
        ?? throw new InvalidDataException($"no target \"{name}\"; --help lists them");
}
