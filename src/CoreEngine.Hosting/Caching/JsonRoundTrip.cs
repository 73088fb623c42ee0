using System;
using System.Collections;
using System.Collections.Generic;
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
    private static JsonSerializerOptions? _comparable;

    /// <summary>Those of the value that this thread describes, apart from the defaults.</summary>
    [ThreadStatic]
    private static List<object>? _comparers;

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
        T copy;
        try
        {
            copy = JsonSerializer.Deserialize(json, type)!;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new NotSupportedException($"A {typeof(T)} cannot be read back: {error.Message}", error);
        }

        var (before, after) = (Describe(value), Describe(copy));
        if (!before.Json.SequenceEqual(after.Json)
            && FindChange(JsonElement.Parse(before.Json), JsonElement.Parse(after.Json)) is { } path)
        {
            throw new NotSupportedException(
                $"${path} of {typeof(T)} would be read back with another value. Give that member a public setter or a "
                + "constructor parameter, or mark it with [JsonInclude]. If it is no data, mark it with [JsonIgnore].");
        }

        if (before.Comparers.Find(it => !Remove(after.Comparers, it)) is { } lost)
        {
            throw new NotSupportedException(
                $"A collection in {typeof(T)} would be read back without its comparer, a {lost.GetType()}. Let the "
                + "constructor or the setter that receives the collection copy it into one with that comparer.");
        }
    }

    /// <summary>A constructor may create a comparer for each object.</summary>
    private static bool Remove(List<object> comparers, object wanted) => comparers.Remove(
        wanted is StringComparer ? wanted : comparers.FindLast(it => it.GetType() == wanted.GetType())!);

    /// <summary>The JSON has hashes of the private fields, and no computed values, which may depend on the clock.
    /// </summary>
    private static (byte[] Json, List<object> Comparers) Describe<T>(T value)
    {
        List<object> comparers = _comparers = [];
        return (JsonSerializer.SerializeToUtf8Bytes(value, (_comparable ??= CreateComparable()).GetTypeInfo<T>()),
            comparers);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "the default JSON needs reflection anyway")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "the default JSON needs reflection anyway")]
    private static JsonSerializerOptions CreateComparable()
    {
        var options = new JsonSerializerOptions
        {
            IncludeFields = true,
            TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver!.WithAddedModifier(ShowHiddenData),
        };
        options.MakeReadOnly();
        return options;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "the default JSON needs reflection anyway")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "the default JSON needs reflection anyway")]
    private static void ShowHiddenData(JsonTypeInfo type)
    {
        if (type.Kind is JsonTypeInfoKind.Dictionary or JsonTypeInfoKind.Enumerable)
        {
            type.OnSerializing += static collection =>
            {
                if (HiddenData.ComparerOf(collection) is { } comparer)
                {
                    _comparers!.Add(comparer);
                }
            };
        }

        // The getter still runs, because it may fill a private field.
        foreach (JsonPropertyInfo member in type.Properties.Where(IsComputed))
        {
            member.ShouldSerialize = static (_, _) => false;
        }

        foreach (FieldInfo field in type.Kind is JsonTypeInfoKind.Object ? HiddenData.PrivateFieldsOf(type.Type) : [])
        {
            string name = $"{field.DeclaringType!.Name}.{field.Name}";
            JsonPropertyInfo hash = type.CreateJsonPropertyInfo(typeof(int), name);
            (hash.Get, hash.Order) = (owner => HiddenData.Hash(field, owner), int.MaxValue);
            type.Properties.Add(hash);
        }
    }

    /// <summary>A computed collection is usually the view of a private field.</summary>
    private static bool IsComputed(JsonPropertyInfo member) =>
        member is { Get: not null, AttributeProvider: PropertyInfo { SetMethod: null, GetMethod: { } getter } }
        && !getter.IsDefined(typeof(CompilerGeneratedAttribute))
        && (member.PropertyType == typeof(string) || !member.PropertyType.IsAssignableTo(typeof(IEnumerable)));

    /// <returns>The path of the first difference, or null.</returns>
    private static string? FindChange(JsonElement stored, JsonElement copy) => (stored.ValueKind, copy.ValueKind) switch
    {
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
