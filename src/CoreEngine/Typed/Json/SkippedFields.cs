using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>System.Text.Json skips fields silently, which would lose them from commands and snapshots.</summary>
internal static class SkippedFields
{
    /// <summary>Names the first skipped field of a type or its parts, with the remedy.</summary>
    internal static string? FindLoss(JsonSerializerContext json, Type type, bool checksPrivate) =>
        FindLoss(json, type, checksPrivate, []);

    private static string? FindLoss(JsonSerializerContext json, Type? type, bool checksPrivate, HashSet<Type> seen)
    {
        type = type is null ? null : Nullable.GetUnderlyingType(type) ?? type;
        if (type is null || !seen.Add(type) || json.GetTypeInfo(type) is not { } contract)
        {
            return null;
        }

        if (contract.Kind == JsonTypeInfoKind.Object
            && FindSkipped(type, json.Options.IncludeFields, checksPrivate) is { } name)
        {
            return $"JSON would lose {type.Name}.{name}. Make it a public property, or an internal one with "
                + "[JsonInclude], or mark it with [JsonIgnore]. For a type that you cannot change, add a "
                + "JsonConverter. For tuples, set IncludeFields in [JsonSourceGenerationOptions].";
        }

        return PartsOf(contract).Select(part => FindLoss(json, part, checksPrivate, seen))
            .FirstOrDefault(static loss => loss is not null);
    }

    /// <remarks>A private field counts as stored if a serialized property has its name.</remarks>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "trimming only makes the check find less")]
    private static string? FindSkipped(Type type, bool includesFields, bool checksPrivate)
    {
        const BindingFlags Own = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic
            | BindingFlags.DeclaredOnly;
        PropertyInfo[] properties = type.GetProperties(Own);
        foreach (FieldInfo field in type.GetFields(Own))
        {
            bool isStored = field.IsPublic ? includesFields : !checksPrivate || properties.Any(
                property => JsonMember.Stores(field, property)
                    && (property.GetMethod is { IsPublic: true } || IsMarked(property)));
            if (!isStored && !IsMarked(field))
            {
                return JsonMember.NameOf(field);
            }
        }

        return type.BaseType is { } parent ? FindSkipped(parent, includesFields, checksPrivate) : null;
    }

    private static bool IsMarked(MemberInfo member) =>
        member.IsDefined(typeof(JsonIncludeAttribute)) || member.IsDefined(typeof(JsonIgnoreAttribute));

    private static IEnumerable<Type?> PartsOf(JsonTypeInfo contract) =>
    [
        contract.ElementType,
        .. contract.Properties
            .Where(static property => property is { Get: not null, CustomConverter: null })
            .Select(static property => property.PropertyType),
        .. (contract.PolymorphismOptions?.DerivedTypes ?? []).Select(static derived => derived.DerivedType),
    ];
}
