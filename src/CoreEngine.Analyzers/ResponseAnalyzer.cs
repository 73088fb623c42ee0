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
            .. from tree in project.Trees
               from token in tree.GetRoot().DescendantTokens()
               where token.Text is "IncludeFields" or "PolymorphismOptions" or "InferClosedTypePolymorphism"
                   or "Converters" or "ConfigureForNodaTime"
               where token.Parent?.FirstAncestorOrSelf<AttributeSyntax>()?.Name.ToString() is not "JsonPolymorphic"
               select token.Text,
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

            return FindOwnGap(type) is { } gap ? [gap]
                : type.ItemType() is { } item ? FindGaps(item, isRoot: false, seen)
                : project.Declares(type) || project.IsLibrary(type) ? FindGapsInObject(type, isRoot, seen)
                : ((type as INamedTypeSymbol)?.TypeArguments ?? []).SelectMany(it => FindGaps(it, isRoot: false, seen));
        }

        private string? FindOwnGap(ITypeSymbol type) => type switch
        {
            INamedTypeSymbol { IsTupleType: true, Arity: > 0 } when !Sets("IncludeFields") =>
                $"the items of '{type}', because System.Text.Json writes a tuple as {{}}. Copy them into a record "
                + "where you return them, and leave the stored tuple as it is.",
            _ when IsOpaque(type) && !Sets("Converters") && !Sets("ConfigureForNodaTime") =>
                $"the value of '{type}', which System.Text.Json cannot read. Add a converter to its options.",
            _ when type.ItemType() is not null && MembersOf(type).FirstOrDefault(IsData) is { } other =>
                $"'{other.Label()}', because System.Text.Json writes only the items of an IEnumerable.",
            _ => null,
        };

        /// <summary>Whether a collection's member holds something other than its items.</summary>
        private bool IsData(ISymbol member) => project.Declares(member)
            && member.ContainingType.GetMembers().OfType<IFieldSymbol>()
                .Any(it => member.Is(it.AssociatedSymbol ?? it) && it.Type.ItemType() is null);

        private bool IsOpaque(ITypeSymbol type) =>
            type.FullName() is "System.Numerics.BigInteger" or "System.Net.IPAddress"
                or "System.Collections.Generic.PriorityQueue"
            || (type.ItemType() is null && !type.GetMembers().Any(static it => it.Attribute("JsonInclude") is not null)
                && !MembersOf(type).Any() && type.IsValueType && (project.IsLibrary(type) || (project.Declares(type)
                    && type.GetMembers().Any(static it => it is IFieldSymbol { IsStatic: false }))));

        private IEnumerable<string> FindGapsInObject(ITypeSymbol type, bool isRoot, HashSet<ISymbol?> seen)
        {
            ISymbol[] own = [.. MembersOf(type)];
            INamedTypeSymbol[] subclasses =
                [.. project.SubclassesOf(type).Where(it => !it.IsAbstract && Enumeration.Of(type, project) is null)];
            ISymbol[] added = [.. subclasses.SelectMany(MembersOf).Where(it => own.All(old => old.Name != it.Name))];
            if (FindSubclassGap(type, subclasses, isRoot ? null : added.FirstOrDefault()) is { } unlisted)
            {
                yield return unlisted;
            }

            foreach (ISymbol member in own.Concat(added).Where(static it => it.Attribute("JsonConverter") is null))
            {
                if (member is IFieldSymbol && member.Attribute("JsonInclude") is null && !Sets("IncludeFields"))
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

        /// <param name="lost">A member that only a list of the subclasses would put into the response.</param>
        private string? FindSubclassGap(ITypeSymbol type, INamedTypeSymbol[] subclasses, ISymbol? lost)
        {
            if (Sets("PolymorphismOptions") || Sets("InferClosedTypePolymorphism"))
            {
                return null;
            }

            if ((type.Attribute("JsonDerivedType") ?? type.Attribute("JsonPolymorphic")) is not null)
            {
                return subclasses.FirstOrDefault(it => !Lists(type, it)) is { } unlisted
                    ? $"'{unlisted.Name}', because '{type.Name}' does not list it with [JsonDerivedType]."
                    : null;
            }

            return lost is null ? null
                : $"'{lost.Label()}', because System.Text.Json writes only the members of '{type.Name}'. List its "
                    + "subclasses with [JsonDerivedType], or mark that member [JsonIgnore].";
        }

        private bool Sets(string setting) => _settings.Value.Contains(setting);

        private static bool Lists(ITypeSymbol type, ITypeSymbol subclass) =>
            type.Attributes("JsonDerivedType").Any(
                it => subclass.Is(it.ConstructorArguments.FirstOrDefault().Value as ISymbol))
            || type.Attribute("JsonPolymorphic")?.NamedArguments.Any(
                static it => it.Key is "InferClosedTypePolymorphism" or "UnknownDerivedTypeHandling") == true;

        private bool HasOwnConverter(ITypeSymbol type) =>
            (type.IsValueType && project.IsLibrary(type) && Sets("Converters")) || project.Types.Any(it =>
                it.BaseType is { Name: "JsonConverter", Arity: 1 } converter && converter.TypeArguments[0].Is(type));
    }
}
