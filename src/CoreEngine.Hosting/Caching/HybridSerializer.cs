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
internal sealed class HybridSerializer<T>(JsonTypeInfo<T>? json) : IHybridCacheSerializer<T>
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

        return new HybridSerializer<T>(JsonOf(
            services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<T>))
            ?? services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<>))));
    }

    public T Deserialize(ReadOnlySequence<byte> source)
    {
        if (json is null)
        {
            return (T)(typeof(T) == typeof(string) ? (object)Encoding.UTF8.GetString(source) : source.ToArray());
        }

        return JsonSerializer.Deserialize(source.IsSingleSegment ? source.FirstSpan : source.ToArray(), json)!;
    }

    public void Serialize(T value, IBufferWriter<byte> target)
    {
        if (json is null)
        {
            target.Write(value is string text ? Encoding.UTF8.GetBytes(text) : value as byte[]);
            return;
        }

        using var writer = new Utf8JsonWriter(target);
        JsonSerializer.Serialize(writer, value, json);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "it throws if reflection is turned off")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "it throws if reflection is turned off")]
    private static JsonTypeInfo<T> JsonOf(JsonSerializerOptions? options)
    {
        // An entry does not record its type. One with other members must be a miss, not a value with nulls and zeros.
        options ??= new()
        {
            IncludeFields = true,
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver!.WithAddedModifier(RequireWrittenMembers),
        };
        options.MakeReadOnly(populateMissingResolver: true);
        return options.GetTypeInfo<T>();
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
