using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Identifies each item of a class's StateMigrations by its name, so that the engine notices one that has
/// moved. A lambda has none: its source cannot tell an edit from a replacement.</summary>
internal static class MigrationHashes
{
    /// <summary>Rows can stay unmigrated for years, so no migration may escape the check.</summary>
    internal static void RequireList(Unit unit)
    {
        if (MemberOf(unit.Type, "StateMigrations") is { } property)
        {
            string? fault = FindFault(ItemsOf(unit.Type)?.ToArray());
            _ = unit.Require(fault is null, property, fault ?? "");
        }
    }

    internal static IEnumerable<uint> Of(INamedTypeSymbol type) => ItemsOf(type)?.Select(NameOf).Select(Hash) ?? [];

    private static string? FindFault(SyntaxNode[]? items) =>
        items is null
            ? "must be one list without a spread or a call on it, as in '=> [First, Second]', so that the engine "
                + "notices a migration that has moved. The items may be declared elsewhere."
        : items.Any(static it => NameOf(it) is null)
            ? "must name each migration, as in '[AddCurrency, MigrateEach(\"Accounts\", ToEuros)]', because the data "
                + "records those names. Move any other expression into a member, and write each path as a literal."
        : items.GroupBy(NameOf).FirstOrDefault(static same => same.Any(it => !it.IsEquivalentTo(same.First(), false)))
            is { } repeated
            ? $"has different migrations with the name '{repeated.Key}'. The data records a name without its class, "
                + "so rename the later one."
        : null;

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
        MemberOf(type, name)?.DeclaringSyntaxReferences.FirstOrDefault()?.GetSyntax();

    /// <summary>The class or a base class in its project may declare it.</summary>
    private static ISymbol? MemberOf(INamedTypeSymbol type, string name) => type.SelfAndBases()
        .Where(it => SymbolEqualityComparer.Default.Equals(it.ContainingAssembly, type.ContainingAssembly))
        .SelectMany(it => it.GetMembers(name)).FirstOrDefault();

    private static bool IsList(SyntaxNode node) => node is CollectionExpressionSyntax or InitializerExpressionSyntax;

    /// <summary>A member's name without its owner, so that it may move to another class. MigrateEach adds its path.
    /// </summary>
    private static string? NameOf(SyntaxNode item) => item switch
    {
        ExpressionElementSyntax element => NameOf(element.Expression),
        SimpleNameSyntax name => name.Identifier.ValueText,
        MemberAccessExpressionSyntax member => NameOf(member.Name),
        InvocationExpressionSyntax { ArgumentList.Arguments: { Count: 2 } arguments } call
            when NameOf(call.Expression) == "MigrateEach" && NameOf(arguments[1].Expression) is { } function
                && arguments[0].Expression is LiteralExpressionSyntax path =>
            $"{path.Token.ValueText.Replace("?", "")}: {function}",
        _ => null,
    };

    /// <summary>FNV-1a.</summary>
    private static uint Hash(string? name) =>
        (name ?? "").Aggregate(2166136261u, static (hash, letter) => unchecked((hash ^ letter) * 16777619u));
}
