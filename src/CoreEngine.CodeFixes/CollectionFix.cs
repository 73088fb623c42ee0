using System.Collections.Generic;
using System.Collections.Immutable;
using System.Composition;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.CodeFixes;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Text;

namespace CoreEngine.CodeFixes;

/// <summary>Offers to make a class with a collection deterministic, or to turn a dictionary into a table.</summary>
[ExportCodeFixProvider(LanguageNames.CSharp, Name = nameof(CollectionFix))]
[Shared]
public sealed class CollectionFix : CodeFixProvider
{
    private const string Setting = "Deterministic = true";

    /// <inheritdoc/>
    public override ImmutableArray<string> FixableDiagnosticIds => ["CE1023"];

    /// <inheritdoc/>
    public override FixAllProvider GetFixAllProvider() => WellKnownFixAllProviders.BatchFixer;

    /// <inheritdoc/>
    public override async Task RegisterCodeFixesAsync(CodeFixContext context)
    {
        (Diagnostic found, CancellationToken token) = (context.Diagnostics[0], context.CancellationToken);

        // "dotnet format" repeats the first action that it is offered. Only this one is safe for stored data.
        Location marked = found.AdditionalLocations[0];
        if (context.Document.Project.GetDocument(marked.SourceTree) is { } home
            && (await home.GetSyntaxRootAsync(token).ConfigureAwait(false))?.FindNode(marked.SourceSpan)
                .FirstAncestorOrSelf<AttributeSyntax>() is { } attribute)
        {
            Offer($"Set {Setting}, which keeps stored data as it is", "Deterministic", home, [Mark(attribute)]);
        }

        if (found.Properties.GetValueOrDefault("CanBeTable") is not null
            && await context.Document.GetSemanticModelAsync(token).ConfigureAwait(false) is { } model
            && ToTable((await model.SyntaxTree.GetRootAsync(token).ConfigureAwait(false)).FindNode(context.Span), model)
                is { Length: > 0 } changes)
        {
            Offer("Use a Table (stored data needs the steps in the manual)", "Table", context.Document, changes);
        }

        void Offer(string title, string key, Document document, TextChange[] edits) => context.RegisterCodeFix(
            CodeAction.Create(
                title,
                async cancel =>
                    document.WithText((await document.GetTextAsync(cancel).ConfigureAwait(false)).WithChanges(edits)),
                key),
            found);
    }

    private static TextChange Mark(AttributeSyntax attribute) => attribute.ArgumentList switch
    {
        null => Insert(attribute.Span.End, $"({Setting})"),
        { Arguments.Count: 0 } empty => Insert(empty.OpenParenToken.Span.End, Setting),
        var list => list.Arguments.FirstOrDefault(static it => it.NameEquals?.Name.Identifier.Text is "Deterministic")
            is { } given
            ? new(given.Span, Setting)
            : Insert(list.Arguments[0].SpanStart, $"{Setting}, "),
    };

    /// <returns>No change if the declaration has several variables, a setter, or an alias as its type.</returns>
    private static TextChange[] ToTable(SyntaxNode member, SemanticModel model)
    {
        (TypeSyntax? type, EqualsValueClauseSyntax? initializer) = member switch
        {
            VariableDeclaratorSyntax { Parent: VariableDeclarationSyntax { Variables.Count: 1 } field } variable =>
                (field.Type, variable.Initializer),
            PropertyDeclarationSyntax { AccessorList.Accessors.Count: 1 } property =>
                (property.Type, property.Initializer),
            _ => (null, null),
        };
        if (((type as QualifiedNameSyntax)?.Right ?? type) is not GenericNameSyntax generic || initializer is null)
        {
            return [];
        }

        bool isWritable = type!.Parent!.Parent is FieldDeclarationSyntax { Modifiers: var modifiers }
            && !modifiers.Any(SyntaxKind.ReadOnlyKeyword);
        INamedTypeSymbol[] visible =
        [
            .. model.LookupNamespacesAndTypes(member.SpanStart, name: "Table").OfType<INamedTypeSymbol>()
                .Where(static it => it.Arity == 2),
        ];
        bool isImported = visible.Length == 1 && visible[0].ContainingSymbol.ToDisplayString() is "CoreEngine";
        return
        [
            new(
                TextSpan.FromBounds(type.SpanStart, generic.TypeArgumentList.SpanStart),
                $"{(isWritable ? "readonly " : "")}{(isImported ? "" : "CoreEngine.")}Table"),
            Create(initializer.Value, model),
        ];
    }

    /// <summary>Keeps the initial items, and a comparer that ignores case. A table's default is ordinal.</summary>
    private static TextChange Create(ExpressionSyntax value, SemanticModel model)
    {
        if (value is not BaseObjectCreationExpressionSyntax creation)
        {
            return new(value.Span, "new()");
        }

        IEnumerable<ExpressionSyntax> comparers =
            from argument in creation.ArgumentList?.Arguments ?? []
            where model.GetSymbolInfo(argument.Expression).Symbol?.Name is "OrdinalIgnoreCase"
            select argument.Expression;
        int end = creation.ArgumentList?.Span.End ?? ((ObjectCreationExpressionSyntax)creation).Type.Span.End;
        return new(TextSpan.FromBounds(creation.SpanStart, end), $"new({comparers.FirstOrDefault()})");
    }

    private static TextChange Insert(int position, string text) => new(new(position, 0), text);
}
