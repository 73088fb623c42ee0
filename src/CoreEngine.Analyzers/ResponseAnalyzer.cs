using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;

namespace CoreEngine.Analyzers;

/// <summary>Fails the build if System.Text.Json would leave a public member of a result out of its response.</summary>
/// <remarks>Writing the member instead could expose one that the application hides this way.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class ResponseAnalyzer : DiagnosticAnalyzer
{
    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int TypesMax = 256;

    private static readonly DiagnosticDescriptor Rule = new(
        "CE1024",
        "A response would lack a member",
        "The response would lack {0}",
        "CoreEngine",
        DiagnosticSeverity.Error,
        isEnabledByDefault: true);

    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [Rule];

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterCompilationStartAction(static start => start.RegisterSyntaxNodeAction(
            new Run(new Project(start.Compilation, options: null)).Check, SyntaxKind.InvocationExpression));
    }

    private static IEnumerable<ISymbol> MembersOf(ITypeSymbol type) =>
        from level in type.SelfAndBases().Concat(type.TypeKind == TypeKind.Interface ? type.AllInterfaces : [])
        from member in level.GetMembers()
        where member is IFieldSymbol or IPropertySymbol { IsIndexer: false, GetMethod: not null }
        where member is { IsStatic: false, DeclaredAccessibility: Accessibility.Public }
        where member.Attribute("JsonIgnore") is not { } ignore || ignore.Argument("Condition").Value is not (null or 1)
        select member;

    private sealed class Run(Project project)
    {
        /// <summary>The JSON options are set at run time, so any use of such a setting counts for all.</summary>
        private readonly Lazy<HashSet<string>> _settings = new(() =>
        [
            .. project.Trees.SelectMany(static tree => tree.GetRoot().DescendantTokens()).Select(static it => it.Text)
                .Where(static it => it is "IncludeFields" or "PolymorphismOptions" or "InferClosedTypePolymorphism"),
        ]);

        internal void Check(SyntaxNodeAnalysisContext context)
        {
            if (((InvocationExpressionSyntax)context.Node).Expression is MemberAccessExpressionSyntax call
                && call.Name.Identifier.Text is "ToHttpResult" or "ToServerSentEvents"
                && context.SemanticModel.GetSymbolInfo(call, context.CancellationToken).Symbol
                    is IMethodSymbol { Arity: 1 } method
                && method.IsIn("CoreEngine")
                && FindGaps(method.TypeArguments[0], isRoot: true, new(Symbols.Comparer)).FirstOrDefault() is { } gap)
            {
                context.ReportDiagnostic(Diagnostic.Create(Rule, call.Name.GetLocation(), gap));
            }
        }

        /// <param name="isRoot">ASP.NET Core writes the outermost value as its own class.</param>
        private IEnumerable<string> FindGaps(ITypeSymbol type, bool isRoot, HashSet<ISymbol?> seen)
        {
            if (seen.Count > TypesMax || (!isRoot && !seen.Add(type)) || type.TypeKind == TypeKind.Enum
                || type.Attribute("JsonConverter") is not null || HasOwnConverter(type))
            {
                return [];
            }

            if (type is INamedTypeSymbol { IsTupleType: true, Arity: > 0 }
                && !_settings.Value.Contains("IncludeFields"))
            {
                return [$"the items of '{type}', because System.Text.Json writes a tuple as {{}}. Return a record."];
            }

            if (type.ItemType() is { } item)
            {
                return FindGaps(item, isRoot: false, seen);
            }

            return project.Declares(type) || project.IsLibrary(type)
                ? FindGapsInObject(type, isRoot, seen)
                : ((type as INamedTypeSymbol)?.TypeArguments ?? []).SelectMany(it => FindGaps(it, isRoot: false, seen));
        }

        private IEnumerable<string> FindGapsInObject(ITypeSymbol type, bool isRoot, HashSet<ISymbol?> seen)
        {
            ISymbol[] own = [.. MembersOf(type)];
            ISymbol[] added =
            [
                .. project.SubclassesOf(type).Where(it => !it.IsAbstract && Enumeration.Of(type, project) is null)
                    .SelectMany(MembersOf).Where(it => own.All(known => known.Name != it.Name)),
            ];
            if (added.Length > 0 && !isRoot && !ListsSubclasses(type))
            {
                yield return $"'{added[0].Label()}', because System.Text.Json writes only the members of "
                    + $"'{type.Name}'. List its subclasses with [JsonDerivedType], or mark that member [JsonIgnore].";
            }

            foreach (ISymbol member in own.Concat(added).Where(static it => it.Attribute("JsonConverter") is null))
            {
                if (member is IFieldSymbol && member.Attribute("JsonInclude") is null
                    && !_settings.Value.Contains("IncludeFields"))
                {
                    yield return $"'{member.Label()}', because System.Text.Json writes no fields. Mark it "
                        + "[JsonInclude] or [JsonIgnore].";
                }

                ITypeSymbol part = (member as IFieldSymbol)?.Type ?? ((IPropertySymbol)member).Type;
                foreach (string gap in FindGaps(part, isRoot: false, seen))
                {
                    yield return gap;
                }
            }
        }

        private bool ListsSubclasses(ITypeSymbol type) =>
            (type.Attribute("JsonDerivedType") ?? type.Attribute("JsonPolymorphic")) is not null
            || _settings.Value.Any(static it => it.Contains("Polymorphism"));

        private bool HasOwnConverter(ITypeSymbol type) => project.Types.Any(it =>
            it.BaseType is { Name: "JsonConverter", Arity: 1 } converter && converter.TypeArguments[0].Is(type));
    }
}
