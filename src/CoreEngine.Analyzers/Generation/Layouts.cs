using System.Linq;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds a declared layout whose bytes the values of its fields do not determine.</summary>
internal static class Layouts
{
    /// <returns>The reason, or null if storing each field restores the whole instance.</returns>
    internal static string? FindObstacle(INamedTypeSymbol level)
    {
        IFieldSymbol[] fields = [.. StoredField.DeclaredIn(level).Select(static it => it.Field)];
        (int size, int[] offsets) = Read(level, fields);
        (int Start, int End, bool IsExact)[] parts =
        [
            .. from at in Enumerable.Range(0, fields.Length)
               let bytes = SizeOf(fields[at].Type)
               let start = offsets[at] >= 0 ? offsets[at] : fields.Take(at).Sum(static it => SizeOf(it.Type).Count)
               select (start, start + bytes.Count, bytes.IsExact),
        ];

        // The compiler declares one byte for a struct without fields.
        return size > 1 && Enumerable.Range(0, size).Any(at => !parts.Any(it => it.Start <= at && at < it.End))
                ? $"'{level}' declares a size that its fields do not fill, and the other bytes would be lost."
            : parts.Any(one => !one.IsExact && parts.Count(it => it.Start < one.End && one.Start < it.End) > 1)
                ? $"'{level}' has overlapping fields that are not integers, so a copy could have other bits."
            : null;
    }

    /// <returns>The declared size or 0, and each field's declared offset or -1.</returns>
    private static (int Size, int[] Offsets) Read(INamedTypeSymbol level, IFieldSymbol[] fields)
    {
        if (level.ContainingModule.GetMetadata()?.GetMetadataReader() is not { } metadata)
        {
            return (
                level.Attribute("StructLayout").Argument("Size").Value as int? ?? 0,
                [.. fields.Select(static it =>
                    it.Attribute("FieldOffset")?.ConstructorArguments.FirstOrDefault().Value as int? ?? -1)]);
        }

        static EntityHandle HandleOf(ISymbol it) => MetadataTokens.EntityHandle(it.OriginalDefinition.MetadataToken);
        return (
            metadata.GetTypeDefinition((TypeDefinitionHandle)HandleOf(level)).GetLayout().Size,
            [.. fields.Select(it => metadata.GetFieldDefinition((FieldDefinitionHandle)HandleOf(it)).GetOffset())]);
    }

    /// <returns>The bytes of a value, and whether its JSON keeps any bits. Other types count as eight bytes.</returns>
    private static (int Count, bool IsExact) SizeOf(ITypeSymbol type) =>
        ((type as INamedTypeSymbol)?.EnumUnderlyingType ?? type).FullName() switch
        {
            "System.Byte" or "System.SByte" => (1, true),
            "System.Int16" or "System.UInt16" => (2, true),
            "System.Int32" or "System.UInt32" => (4, true),
            "System.Int64" or "System.UInt64" => (8, true),
            "System.Guid" or "System.Int128" or "System.UInt128" => (16, true),
            "System.Boolean" => (1, false),
            "System.Char" or "System.Half" => (2, false),
            "System.Single" or "System.DateOnly" => (4, false),
            "System.Decimal" or "System.DateTimeOffset" => (16, false),
            _ => (8, false),
        };
}
