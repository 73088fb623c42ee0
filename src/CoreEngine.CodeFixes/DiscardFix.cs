using System.Collections.Immutable;
using System.Composition;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.CodeFixes;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Text;

namespace CoreEngine.CodeFixes;

/// <summary>Offers to throw unless a discarded result has succeeded, or to discard it explicitly.</summary>
[ExportCodeFixProvider(LanguageNames.CSharp, Name = nameof(DiscardFix))]
[Shared]
public sealed class DiscardFix : CodeFixProvider
{
    private const string CheckTitle = "Throw unless it succeeded";
    private const string DiscardTitle = "Discard the result";

    /// <inheritdoc/>
    public override ImmutableArray<string> FixableDiagnosticIds => ["CE1022"];

    /// <inheritdoc/>
    public override FixAllProvider GetFixAllProvider() => WellKnownFixAllProviders.BatchFixer;

    /// <inheritdoc/>
    public override async Task RegisterCodeFixesAsync(CodeFixContext context)
    {
        Document document = context.Document;
        SemanticModel? model = await document.GetSemanticModelAsync(context.CancellationToken).ConfigureAwait(false);
        SyntaxNode? root = await document.GetSyntaxRootAsync(context.CancellationToken).ConfigureAwait(false);
        SourceText text = await document.GetTextAsync(context.CancellationToken).ConfigureAwait(false);
        if (model is null || root?.FindNode(context.Span, getInnermostNodeForTie: true) is not ExpressionSyntax value)
        {
            return;
        }

        TextChange[] removal = [];
        if (context.Diagnostics[0].Properties.GetValueOrDefault("IsStored") is not null)
        {
            if (DeclarationOf(value, model) is not { } declaration)
            {
                return;
            }

            removal = [new(TextSpan.FromBounds(declaration.SpanStart, value.SpanStart), "")];
        }

        var edits = new Edits(value, model, context.Diagnostics[0].Properties);
        TextChange[] check = edits.Check();

        // "dotnet format" repeats the first action that it is offered. One that can only be a discard has a key of its
        // own, so that it does not silence the results that could be checked.
        Offer(CheckTitle, "Check", check);
        Offer(DiscardTitle, check.Length > 0 ? "Discard" : "DiscardOnly", edits.Discard());

        void Offer(string title, string key, TextChange[] changes)
        {
            if (changes.Length > 0)
            {
                Document changed = document.WithText(text.WithChanges([.. removal, .. changes]));
                context.RegisterCodeFix(
                    CodeAction.Create(title, _ => Task.FromResult(changed), key), context.Diagnostics);
            }
        }
    }

    /// <summary>The statement that declares a variable for a call's value, if the call could stand without it.
    /// </summary>
    private static LocalDeclarationStatementSyntax? DeclarationOf(ExpressionSyntax value, SemanticModel model) =>
        value is AwaitExpressionSyntax or InvocationExpressionSyntax
        && value.Parent?.Parent is VariableDeclaratorSyntax variable
        && variable.Parent is VariableDeclarationSyntax { Variables.Count: 1 }
        && variable.Parent.Parent is LocalDeclarationStatementSyntax it
        && model.GetDeclaredSymbol(variable) is { } local
        && !(it.Parent is GlobalStatementSyntax ? it.Parent.Parent! : it.Parent!).DescendantNodes()
            .OfType<IdentifierNameSyntax>().Any(name => name.Identifier.ValueText == local.Name
                && SymbolEqualityComparer.Default.Equals(model.GetSymbolInfo(name).Symbol, local))
            ? it
            : null;

    /// <summary>Each edit only inserts text, so the code keeps its comments and layout. It is empty if it does not
    /// apply.</summary>
    private sealed class Edits(ExpressionSyntax value, SemanticModel model, ImmutableDictionary<string, string?> facts)
    {
        /// <summary>Where to write <c>async</c> if the value is the whole body of a function that returns a Task.
        /// </summary>
        private int? AsyncPosition => (value.Parent is ArrowExpressionClauseSyntax it ? it.Parent : value.Parent) switch
        {
            MethodDeclarationSyntax method => method.ReturnType.SpanStart,
            LocalFunctionStatementSyntax function => function.ReturnType.SpanStart,
            LambdaExpressionSyntax lambda => lambda.SpanStart,
            _ => null,
        };

        private bool CanAwait => value.Ancestors().Select(static it => it switch
        {
            AnonymousFunctionExpressionSyntax function => function.Modifiers.Any(SyntaxKind.AsyncKeyword),
            LocalFunctionStatementSyntax function => function.Modifiers.Any(SyntaxKind.AsyncKeyword),
            GlobalStatementSyntax => true,
            MemberDeclarationSyntax member => member.Modifiers.Any(SyntaxKind.AsyncKeyword),
            LockStatementSyntax => false,
            _ => (bool?)null,
        }).First(static it => it is not null) == true && value is not ConditionalAccessExpressionSyntax;

        internal TextChange[] Check()
        {
            if (!Has("CanCheck") || (Has("IsPlainTask") ? AsyncPosition is null : Has("IsTask") && !CanAwait))
            {
                return [];
            }

            string wait = Has("IsTask") ? "await " : "";
            if (Has("IsArray"))
            {
                string array = model.Compilation.GetSpecialType(SpecialType.System_Array)
                    .ToMinimalDisplayString(model, value.SpanStart);
                return Around($"{array}.ForEach({wait}", ", static result => result.EnsureSuccess())");
            }

            bool isNullable = value is not ConditionalAccessExpressionSyntax
                && model.GetTypeInfo(value).Type?.OriginalDefinition.SpecialType is SpecialType.System_Nullable_T;
            string call = isNullable ? "?.EnsureSuccess()" : ".EnsureSuccess()";
            return Has("IsTask") || value is AwaitExpressionSyntax ? Around($"({wait}", $"){call}") : Around("", call);
        }

        internal TextChange[] Discard()
        {
            // Inside a lambda whose parameter is named so, the assignment would be no discard.
            bool isTaken = !model.LookupSymbols(value.SpanStart, name: "_").IsEmpty;
            if (!Has("IsPlainTask"))
            {
                return isTaken ? [] : Around("_ = ", "");
            }

            if (AsyncPosition is not null && !isTaken)
            {
                return Around("_ = await ", "");
            }

            string cast = $"({model.Compilation.GetTypeByMetadataName("System.Threading.Tasks.Task")!
                .ToMinimalDisplayString(model, value.SpanStart)})";
            return value.Parent is MemberAccessExpressionSyntax ? [Insert(value.SpanStart, $"({cast}"), Append(")")]
                : value is InvocationExpressionSyntax or IdentifierNameSyntax ? [Insert(value.SpanStart, cast)]
                : [Insert(value.SpanStart, $"{cast}("), Append(")")];
        }

        private static TextChange Insert(int position, string text) => new(new(position, 0), text);

        private TextChange Append(string text) => Insert(value.Span.End, text);

        private TextChange[] Around(string before, string after) => Has("IsPlainTask")
            ? [Insert(AsyncPosition!.Value, "async "), Insert(value.SpanStart, before), Append(after)]
            : [Insert(value.SpanStart, before), Append(after)];

        private bool Has(string fact) => facts.TryGetValue(fact, out string? set) && set is not null;
    }
}
