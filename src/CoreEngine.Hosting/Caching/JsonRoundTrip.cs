using System;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Hosting.Caching;

/// <summary>Finds the values that the default JSON would change. Each gives a <see cref="NotSupportedException"/>.
/// </summary>
/// <remarks>Setting a read-only member instead would undo what its constructor has done.</remarks>
internal static class JsonRoundTrip
{
    /// <summary>Stands for a computed value, which may depend on the clock.</summary>
    private const string Computed = "<computed>";

    private static JsonSerializerOptions? _comparable;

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

    /// <summary>Reads the JSON, and compares the copy with it.</summary>
    internal static void Verify<T>(byte[] json, JsonTypeInfo<T> type)
    {
        T copy;
        try
        {
            copy = JsonSerializer.Deserialize(json, type)!;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new NotSupportedException($"A {typeof(T)} cannot be read back: {error.Message}", error);
        }

        byte[] again =
            JsonSerializer.SerializeToUtf8Bytes(copy, (_comparable ??= CreateComparable()).GetTypeInfo<T>());
        if (!json.SequenceEqual(again) && FindChange(JsonElement.Parse(json), JsonElement.Parse(again)) is { } path)
        {
            throw new NotSupportedException(
                $"${path} of {typeof(T)} would be read back with another value. Give that member a public setter or a "
                + "constructor parameter, or mark its setter with [JsonInclude].");
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "the default JSON needs reflection anyway")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "the default JSON needs reflection anyway")]
    private static JsonSerializerOptions CreateComparable()
    {
        var options = new JsonSerializerOptions
        {
            IncludeFields = true,
            TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver!.WithAddedModifier(type =>
            {
                foreach (JsonPropertyInfo member in type.Properties.Where(IsComputed).ToList())
                {
                    JsonPropertyInfo mark = type.CreateJsonPropertyInfo(typeof(string), member.Name);
                    mark.Get = static _ => Computed;
                    type.Properties[type.Properties.IndexOf(member)] = mark;
                }
            }),
        };
        options.MakeReadOnly();
        return options;
    }

    /// <summary>A computed collection is usually the view of a private field.</summary>
    private static bool IsComputed(JsonPropertyInfo member) =>
        member is { Get: not null, AttributeProvider: PropertyInfo { SetMethod: null, GetMethod: { } getter } }
        && !getter.IsDefined(typeof(CompilerGeneratedAttribute))
        && (member.PropertyType == typeof(string) || !member.PropertyType.IsAssignableTo(typeof(IEnumerable)));

    /// <returns>The path of the first difference, or null.</returns>
    private static string? FindChange(JsonElement stored, JsonElement copy) => (stored.ValueKind, copy.ValueKind) switch
    {
        (_, JsonValueKind.String) when copy.ValueEquals(Computed) => null,
        (JsonValueKind.Undefined, _) or (_, JsonValueKind.Undefined) => "",
        (JsonValueKind.Object, JsonValueKind.Object) => FindChangedMember(stored, copy),
        (JsonValueKind.Array, JsonValueKind.Array) when stored.GetArrayLength() == copy.GetArrayLength() =>
            stored.EnumerateArray().Zip(copy.EnumerateArray(), FindChange).FirstOrDefault(static it => it != null),
        _ => JsonElement.DeepEquals(stored, copy) ? null : "",
    };

    private static string? FindChangedMember(JsonElement stored, JsonElement copy)
    {
        var (before, after) = (MembersOf(stored), MembersOf(copy));
        return (from name in before.Concat(after).Select(static it => it.Key).Distinct()
                let path = FindChange(before[name].LastOrDefault(), after[name].LastOrDefault())
                where path is not null
                select $".{name}{path}").FirstOrDefault();

        static ILookup<string, JsonElement> MembersOf(JsonElement value) =>
            value.EnumerateObject().ToLookup(static it => it.Name, static it => it.Value);
    }
}
