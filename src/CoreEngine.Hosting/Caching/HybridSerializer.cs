using System;
using System.Buffers;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Caching;

/// <summary>Finds a type's serializer where the framework does, and is the default for text, bytes and JSON.</summary>
/// <param name="json">Null for text and bytes.</param>
/// <param name="mark">The <see cref="JsonTypeMark"/>. Null unless the JSON has the default options.</param>
internal sealed class HybridSerializer<T>(JsonTypeInfo<T>? json, byte[]? mark = null) : IHybridCacheSerializer<T>
{
    /// <summary>Whether callers may share one instance.</summary>
    internal static readonly bool IsImmutable = typeof(T) == typeof(string)
        || !RuntimeHelpers.IsReferenceOrContainsReferences<T>()
        || (typeof(T).IsSealed && typeof(T).GetCustomAttribute<ImmutableObjectAttribute>() is { Immutable: true });

    internal static IHybridCacheSerializer<T> Find(IServiceProvider services)
    {
        if (services.GetService<IHybridCacheSerializer<T>>() is { } registered)
        {
            return registered;
        }

        if (typeof(T) == typeof(string) || typeof(T) == typeof(byte[]))
        {
            return new HybridSerializer<T>(json: null);
        }

        foreach (IHybridCacheSerializerFactory it in services.GetServices<IHybridCacheSerializerFactory>().Reverse())
        {
            if (it.TryCreateSerializer(out IHybridCacheSerializer<T>? created))
            {
                return created;
            }
        }

        JsonSerializerOptions? own = services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<T>))
            ?? services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<>));
        JsonTypeInfo<T> type = JsonOf(own);
        return new HybridSerializer<T>(type, own is null ? JsonTypeMark.Of(type) : null);
    }

    public T Deserialize(ReadOnlySequence<byte> source)
    {
        ReadOnlySpan<byte> bytes = source.IsSingleSegment ? source.FirstSpan : source.ToArray();
        if (JsonTypeMark.IsIn(bytes))
        {
            bytes = mark is not null && bytes.StartsWith(mark)
                ? bytes[mark.Length..]
                : throw new JsonException("The entry was written as another type.");
        }

        return json is not null ? JsonSerializer.Deserialize(bytes, json)!
            : (T)(typeof(T) == typeof(string) ? (object)Encoding.UTF8.GetString(bytes) : bytes.ToArray());
    }

    public void Serialize(T value, IBufferWriter<byte> target)
    {
        if (json is null)
        {
            target.Write(value is string text ? Encoding.UTF8.GetBytes(text) : value as byte[]);
            return;
        }

        target.Write(mark);
        using var writer = new Utf8JsonWriter(target);
        JsonSerializer.Serialize(writer, value, json);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "it throws if reflection is turned off")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "it throws if reflection is turned off")]
    private static JsonTypeInfo<T> JsonOf(JsonSerializerOptions? options)
    {
        // An entry of 0.6.0 has no mark. One with other members must be a miss, not a value with nulls and zeros.
        options ??= new()
        {
            IncludeFields = true,
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver!
                .WithAddedModifier(RestoreReadOnlyMembers).WithAddedModifier(RequireWrittenMembers)
                .WithAddedModifier(RefuseSubclasses),
        };
        options.MakeReadOnly(populateMissingResolver: true);
        return options.GetTypeInfo<T>();
    }

    /// <summary>System.Text.Json writes a member without a public setter, and then reads nothing into it.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the default options need reflection anyway")]
    private static void RestoreReadOnlyMembers(JsonTypeInfo type)
    {
        foreach (JsonPropertyInfo member in type.Properties.Where(static it => it is { Get: not null, Set: null }))
        {
            member.Set = member.AttributeProvider switch
            {
                _ when member.AssociatedParameter is not null || member.IsExtensionData => null,
                FieldInfo field => field.SetValue,
                PropertyInfo { SetMethod: not null } property => property.SetValue,
                PropertyInfo property when property.DeclaringType!.GetField(
                    $"<{property.Name}>k__BackingField", BindingFlags.Instance | BindingFlags.NonPublic) is { } field =>
                    field.SetValue,
                _ => null,
            };
        }
    }

    /// <summary>A subclass would come back as the declared class. That is right only for a proxy, as of an ORM.
    /// </summary>
    private static void RefuseSubclasses(JsonTypeInfo type)
    {
        if (type is not { Kind: JsonTypeInfoKind.Object, Type.IsSealed: false, PolymorphismOptions: null })
        {
            return;
        }

        type.OnSerializing += value =>
        {
            if (value.GetType() is var actual && actual != type.Type
                && !(actual.Assembly.IsDynamic && actual.BaseType == type.Type))
            {
                throw new NotSupportedException(
                    $"A {actual} would be read back as {type.Type}. List it on that type with [JsonDerivedType], and "
                    + "give it a name there.");
            }
        };
    }

    private static void RequireWrittenMembers(JsonTypeInfo type)
    {
        foreach (JsonPropertyInfo member in type.Properties)
        {
            member.IsRequired = member is { Get: not null, ShouldSerialize: null, IsExtensionData: false }
                && (member.Set is not null || member.IsRequired);
        }
    }
}
