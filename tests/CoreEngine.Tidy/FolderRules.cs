using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Tidy;

/// <summary>Dependencies between the top-level folders of a project, found by the namespaces that files name.</summary>
/// <remarks>Files in a project's root hold its API and assemble its parts, so they are outside the layers.</remarks>
internal static class FolderRules
{
    internal static IEnumerable<Finding> RaftIsolation(SourceFile file)
    {
        if (file.Path.Split('/') is ["src", "CoreEngine", not "Raft", ..]
            && NamesIn(file).Any(name => name is "CoreEngine.Protocol.Raft" or "Protocol.Raft"))
        {
            yield return new Finding(
                "raft-isolation", file.Path, "-", 0, "names Protocol.Raft outside Raft/; go through IGroupDriver");
        }
    }

    /// <summary>Reports each set of folders that depend on one another.</summary>
    internal static IEnumerable<Finding> Cycles(IEnumerable<SourceFile> files) => files
        .Where(file => file.Path.Split('/') is ["src", _, _, _, ..])
        .GroupBy(file => file.Path.Split('/')[1])
        .SelectMany(project => Cycles(project.Key, project.ToLookup(file => LayerOf(file.Path))));

    /// <summary>A file's top-level folder. Each subfolder of the engine's Members is a layer of its own.</summary>
    internal static string LayerOf(string path) => path.Split('/') switch
    {
        ["src", "CoreEngine", "Members", var part, _] => $"Members.{part}",
        var parts => parts[2],
    };

    private static IEnumerable<Finding> Cycles(string project, ILookup<string, SourceFile> folders)
    {
        Dictionary<string, HashSet<string>> reaches = folders.ToDictionary(
            folder => folder.Key,
            folder => folder.SelectMany(file => FoldersUsedBy(file, project, folders)).ToHashSet());
        foreach ((string via, HashSet<string> onward) in reaches)
        {
            foreach (HashSet<string> targets in reaches.Values.Where(targets => targets.Contains(via)))
            {
                targets.UnionWith(onward);
            }
        }

        return reaches
            .Select(pair => pair.Value.Where(other => reaches[other].Contains(pair.Key)).ToArray())
            .Where(cycle => cycle.Length > 1)
            .Select(cycle => string.Join(", ", cycle.Order(StringComparer.Ordinal)))
            .Distinct()
            .Select(cycle => new Finding("folder-cycle", $"src/{project}", cycle, 0, $"{cycle} depend on one another"));
    }

    private static IEnumerable<string> FoldersUsedBy(
        SourceFile file, string project, ILookup<string, SourceFile> folders)
    {
        foreach (string name in NamesIn(file))
        {
            if (name.StartsWith($"{project}.", StringComparison.Ordinal)
                && folders.Contains(name[(project.Length + 1)..]))
            {
                yield return name[(project.Length + 1)..];
            }

            // Folder.Type needs no using directive. The type's file distinguishes it from Property.Member.
            if (name.Split('.') is [string folder, string type]
                && folders[folder].Any(other => other.Name == $"{type}.cs"))
            {
                yield return folder;
            }
        }
    }

    /// <summary>All dotted names outside comments and strings, with their prefixes.</summary>
    private static IEnumerable<string> NamesIn(SourceFile file) =>
        file.Syntax.DescendantNodes().Where(IsDottedName).Select(node => node.ToString()).Distinct();

    private static bool IsDottedName(SyntaxNode node) =>
        node is QualifiedNameSyntax
        || (node is MemberAccessExpressionSyntax { Expression: var left }
            && (left is IdentifierNameSyntax || IsDottedName(left)));
}
