using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>A field, including those that the compiler adds for a property or a captured parameter.</summary>
internal sealed class StoredField
{
    private StoredField(IFieldSymbol field)
    {
        Field = field;
        string name = field.Name.Split('>')[0].TrimStart('<');
        bool isDeclaredByParameter = field.IsImplicitlyDeclared && (field.AssociatedSymbol is null
            || field.AssociatedSymbol.DeclaringSyntaxReferences.Any(static it => it.GetSyntax() is ParameterSyntax));
        Parameter = !isDeclaredByParameter ? null : field.ContainingType.InstanceConstructors
            .Where(static it => it.DeclaringSyntaxReferences.Any(at => at.GetSyntax() is TypeDeclarationSyntax))
            .SelectMany(static it => it.Parameters).FirstOrDefault(it => it.Name == name);
        Declared = field.AssociatedSymbol ?? (ISymbol?)Parameter ?? field;
        Name = Code.GivenName(field, Declared, Parameter) ?? (field.AssociatedSymbol?.Name ?? Code.Capitalized(name));
    }

    internal IFieldSymbol Field { get; }

    /// <summary>The field, property or parameter that the source has.</summary>
    internal ISymbol Declared { get; }

    /// <summary>The primary constructor's parameter that declares it, or null.</summary>
    internal IParameterSymbol? Parameter { get; }

    internal string Name { get; }

    internal bool IsStored => !(Field.IsMarked("NotStored") || Declared.IsMarked("NotStored")
        || Parameter.IsMarked("NotStored"));

    internal bool IsExtensionData => Declared.Attribute("JsonExtensionData") is not null
        && Field.Type is INamedTypeSymbol { Name: "Dictionary" or "IDictionary", Arity: 2 } map
        && map.TypeArguments[1].FullName() is "System.Text.Json.JsonElement";

    /// <summary>Lists the derived type's fields first, as System.Text.Json does.</summary>
    internal static IEnumerable<StoredField> Of(INamedTypeSymbol type, Project project) =>
        from level in type.SelfAndBases().Where(project.Declares)
        from field in level.GetMembers().OfType<IFieldSymbol>()
        where !field.IsStatic
        select new StoredField(field);
}
