using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Tidy;

/// <summary>A file fits in a head, a function on a screen, a line in a window.</summary>
internal static class SizeRules
{
    internal const int FileLinesMax = 500;
    internal const int TypeLinesMax = 500;
    internal const int FunctionLinesMax = 70;
    internal const int LineColumnsMax = 120;

    internal static IEnumerable<Finding> FileLength(SourceFile file)
    {
        if (file.Lines.Count > FileLinesMax)
        {
            yield return new Finding(
                "file-lines", file.Path, "-", 0, $"{file.Lines.Count} lines, the limit is {FileLinesMax}");
        }
    }

    /// <summary>Counts from the first line of the declaration, without its comments, to its closing brace.</summary>
    internal static IEnumerable<Finding> FunctionLength(SourceFile file)
    {
        foreach (SyntaxNode function in file.Syntax.DescendantNodes().Where(IsFunction))
        {
            FileLinePositionSpan span = function.GetLocation().GetLineSpan();
            int lines = span.EndLinePosition.Line - span.StartLinePosition.Line + 1;
            if (lines > FunctionLinesMax)
            {
                yield return new Finding(
                    "function-lines",
                    file.Path,
                    SourceFile.MemberAround(function),
                    SourceFile.LineOf(function),
                    $"{lines} lines, the limit is {FunctionLinesMax}");
            }
        }
    }

    internal static IEnumerable<Finding> LineLength(SourceFile file)
    {
        for (int i = 0; i < file.Lines.Count; i++)
        {
            int columns = file.Lines[i].Length;
            if (columns > LineColumnsMax)
            {
                yield return new Finding(
                    "line-columns", file.Path, "-", i + 1, $"{columns} columns, the limit is {LineColumnsMax}");
            }
        }
    }

    /// <summary>Adds up the parts of each partial type in the product, without comment lines.</summary>
    internal static IEnumerable<Finding> TypeLength(IEnumerable<SourceFile> files) =>
        from file in files
        where file.IsProduct
        from type in file.Syntax.DescendantNodes().OfType<TypeDeclarationSyntax>()
        where type.Modifiers.Any(modifier => modifier.Text == "partial")
        group LinesOf(type) by (Project: file.Path.Split('/')[1], Name: type.Identifier.Text) into parts
        where parts.Sum() > TypeLinesMax
        select new Finding(
            "type-lines",
            $"src/{parts.Key.Project}",
            parts.Key.Name,
            0,
            $"{parts.Key.Name} has {parts.Sum()} lines, the limit is {TypeLinesMax}");

    private static int LinesOf(SyntaxNode node) =>
        node.ToString().Split('\n').Count(line => !line.TrimStart().StartsWith("//", StringComparison.Ordinal));

    private static bool IsFunction(SyntaxNode node) =>
        node is BaseMethodDeclarationSyntax or LocalFunctionStatementSyntax or AccessorDeclarationSyntax
            or AnonymousFunctionExpressionSyntax
        || node is PropertyDeclarationSyntax { ExpressionBody: not null };
}
