using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed;

/// <summary>The default serializer: source-generated System.Text.Json.</summary>
internal sealed class JsonFormat<T> : ISerializer<T>
{
    private readonly JsonTypeInfo<T> _type;

    internal JsonFormat(JsonSerializerContext json)
    {
        ArgumentNullException.ThrowIfNull(json);
        _type = json.GetTypeInfo(typeof(T)) as JsonTypeInfo<T> ?? throw new ArgumentException(
            $"{json.GetType().Name} cannot serialize {typeof(T)}. Add a [JsonSerializable] attribute for that type.",
            nameof(json));
        RequireNoSkippedFields(json, typeof(T), []);
    }

    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        using var json = new Utf8JsonWriter(writer);
        JsonSerializer.Serialize(json, value, _type);
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, _type)!;

    /// <summary>System.Text.Json skips fields silently, which would lose them from commands and snapshots.</summary>
    private static void RequireNoSkippedFields(JsonSerializerContext json, Type? type, HashSet<Type> seen)
    {
        type = type is null ? null : Nullable.GetUnderlyingType(type) ?? type;
        if (type is null || !seen.Add(type) || json.GetTypeInfo(type) is not { } contract)
        {
            return;
        }

        if (contract.Kind == JsonTypeInfoKind.Object && FindSkipped(type, json.Options.IncludeFields) is { } name)
        {
            throw new ArgumentException(
                $"JSON would lose {type.Name}.{name}. Make it a public property, or mark it with "
                + "[JsonInclude] or [JsonIgnore]. For tuples, set IncludeFields in [JsonSourceGenerationOptions].",
                nameof(json));
        }

        foreach (Type? part in PartsOf(contract))
        {
            RequireNoSkippedFields(json, part, seen);
        }
    }

    /// <remarks>A private field counts as stored if a serialized property has its name. NativeAOT may drop the metadata
    /// of that property, so only public fields are checked there.</remarks>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "trimming only makes the check find less")]
    private static string? FindSkipped(Type type, bool includesFields)
    {
        const BindingFlags Own = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic
            | BindingFlags.DeclaredOnly;
        PropertyInfo[] properties = type.GetProperties(Own);
        foreach (FieldInfo field in type.GetFields(Own))
        {
            string name = field.Name.Split('>')[0].TrimStart('<');
            string stem = name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name;
            bool isStored = field.IsPublic ? includesFields : !RuntimeFeature.IsDynamicCodeSupported || properties.Any(
                property => property.Name.Trim('_').Equals(stem.Trim('_'), StringComparison.OrdinalIgnoreCase)
                    && (property.GetMethod is { IsPublic: true } || IsMarked(property)));
            if (!isStored && !IsMarked(field))
            {
                return name;
            }
        }

        return type.BaseType is { } parent ? FindSkipped(parent, includesFields) : null;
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
