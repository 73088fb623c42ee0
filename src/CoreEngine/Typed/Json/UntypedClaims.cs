using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the parts of a proof's claim that are declared as object. Only the serializer knows which contract
/// it picks for each, so they are written again with a check in every contract.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "trimming only makes the check find less")]
internal static class UntypedClaims
{
    private const BindingFlags Public = BindingFlags.Instance | BindingFlags.Public;

    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonTypeInfo> Checkers = [];

    /// <summary>Throws if JSON omits data of an untyped value, or of a typed value's extension data.</summary>
    internal static void RequireAllWritten(object value, Shape shape, JsonSerializerOptions options)
    {
        if (shape.Type == typeof(object))
        {
            Write(value);
        }
        else if (shape.IsOpen)
        {
            JsonPropertyInfo extra = options.GetTypeInfo(shape.Type!).Properties.First(each => each.IsExtensionData);
            foreach (object item in (extra.Get?.Invoke(value) as IDictionary<string, object>)?.Values ?? [])
            {
                Write(item);
            }
        }

        void Write(object part) => JsonSerializer.Serialize(Stream.Null, part, Checkers.GetValue(options, Checker));
    }

    private static JsonTypeInfo Checker(JsonSerializerOptions original)
    {
        var options = new JsonSerializerOptions(original)
        {
            TypeInfoResolver = original.TypeInfoResolver!.WithAddedModifier(AddCheck),
            Converters = { new WholeText() },
        };
        if (options.ReferenceHandler == ReferenceHandler.IgnoreCycles)
        {
            // A cycle then throws at the depth limit.
            options.ReferenceHandler = null;
        }

        options.MakeReadOnly();
        return options.GetTypeInfo(typeof(object));

        void AddCheck(JsonTypeInfo type)
        {
            if (type.Kind != JsonTypeInfoKind.None && Nullable.GetUnderlyingType(type.Type) is null)
            {
                type.OnSerializing += value => Check(value, original.GetTypeInfo(type.Type));
            }
        }
    }

    private static void Check(object value, JsonTypeInfo type)
    {
        var contract = JsonContract.For(type, JsonUse.Reply);
        string? loss = type.Kind == JsonTypeInfoKind.Object
            ? FindSkipped(value, type)
            : CollectionFields.FindLoss(value, contract.Root, contract);
        if (contract.Root.HasOmittedArguments)
        {
            loss ??= OmittedArguments.FindLoss(value, contract.Root, contract);
        }

        if (loss is not null)
        {
            throw new UnserializableException(value.GetType().Name + loss);
        }
    }

    private static string? FindSkipped(object value, JsonTypeInfo type)
    {
        IEnumerable<MemberInfo> data = value.GetType().GetFields(Public);
        if (type.Type.IsInterface)
        {
            data = data.Concat(value.GetType().GetProperties(Public).Where(HoldsData));
        }
        else if (value.GetType() != type.Type)
        {
            return $" would be written as {type.Type.Name}.";
        }

        return data.FirstOrDefault(IsSkipped) is { } skipped ? $".{skipped.Name} would not be written." : null;

        bool IsSkipped(MemberInfo member) =>
            member.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition != JsonIgnoreCondition.Always
            && !type.Properties.Any(each => (each.AttributeProvider as MemberInfo)?.Name == member.Name);
    }

    private static bool HoldsData(PropertyInfo property) => property.CanWrite || property.DeclaringType!
        .GetFields(Public | BindingFlags.NonPublic).Any(field => JsonMember.Stores(field, property));

    /// <summary>Throws for an unpaired surrogate, which the writer would replace.</summary>
    private sealed class WholeText : JsonConverter<string>
    {
        private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

        public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetString();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WriteStringValue(Strict.GetBytes(value));

        public override void WriteAsPropertyName(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WritePropertyName(Strict.GetBytes(value));
    }
}
