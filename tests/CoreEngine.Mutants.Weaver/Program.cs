using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Mutants.Weaver;

/// <summary>Copies sources with every mutant woven in as a switch, and runs the mutants that name a test.</summary>
internal static class Program
{
    private const string Usage = """
        usage: CoreEngine.Mutants.Weaver simulation <root> <output> <project folder>...
               CoreEngine.Mutants.Weaver folder <root> <mutants> <output> <source folder>
               CoreEngine.Mutants.Weaver project <root> <output> <project name>
               CoreEngine.Mutants.Weaver test <root> [<mutant>...]
        """;

    private static int Main(string[] arguments)
    {
        try
        {
            switch (arguments)
            {
                case ["simulation", var root, var output, _, ..]:
                    WeaveSimulation(Path.GetFullPath(root), Path.GetFullPath(output), arguments[3..]);
                    return 0;
                case ["folder", var root, var mutants, var output, var sources]:
                    Write(Path.GetFullPath(output), MutantWeaver.Weave(
                        [], ReadAll(mutants, "*.mutant", true), ReadSources(Path.GetFullPath(root), [sources])));
                    return 0;
                case ["project", var root, var output, var project]:
                    Write(Path.GetFullPath(output), WeaveProject(Path.GetFullPath(root), project));
                    return 0;
                case ["test", var root, .. var names]:
                    return Test(Path.GetFullPath(root), names);
                default:
                    Console.Error.WriteLine(Usage);
                    return 2;
            }
        }
        catch (WeaveException error)
        {
            Console.Error.WriteLine(error.Message);
            return 1;
        }
    }

    private static void WeaveSimulation(string root, string output, string[] projects)
    {
        // The results are discarded: this fails every build in which such a mutant no longer matches its source.
        foreach (string project in ReadMutants(root, hasTest: true).SelectMany(static one => one.Projects).Distinct())
        {
            _ = WeaveProject(root, project);
        }

        List<MutantFile> plain = ReadAll(MutantsOf(root), "*.edits", false);
        Write(output, MutantWeaver.Weave(plain, ReadMutants(root, hasTest: false), ReadSources(root, projects)));
    }

    /// <summary>One project's sources, with the mutants that name a test.</summary>
    private static SortedDictionary<string, string> WeaveProject(string root, string project)
    {
        List<MutantFile> mutants = ReadMutants(root, hasTest: true).FindAll(one => one.Projects.Contains(project));
        if (mutants.Count == 0)
        {
            throw new WeaveException($"error MUTANT: no mutant with a test edits src/{project}");
        }

        IEnumerable<string> folders =
            mutants.SelectMany(static one => one.Projects).Distinct().Select(name => Path.Combine(root, "src", name));
        SortedDictionary<string, string> woven =
            MutantWeaver.Weave([], mutants, ReadSources(root, folders.Where(Directory.Exists)));
        return new(
            woven.Where(file => file.Key == MutantWeaver.ListPath || file.Key.Split('/')[1] == project).ToDictionary(),
            StringComparer.Ordinal);
    }

    private static int Test(string root, string[] names)
    {
        List<MutantFile> mutants = ReadMutants(root, hasTest: true);
        string[] known = [.. mutants.Select(static one => one.Name)];
        if (names.Except(known).FirstOrDefault() is { } unknown)
        {
            Console.Error.WriteLine($"no mutant \"{unknown}\" names a test; one of: {string.Join(", ", known)}");
            return 2;
        }

        List<MutantFile> chosen = mutants.FindAll(one => names.Length == 0 || names.Contains(one.Name));
        int killed = chosen.Count(mutant => TestTrial.Run(root, mutant, Console.Out));
        Console.WriteLine($"{chosen.Count} mutants with a test, {killed} killed");
        return killed == chosen.Count ? 0 : 1;
    }

    private static List<MutantFile> ReadMutants(string root, bool hasTest) =>
        ReadAll(MutantsOf(root), "*.mutant", true).FindAll(mutant => mutant.HasTest == hasTest);

    private static string MutantsOf(string root) => Path.Combine(root, "tests", "CoreEngine.Mutants", "Mutants");

    private static List<MutantFile> ReadAll(string folder, string pattern, bool isMutant) =>
    [
        .. Directory.EnumerateFiles(folder, pattern)
            .Order(StringComparer.Ordinal)
            .Select(path => MutantFile.Parse(
                Path.GetFileNameWithoutExtension(path), path, File.ReadAllText(path), isMutant)),
    ];

    private static Dictionary<string, string> ReadSources(string root, IEnumerable<string> projects)
    {
        var sources = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (string project in projects)
        {
            string folder = Path.GetFullPath(project);
            foreach (string path in Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories))
            {
                string[] parts = Path.GetRelativePath(folder, path).Split(Path.DirectorySeparatorChar);
                if (!parts.Contains("obj") && !parts.Contains("bin"))
                {
                    string name = Path.GetRelativePath(root, path).Replace(Path.DirectorySeparatorChar, '/');
                    sources.Add(name, File.ReadAllText(path));
                }
            }
        }

        return sources;
    }

    /// <summary>Writes what differs and removes what is no longer there: an unchanged file keeps its time.</summary>
    private static void Write(string folder, SortedDictionary<string, string> woven)
    {
        Directory.CreateDirectory(folder);
        var wanted = new HashSet<string>(StringComparer.Ordinal);
        foreach ((string name, string text) in woven)
        {
            string path = Path.Combine(folder, name);
            wanted.Add(path);
            if (!File.Exists(path) || File.ReadAllText(path) != text)
            {
                Directory.CreateDirectory(Path.GetDirectoryName(path)!);
                File.WriteAllText(path, text);
            }
        }

        foreach (string path in Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories))
        {
            if (!wanted.Contains(path))
            {
                File.Delete(path);
            }
        }
    }
}
