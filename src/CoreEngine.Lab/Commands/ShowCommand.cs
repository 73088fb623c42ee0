using System;
using System.CommandLine;
using System.Linq;
using CoreEngine.Cli.Show;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab show [WORD]</c>: runs demonstrations of known theoretical results.</summary>
internal static class ShowCommand
{
    internal static Command Create()
    {
        var word = new Argument<string?>("WORD")
        {
            Description = "The demonstration to run. Omit it to list them.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var seed = Syntax.Option<ulong>(
            "--seed", Demonstrator.DefaultSeed, "Random seed; the same seed gives the same output.");
        var command = new Command("show", "Demonstrates results from distributed systems theory in the simulator.")
        {
            word, seed,
        };
        command.SetAction(parsed => Run(parsed.GetValue(word), parsed.GetValue(seed)));
        return command;
    }

    private static int Run(string? word, ulong seed)
    {
        if (word is null)
        {
            List();
            return ExitCode.Ok;
        }

        Demonstrator demonstrator = Demonstrator.Find(word)
            ?? throw new BadInputException($"there is no demonstrator '{word}'; 'coreengine-lab show' lists them");
        Console.Write(demonstrator.Show(seed, out bool holds));
        return holds ? ExitCode.Ok : ExitCode.Fault;
    }

    private static void List()
    {
        int width = Demonstrator.All.Max(static demonstrator => demonstrator.Word.Length);
        foreach (Demonstrator demonstrator in Demonstrator.All)
        {
            Console.WriteLine($"{demonstrator.Word.PadRight(width)}  {demonstrator.Title}");
        }
    }
}
