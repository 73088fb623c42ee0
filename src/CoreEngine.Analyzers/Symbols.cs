using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers;

/// <summary>Questions about types and members.</summary>
internal static class Symbols
{
    internal static IEqualityComparer<ISymbol?> Comparer => SymbolEqualityComparer.Default;

    internal static bool Is(this ISymbol? symbol, ISymbol? other) =>
        symbol is not null && Comparer.Equals(symbol.OriginalDefinition, other?.OriginalDefinition);

    /// <summary>The name with its namespace, and without type arguments.</summary>
    internal static string FullName(this ISymbol? symbol) =>
        symbol?.ContainingSymbol is null or INamespaceSymbol { IsGlobalNamespace: true }
            ? symbol?.Name ?? ""
            : $"{symbol.ContainingSymbol.FullName()}.{symbol.Name}";

    internal static bool IsIn(this ISymbol? symbol, string scope) =>
        symbol.FullName().StartsWith($"{scope}.", StringComparison.Ordinal);

    /// <summary>The name for a message, such as <c>Bank.Apply</c>.</summary>
    internal static string Label(this ISymbol symbol) => symbol switch
    {
        IMethodSymbol { MethodKind: MethodKind.Constructor } => $"new {symbol.ContainingType.Name}",
        IMethodSymbol { AssociatedSymbol: { } property } => property.Label(),
        _ => $"{symbol.ContainingType?.Name}.{symbol.Name.Split('.').Last()}",
    };

    internal static IEnumerable<INamedTypeSymbol> SelfAndBases(this ITypeSymbol? type)
    {
        for (var each = type as INamedTypeSymbol; each is not null; each = each.BaseType)
        {
            yield return each;
        }
    }

    internal static bool Extends(this ITypeSymbol? type, string name) =>
        type is not null && type.SelfAndBases().Concat(type.AllInterfaces).Any(each => each.FullName() == name);

    internal static bool IsTable(this ITypeSymbol? type) =>
        type is INamedTypeSymbol { Name: "Table", Arity: 2 } && type.FullName() is "CoreEngine.Table";

    /// <summary>For a state machine: whether only the leader runs its commands, and the log has their changes.
    /// </summary>
    internal static bool IsTransactional(this INamedTypeSymbol machine) => machine.IsMarked("Replicated")
        && machine.Attribute("Replicated").Argument("Deterministic").Value is not true
        && !machine.Extends("CoreEngine.ReplicatedDatabase");

    internal static ITypeSymbol? WithoutNullable(this ITypeSymbol? type) =>
        type is INamedTypeSymbol { OriginalDefinition.SpecialType: SpecialType.System_Nullable_T } nullable
            ? nullable.TypeArguments[0]
            : type;

    /// <summary>The type of a collection's items; null for a string or any other type.</summary>
    internal static ITypeSymbol? ItemType(this ITypeSymbol? type) => type switch
    {
        IArrayTypeSymbol array => array.ElementType,
        INamedTypeSymbol { SpecialType: not SpecialType.System_String } named => named.AllInterfaces.Prepend(named)
            .FirstOrDefault(static each => each.MetadataName is "IEnumerable`1")?.TypeArguments[0],
        _ => null,
    };

    /// <summary>Whether equal values have the same hash code in every process.</summary>
    internal static bool HasStableHash(this ITypeSymbol? type) =>
        type.WithoutNullable() is { TypeKind: TypeKind.Enum or TypeKind.TypeParameter }
            or { SpecialType: >= SpecialType.System_Boolean and <= SpecialType.System_Double }
            or { Name: "Guid" or "DateTime" or "DateTimeOffset" or "DateOnly" or "TimeSpan" };

    /// <summary>What a call of a virtual or interface member runs on an object of this type.</summary>
    internal static ISymbol? Implementation(this INamedTypeSymbol type, ISymbol member)
    {
        ISymbol? target = member.ContainingType.TypeKind is not TypeKind.Interface
            ? member
            : type.AllInterfaces.SelectMany(each => each.GetMembers(member.Name)).Where(member.Is)
                .Select(type.FindImplementationForInterfaceMember).FirstOrDefault();
        return type.SelfAndBases().SelectMany(static each => each.GetMembers())
            .FirstOrDefault(own => Overrides(own, target));
    }

    internal static AttributeData? Attribute(this ISymbol? symbol, string name) =>
        symbol.Attributes(name).FirstOrDefault();

    internal static IEnumerable<AttributeData> Attributes(this ISymbol? symbol, string name) =>
        (symbol?.GetAttributes() ?? []).Where(each => each.AttributeClass?.Name == $"{name}Attribute");

    /// <summary>Whether it has one of the engine's attributes. Other libraries use the same names.</summary>
    internal static bool IsMarked(this ISymbol? symbol, string name) =>
        symbol.Attributes(name).Any(static each => each.AttributeClass!.ContainingSymbol.FullName() is "CoreEngine");

    internal static TypedConstant Argument(this AttributeData? attribute, string name) =>
        (attribute?.NamedArguments ?? []).FirstOrDefault(each => each.Key == name).Value;

    private static bool Overrides(ISymbol? own, ISymbol? member) => own is not null && (own.Is(member)
        || Overrides((own as IMethodSymbol)?.OverriddenMethod, member)
        || Overrides((own as IPropertySymbol)?.OverriddenProperty, member));
}
