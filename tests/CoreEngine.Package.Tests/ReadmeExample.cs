using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Package.Tests;

/// <summary>The manual's programs, as a newcomer would copy them.</summary>
internal static class ReadmeExample
{
    /// <summary>The program of one replica.</summary>
    internal const string First = "example";

    /// <summary>The program of three replicas.</summary>
    internal const string Cluster = "cluster";

    /// <summary>The program of three replicas that change one document.</summary>
    internal const string Document = "document";

    /// <summary>The program of the simulation's page, which a host puts into its own tests.</summary>
    internal const string Simulation = "simulation";

    /// <summary>The state machine that <see cref="Cluster"/> uses.</summary>
    internal const string Machine = "machine";

    private const string Fence = "```";

    /// <summary>The code between the fences between the markers of a name.</summary>
    internal static string Read(string name, string? page = null)
    {
        string opening = $"<!-- {name}:begin -->";
        string closing = $"<!-- {name}:end -->";
        page ??= name switch
        {
            Document => "docs/documents.md",
            Simulation => "docs/simulation.md",
            _ => "docs/without-a-host.md",
        };
        string readme = File.ReadAllText(Path.Combine(SourceTree.Root, page));
        int begin = readme.IndexOf(opening, StringComparison.Ordinal);
        int end = readme.IndexOf(closing, StringComparison.Ordinal);
        if (begin < 0 || end < begin)
        {
            throw new InvalidDataException($"{page} lacks {opening} or {closing}");
        }

        string[] lines = readme[(begin + opening.Length)..end].Trim().Split('\n');
        bool isFenced = lines.Length > 2 && lines[0] == $"{Fence}csharp" && lines[^1] == Fence;
        return isFenced
            ? string.Join('\n', lines[1..^1]) + "\n"
            : throw new InvalidDataException("the example is not one block of C#");
    }

    /// <summary>Its lines, blank ones left out.</summary>
    internal static IReadOnlyList<string> Lines(string code) =>
        [.. code.Split('\n').Where(static line => line.Trim().Length > 0)];
}
