using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>A field, including those that the compiler adds for a property or a captured parameter.</summary>
internal sealed class StoredField
{
    internal StoredField(IFieldSymbol field)
    {
        Field = field;
        string name = field.Name[0] == '<' ? field.Name.Substring(1, field.Name.LastIndexOf('>') - 1) : field.Name;

        // An assembly links a field to its property or parameter only by their names.
        ISymbol? property = field.AssociatedSymbol ?? (field.Name == BackingOf(name)
            ? field.ContainingType.GetMembers(name).OfType<IPropertySymbol>().FirstOrDefault()
            : null);
        Parameter = name == field.Name ? null : ParametersOf(field, property).FirstOrDefault(it => it.Name == name);
        Declared = property ?? (ISymbol?)Parameter ?? field;
        Name = Code.GivenName(field, Declared, Parameter) ?? property?.Name ?? Code.Capitalized(name);
    }

    internal IFieldSymbol Field { get; }

    /// <summary>The field, property or parameter that the source has.</summary>
    internal ISymbol Declared { get; }

    /// <summary>The primary constructor's parameter that declares it, or null.</summary>
    internal IParameterSymbol? Parameter { get; }

    internal string Name { get; }

    /// <summary>The compiler gives <c>field</c> its property's annotation, even if the getter expects null.</summary>
    internal ITypeSymbol Type =>
        Field.Type.IsReferenceType && Declared is IPropertySymbol { GetMethod: { } getter } && ExpectsNull(getter)
            ? Field.Type.WithNullableAnnotation(NullableAnnotation.Annotated)
            : Field.Type;

    internal bool IsStored => !(Field.IsMarked("NotStored") || Declared.IsMarked("NotStored")
        || Parameter.IsMarked("NotStored") || Declared is { IsOverride: true, Name: "StateMigrations" });

    /// <summary>Vogen records in Debug builds where an uninitialized value was created.</summary>
    internal bool IsStackTrace => Field.Type.FullName() is "System.Diagnostics.StackTrace";

    internal bool IsExtensionData => Declared.Attribute("JsonExtensionData") is not null
        && Field.Type is INamedTypeSymbol { Name: "Dictionary" or "IDictionary", Arity: 2 } map
        && map.TypeArguments[1].FullName() is "System.Text.Json.JsonElement";

    internal static string BackingOf(string property) => $"<{property}>k__BackingField";

    /// <summary>The type and its base classes, as far as they are the application's or a library's.</summary>
    internal static IEnumerable<INamedTypeSymbol> LevelsOf(INamedTypeSymbol type, Project project) =>
        type.SelfAndBases().Where(it => project.Declares(it) || project.IsLibrary(it));

    /// <summary>Lists the derived type's fields first, as System.Text.Json does.</summary>
    internal static IEnumerable<StoredField> Of(INamedTypeSymbol type, Project project) =>
        LevelsOf(type, project).SelectMany(DeclaredIn);

    internal static IEnumerable<StoredField> DeclaredIn(INamedTypeSymbol level) =>
        from field in level.GetMembers().OfType<IFieldSymbol>()
        where !field.IsStatic
        select new StoredField(field);

    private static IEnumerable<IParameterSymbol> ParametersOf(IFieldSymbol field, ISymbol? property)
    {
        bool isCompiled = field.ContainingType.DeclaringSyntaxReferences.IsEmpty;
        return
            from constructor in field.ContainingType.InstanceConstructors
            where isCompiled || (Has<TypeDeclarationSyntax>(constructor) && Has<ParameterSyntax>(property))
            from parameter in constructor.Parameters
            orderby parameter.GetAttributes().IsEmpty
            select parameter;

        static bool Has<T>(ISymbol? symbol) =>
            symbol?.DeclaringSyntaxReferences.Any(static it => it.GetSyntax() is T) ?? true;
    }

    private static bool ExpectsNull(IMethodSymbol getter) => getter.ContainingType.DeclaringSyntaxReferences.IsEmpty
        ? getter.Attribute("CompilerGenerated") is null
        : (getter.PartialImplementationPart ?? getter).DeclaringSyntaxReferences
            .SelectMany(static it => it.GetSyntax().DescendantNodes().OfType<FieldExpressionSyntax>())
            .Any(static it => it.Parent is ArgumentSyntax || Array.IndexOf(NullTests, it.Parent!.Kind()) >= 0);

    private static SyntaxKind[] NullTests =>
    [
        SyntaxKind.CoalesceExpression, SyntaxKind.CoalesceAssignmentExpression, SyntaxKind.IsPatternExpression,
        SyntaxKind.EqualsExpression, SyntaxKind.NotEqualsExpression, SyntaxKind.ConditionalAccessExpression,
    ];
}
