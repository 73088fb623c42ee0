using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Decides whether a type's values have an exact order, which a table's keys need.</summary>
internal static class TableKeys
{
    private const int DepthMax = 16;

    private static readonly HashSet<string> Ordered =
    [
        "Boolean", "Char", "String", "Byte", "SByte", "Int16", "UInt16", "Int32", "UInt32", "Int64", "UInt64", "Int128",
        "UInt128", "Decimal", "Guid", "DateTime", "DateTimeOffset", "DateOnly", "TimeOnly", "TimeSpan",
    ];

    /// <returns>Why the type cannot be a key, or null.</returns>
    internal static string? FindObstacle(ITypeSymbol key, Project project, int depth = 0)
    {
        ITypeSymbol type = key.WithoutNullable()!;
        if (IsOrderedScalar(type))
        {
            return null;
        }

        return type is not INamedTypeSymbol named
                || !(named.IsTupleType || project.Declares(type) || project.IsLibrary(type))
                ? $"'{type}' has no exact order"
            : depth == DepthMax ? $"'{type.Name}' contains itself"
            : type.IsAbstract || project.SubclassesOf(type).Any() ? $"'{type}' can be one of several classes"
            : Enumeration.Of(type, project) is { IsValue: false } ? $"'{type}' is a smart enum, stored by its names"
            : !PartsOf(named, project).Any() && !ReflectionWriter.MayBeCompleted(type) ? $"'{type}' has no fields"
            : !HasValueEquality(named) ? $"'{type}' is compared by reference"
            : PartsOf(named, project).Select(part => FindObstacle(part, project, depth + 1))
                .FirstOrDefault(static it => it is not null);
    }

    /// <summary>An unknown type has an error of its own.</summary>
    private static bool IsOrderedScalar(ITypeSymbol type) =>
        type.TypeKind is TypeKind.Enum or TypeKind.Error || type.FullName() is "System.Numerics.BigInteger"
        || (type.ContainingSymbol.FullName() is "System" && Ordered.Contains(type.Name));

    private static bool HasValueEquality(INamedTypeSymbol type) => type.IsValueType
        || ReflectionWriter.MayBeCompleted(type) || type.SelfAndBases().Any(static it =>
            it.SpecialType == 0 && it.GetMembers("Equals").Any(static each => each.IsOverride));

    private static IEnumerable<ITypeSymbol> PartsOf(INamedTypeSymbol type, Project project) => type.IsTupleType
        ? type.TupleElements.Select(static it => it.Type)
        : StoredField.Of(type, project).Where(static it => it is { IsStored: true, IsStackTrace: false })
            .Select(static it => it.Type);
}
