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

        byte[] bytes = JsonSerializer.SerializeToUtf8Bytes(value, json);
        if (mark is not null && json.Kind != JsonTypeInfoKind.None)
        {
            JsonRoundTrip.Verify(value, bytes, json);
        }

        target.Write(mark);
        target.Write(bytes);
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
                .WithAddedModifier(RequireWrittenMembers).WithAddedModifier(JsonRoundTrip.RefuseSubclasses),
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
