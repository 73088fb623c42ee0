using System;
using System.Linq;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Hosting.Caching;

/// <summary>Finds the values that the default JSON would change. Each gives a <see cref="NotSupportedException"/>.
/// </summary>
/// <remarks>Setting a read-only member instead would undo what its constructor has done.</remarks>
internal static class JsonRoundTrip
{
    /// <summary>A subclass would come back as the declared class. That is right only for a proxy, as of an ORM.
    /// </summary>
    internal static void RefuseSubclasses(JsonTypeInfo type)
    {
        if (type.PolymorphismOptions?.DerivedTypes is { } listed)
        {
            // Without a name, it cannot be read.
            listed.Where(static it => it.TypeDiscriminator is null).ToList().ForEach(it => listed.Remove(it));
            type.PolymorphismOptions = listed.Count > 0 ? type.PolymorphismOptions : null;
        }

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

    /// <summary>Reads the JSON, and compares the copy with the value.</summary>
    internal static void Verify<T>(T value, byte[] json, JsonTypeInfo<T> type)
    {
        string? path;
        try
        {
            T copy = JsonSerializer.Deserialize(json, type)!;
            if (new CopyCheck(type.Options).FindChange(value, copy) is null)
            {
                return;
            }

            // Writing the value has run its getters, which may fill private fields.
            _ = JsonSerializer.SerializeToUtf8Bytes(copy, type);
            path = new CopyCheck(type.Options).FindChange(value, copy);
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or TargetInvocationException
            or InsufficientExecutionStackException)
        {
            throw new NotSupportedException($"A {typeof(T)} cannot be read back: {error.Message}", error);
        }

        if (path is not null)
        {
            throw new NotSupportedException(
                $"${path} of {typeof(T)} would be read back with another value. Give that member a public setter or a "
                + "constructor parameter, or mark it with [JsonInclude]. Apply a comparer in that setter or "
                + "constructor. Mark a member that is no data with [JsonIgnore].");
        }
    }
}
