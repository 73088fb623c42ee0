using System.Collections.Generic;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>The framework's types that are stored as one JSON value, which loses nothing.</summary>
internal static class Scalars
{
    private static readonly HashSet<string> Keys =
    [
        "Boolean", "Char", "String", "Byte", "SByte", "Int16", "UInt16", "Int32", "UInt32", "Int64", "UInt64", "Int128",
        "UInt128", "Decimal", "Guid", "DateTime", "DateTimeOffset", "DateOnly", "TimeOnly", "TimeSpan", "Uri",
        "Version",
    ];

    internal static bool IsKey(ITypeSymbol type) => type.TypeKind == TypeKind.Enum || Keys.Contains(NameOf(type));

    /// <summary>Whether <c>Serializers.For</c> has the type, so that it can be stored without generated code.</summary>
    internal static bool IsBuiltIn(ITypeSymbol type) => CodecOf(type.WithoutNullable()!) is not null
        && NameOf(type.WithoutNullable()!) is not ("Uri" or "Version" or "ReadOnlyMemoryByte");

    /// <returns>Null for any other type.</returns>
    internal static string? CodecOf(ITypeSymbol type)
    {
        if (type.FullName() is "System.Text.Json.JsonElement" or "System.Numerics.BigInteger" or "System.Net.IPAddress")
        {
            return $"global::CoreEngine.Serializers.For<{Code.Of(type)}>()";
        }

        string name = NameOf(type);
        string? factory = name is "Double" or "Single" or "Half" ? "Float"
            : name is "ByteArray" or "ReadOnlyMemoryByte" || Keys.Contains(name) ? "Scalar"
            : null;
        return factory is null ? null
            : $"{Code.Model}.{factory}("
                + $"global::System.Text.Json.Serialization.Metadata.JsonMetadataServices.{name}Converter)";
    }

    private static string NameOf(ITypeSymbol type) => type switch
    {
        IArrayTypeSymbol { IsSZArray: true, ElementType.SpecialType: SpecialType.System_Byte } => "ByteArray",
        _ when type.ContainingSymbol.FullName() is not "System" => "",
        INamedTypeSymbol { Name: "ReadOnlyMemory" } memory => memory.Name + memory.TypeArguments[0].Name,
        _ => type.Name,
    };
}
