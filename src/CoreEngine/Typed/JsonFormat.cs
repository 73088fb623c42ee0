using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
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
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "trimming only makes the check find less")]
    private static void RequireNoSkippedFields(JsonSerializerContext json, Type? type, HashSet<Type> seen)
    {
        type = type is null ? null : Nullable.GetUnderlyingType(type) ?? type;
        if (type is null || !seen.Add(type) || json.GetTypeInfo(type) is not { } contract)
        {
            return;
        }

        BindingFlags visibility = contract.Properties.Count == 0 ? BindingFlags.NonPublic : default;
        visibility |= json.Options.IncludeFields ? default : BindingFlags.Public;
        if (contract.Kind == JsonTypeInfoKind.Object
            && Array.Find(type.GetFields(BindingFlags.Instance | visibility), IsUnmarked) is { } field)
        {
            throw new ArgumentException(
                $"JSON would lose the field {type.Name}.{field.Name}. Make it a public property, or mark it with "
                + "[JsonInclude] or [JsonIgnore]. For tuples, set IncludeFields in [JsonSourceGenerationOptions].",
                nameof(json));
        }

        foreach (Type? part in PartsOf(contract))
        {
            RequireNoSkippedFields(json, part, seen);
        }
    }

    private static bool IsUnmarked(FieldInfo field) =>
        !field.IsDefined(typeof(JsonIncludeAttribute)) && !field.IsDefined(typeof(JsonIgnoreAttribute));

    private static IEnumerable<Type?> PartsOf(JsonTypeInfo contract) =>
    [
        contract.ElementType,
        .. contract.Properties
            .Where(static property => property is { Get: not null, CustomConverter: null })
            .Select(static property => property.PropertyType),
        .. (contract.PolymorphismOptions?.DerivedTypes ?? []).Select(static derived => derived.DerivedType),
    ];
}
