using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Analyzers.Generation;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Fails the build if a transactional class has a collection outside its tables.</summary>
/// <remarks>It is no part of the generator, because "dotnet format" fixes only what an analyzer reports. The code fix
/// reads each diagnostic's property CanBeTable, and its additional location, which is the class's attribute.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class CollectionAnalyzer : DiagnosticAnalyzer
{
    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int TypesMax = 1024;

    private static readonly DiagnosticDescriptor Rule = new(
        "CE1023",
        "A collection is outside a table",
        "'{0}' {1}, so every command would copy all of its items. Keep the items in a Table<TKey, TRow>{2}, or set "
        + "Deterministic = true in [Replicated] to keep the behaviour of 0.6.0. If the class has stored data, set that "
        + "first, and follow the steps in docs/changing-your-application.md#move-a-class-to-tables.",
        "CoreEngine",
        DiagnosticSeverity.Error,
        isEnabledByDefault: true,
        customTags: WellKnownDiagnosticTags.NotConfigurable);

    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [Rule];

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(
            GeneratedCodeAnalysisFlags.Analyze | GeneratedCodeAnalysisFlags.ReportDiagnostics);
        context.RegisterSymbolAction(Check, SymbolKind.NamedType);
    }

    private static void Check(SymbolAnalysisContext context)
    {
        if (Machine.Of(context.Symbol as INamedTypeSymbol) is not { IsTransactional: true })
        {
            return;
        }

        Unit unit = Unit.Of(
            context.Compilation,
            context.Symbol.DeclaringSyntaxReferences[0].GetSyntax(context.CancellationToken),
            context.CancellationToken);
        Location attribute = context.Symbol.Attribute("Replicated")!.ApplicationSyntaxReference!
            .GetSyntax(context.CancellationToken).GetLocation();
        foreach (StoredField field in StoredField.Of(unit.Type, unit.Project).Where(static it => it.IsStored))
        {
            if (Find(field.Type, unit.Project, new(Symbols.Comparer)) is not { } found)
            {
                continue;
            }

            string name = found.ToDisplayString(SymbolDisplayFormat.MinimallyQualifiedFormat);
            context.ReportDiagnostic(Diagnostic.Create(
                Rule,
                unit.Project.Declares(field.Field) ? field.Declared.Locations[0] : attribute,
                [attribute],
                ImmutableDictionary<string, string?>.Empty.Add("CanBeTable", CanBeTable(field, unit) ? "true" : null),
                Code.LabelOf(field.Declared),
                $"{(found.Is(field.Type) ? "has" : "reaches")} the type '{name}' outside a table",
                IsDictionary(found) ? "" : ", or a few of them in an immutable collection such as ImmutableArray"));
        }
    }

    /// <returns>The first mutable collection or dictionary that is stored with a value of the type, or null.</returns>
    private static ITypeSymbol? Find(ITypeSymbol type, Project project, HashSet<ISymbol?> seen)
    {
        if (type.IsTable() || Scalars.CodecOf(type) is not null || seen.Count > TypesMax || !seen.Add(type))
        {
            return null;
        }

        return CollectionKind.Of(type) is not null && (CollectionKind.IsMutable(type) || IsDictionary(type))
            ? type
            : PartsOf(type, project).Select(it => Find(it, project, seen)).FirstOrDefault(static it => it is not null);
    }

    /// <summary>A smart enum is stored by its name, and extension data holds only a later release's members.</summary>
    private static IEnumerable<ITypeSymbol> PartsOf(ITypeSymbol type, Project project) => type switch
    {
        INamedTypeSymbol { IsTupleType: true } tuple => tuple.TupleElements.Select(static it => it.Type),
        INamedTypeSymbol named when !project.Declares(type) && !project.IsLibrary(type) =>
            CollectionKind.Of(type) is not null || type.IsValueType ? named.TypeArguments : [],
        INamedTypeSymbol named when Enumeration.Of(type, project) is null =>
            from kind in project.SubclassesOf(type).Prepend(named)
            from field in StoredField.Of(kind, project)
            where field is { IsStored: true, IsExtensionData: false }
            select field.Type,
        _ => [],
    };

    private static bool IsDictionary(ITypeSymbol type) => type.Name.Contains("Dictionary") || type.Name is "SortedList";

    /// <summary>Whether a table can take the field's place, with the same keys and the same initial items.</summary>
    private static bool CanBeTable(StoredField field, Unit unit) =>
        field.Type is INamedTypeSymbol { Name: "Dictionary" or "SortedDictionary" or "IDictionary" } map
        && CollectionKind.Of(map) is not null && TableKeys.FindObstacle(map.TypeArguments[0], unit.Project) is null
        && !new Initializers(unit).AssignedTo(field.Declared).Any()
        && (unit.Project.BodyOf(field.Declared) as ISymbolInitializerOperation)?.Value.WithoutConversions() switch
        {
            ICollectionExpressionOperation { Elements.IsEmpty: true } => true,
            IObjectCreationOperation { Type.Name: "Dictionary" or "SortedDictionary" } creation =>
                creation.Arguments.All(static it => it.Parameter?.Name is "capacity"
                    || it.Value.WithoutConversions().Symbol().FullName()
                        is "System.StringComparer.Ordinal" or "System.StringComparer.OrdinalIgnoreCase"),
            _ => false,
        };
}
