using System;
using System.IO;
using System.Linq;
using System.Xml.Linq;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Mutants.Weaver;

/// <summary>Runs a mutant's test against the mutated assemblies, with its switch off and then on.</summary>
internal static class TestTrial
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>This program's <c>bin/CONFIGURATION/FRAMEWORK</c>; the other projects are built alike.</summary>
    private static readonly DirectoryInfo Built = new(AppContext.BaseDirectory);

    /// <returns>Whether the test passed without the mutant and failed with it.</returns>
    internal static bool Run(string root, MutantFile mutant, TextWriter output)
    {
        string tests = Prepare(root, mutant);
        Outcome clean = RunTests(tests, mutant["test"], "");
        if (clean.Passed == 0 || clean.ExitCode != 0)
        {
            output.WriteLine($"{mutant.Name}: NO TEST: {mutant["test"]} must pass without the mutant\n{clean.Log}");
            return false;
        }

        Outcome mutated = RunTests(tests, mutant["test"], mutant.Name);
        output.WriteLine(mutated.Failure is null
            ? $"{mutant.Name}: SURVIVED {mutant["test"]}\n{mutated.Log}"
            : $"{mutant.Name}: killed by {mutated.Failure}");
        return mutated.Failure is not null;
    }

    /// <summary>Copies the built tests, and replaces the assemblies that the mutant edits.</summary>
    /// <returns>The path of the copied test assembly.</returns>
    private static string Prepare(string root, MutantFile mutant)
    {
        string configuration = Built.Parent!.Name;
        string bin = Path.Combine(root, "tests", mutant["project"], "bin", configuration);
        string source = Path.Combine(bin, Built.Name);
        string copy = Path.Combine(bin, "mutated");
        if (!Directory.Exists(source))
        {
            throw new WeaveException(mutant.Path, 1, $"there is no {source}; build the test project first");
        }

        foreach (string file in Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(copy, Path.GetRelativePath(source, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);

            // The previous test host can outlive "dotnet test", and keeps its files locked.
            File.Delete(target);
            File.Copy(file, target);
        }

        foreach (string project in mutant.Projects)
        {
            string assembly = Path.Combine(root, "src", project, "bin", configuration, "mutated", $"{project}.dll");
            if (!File.Exists(assembly))
            {
                throw new WeaveException(
                    mutant.Path, 1, $"there is no {assembly}; build src/{project} with -p:Mutate={project} first");
            }

            File.Copy(assembly, Path.Combine(copy, $"{project}.dll"), overwrite: true);
        }

        return Path.Combine(copy, $"{mutant["project"]}.dll");
    }

    private static Outcome RunTests(string assembly, string test, string active)
    {
        string report = Path.ChangeExtension(assembly, "trx");
        File.Delete(report);
        string[] command =
        [
            "dotnet", "test", assembly, "--nologo", "--filter", $"FullyQualifiedName~{test}",
            "--logger", $"trx;LogFileName={report}",
        ];
        ChildResult run;
        try
        {
            run = ChildProcess.Run(command, new() { Environment = { [MutantWeaver.Variable] = active } }, Timeout);
        }
        catch (TimeoutException)
        {
            return new Outcome(-1, 0, null, $"the test did not end within {Timeout}");
        }

        ILookup<string?, XElement> results = (File.Exists(report) ? XDocument.Load(report) : new XDocument())
            .Descendants().Where(static element => element.Name.LocalName == "UnitTestResult")
            .ToLookup(static result => (string?)result.Attribute("outcome"));
        string? failure = results["Failed"].Select(Describe).FirstOrDefault();
        return new Outcome(run.ExitCode, results["Passed"].Count(), failure, run.Output + run.Errors);
    }

    private static string Describe(XElement result)
    {
        XElement? message = result.Descendants().FirstOrDefault(static child => child.Name.LocalName == "Message");
        return $"{(string?)result.Attribute("testName")}\n    {message?.Value.Split('\n')[0]}";
    }

    /// <param name="Failure">The first failed test and its message, or null if none failed.</param>
    private sealed record Outcome(int ExitCode, int Passed, string? Failure, string Log);
}
