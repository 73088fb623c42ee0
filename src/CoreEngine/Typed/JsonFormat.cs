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
using CoreEngine.Apply;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed;

/// <summary>A serializer that writes JSON, possibly inside another format.</summary>
internal interface IJsonFormat<T> : ICommandFormat<T>
{
    /// <summary>The contract of the part that is JSON.</summary>
    JsonTypeInfo Type { get; }

    ISerializer<T> ForReplies(Func<ApplyRules> rules);

    /// <summary>Returns this format with other functions for the part that is JSON.</summary>
    ISerializer<T> With(Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read);
}

/// <summary>The default serializer: source-generated System.Text.Json.</summary>
internal sealed class JsonFormat<T> : IJsonFormat<T>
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

    public byte[] Shape => field ??= JsonContract.For(_type, JsonUse.Command).Shape.ToBytes();

    public JsonTypeInfo Type => _type;

    public void Serialize(T value, IBufferWriter<byte> writer) => JsonOutput.Write(writer, value, _type);

    public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, _type)!;

    public ISerializer<T> Strict(CommandReaders readers) =>
        new StrictCommands<T>(JsonContract.For(_type, JsonUse.Command), readers);

    public ISerializer<T> ForReplies(Func<ApplyRules> rules) =>
        new WholeReplies<T>(JsonContract.For(_type, JsonUse.Reply), rules);

    public ISerializer<T> With(Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read) =>
        new Functions(write, read);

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
                $"JSON would lose {type.Name}.{name}. Make it a public property, or an internal one with "
                + "[JsonInclude], or mark it with [JsonIgnore]. For a type that you cannot change, add a "
                + "JsonConverter. For tuples, set IncludeFields in [JsonSourceGenerationOptions].",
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
            bool isStored = field.IsPublic ? includesFields : !RuntimeFeature.IsDynamicCodeSupported || properties.Any(
                property => JsonMember.Stores(field, property)
                    && (property.GetMethod is { IsPublic: true } || IsMarked(property)));
            if (!isStored && !IsMarked(field))
            {
                return JsonMember.NameOf(field);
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

    private sealed class Functions(Action<object?, IBufferWriter<byte>> write, Func<ReadOnlySpan<byte>, object?> read)
        : ISerializer<T>
    {
        public void Serialize(T value, IBufferWriter<byte> writer) => write(value, writer);

        public T Deserialize(ReadOnlySpan<byte> bytes) => (T)read(bytes)!;
    }
}
