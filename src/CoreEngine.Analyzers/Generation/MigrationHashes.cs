using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Identifies each item of a class's StateMigrations by its source, so that the engine notices one that has
/// moved. A compiled lambda has only a name that depends on its position.</summary>
internal static class MigrationHashes
{
    /// <summary>A table's rows can stay unmigrated for years, so their migrations must not escape the check.</summary>
    internal static void RequireList(Unit unit)
    {
        if (unit.Type.GetMembers("StateMigrations").FirstOrDefault() is { } property)
        {
            _ = unit.Require(
                ItemsOf(unit.Type) is not null,
                property,
                "must be one list without a spread or a call on it, as in '=> [First, Second]', so that the engine "
                    + "notices a migration that has moved. The items may be declared elsewhere.");
        }
    }

    internal static IEnumerable<uint> Of(INamedTypeSymbol type) => ItemsOf(type)?.Select(Hash) ?? [];

    /// <returns>Null unless the property, or the member that it names, is one list without a spread.</returns>
    private static IEnumerable<SyntaxNode>? ItemsOf(INamedTypeSymbol type)
    {
        SyntaxNode? source = SourceOf(type, "StateMigrations");
        if (source is PropertyDeclarationSyntax { ExpressionBody.Expression: IdentifierNameSyntax other })
        {
            source = SourceOf(type, other.Identifier.ValueText);
        }

        SyntaxNode[] lists = [.. source?.DescendantNodes(static it => !IsList(it)).Where(IsList) ?? []];
        return lists.Length == 1 && !lists[0].ChildNodes().OfType<SpreadElementSyntax>().Any()
            && lists[0].Ancestors().TakeWhile(it => it != source).All(KeepsPositions)
            ? lists[0].ChildNodes()
            : null;
    }

    /// <summary>Whether a node passes the list on as it is, or its first items.</summary>
    private static bool KeepsPositions(SyntaxNode node) => node switch
    {
        ElementAccessExpressionSyntax part => part.ArgumentList.Arguments.First().Expression
            is RangeExpressionSyntax { LeftOperand: null },
        ArrayCreationExpressionSyntax or ImplicitArrayCreationExpressionSyntax or CastExpressionSyntax => true,
        BaseObjectCreationExpressionSyntax list => list.ArgumentList is not { Arguments.Count: > 0 },
        BlockSyntax block => block.Statements.Count == 1,
        _ => node is ReturnStatementSyntax or not (ExpressionSyntax or StatementSyntax),
    };

    private static SyntaxNode? SourceOf(INamedTypeSymbol type, string name) =>
        type.GetMembers(name).FirstOrDefault()?.DeclaringSyntaxReferences.FirstOrDefault()?.GetSyntax();

    private static bool IsList(SyntaxNode node) => node is CollectionExpressionSyntax or InitializerExpressionSyntax;

    /// <summary>FNV-1a over the tokens, so layout and comments do not count.</summary>
    private static uint Hash(SyntaxNode item) => item.DescendantTokens().SelectMany(static it => it.Text)
        .Aggregate(2166136261u, static (hash, letter) => unchecked((hash ^ letter) * 16777619u));
}
