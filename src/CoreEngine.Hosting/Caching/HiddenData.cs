using System;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace CoreEngine.Hosting.Caching;

/// <summary>Finds the parts of an object that its JSON does not show: private fields and comparers.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "the default JSON needs reflection anyway")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the default JSON needs reflection anyway")]
[UnconditionalSuppressMessage("AOT", "IL3050", Justification = "the default JSON needs reflection anyway")]
internal static class HiddenData
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>How far a hash follows references, which may form cycles.</summary>
    private const int DepthMax = 3;

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Fields = [];
    private static readonly ConcurrentDictionary<Type, (PropertyInfo? Part, object? Default)> Comparers = [];

    /// <summary>The fields that are neither public nor behind a public auto-property.</summary>
    internal static IEnumerable<FieldInfo> PrivateFieldsOf(Type type) => IsOfFramework(type)
        ? []
        : FieldsOf(type).Where(static it => !it.IsPublic && PropertyOf(it) is not { GetMethod.IsPublic: true });

    /// <summary>Equal for a faithful copy. It does not depend on the order of items.</summary>
    internal static int Hash(FieldInfo field, object owner, int depth = DepthMax) => field.GetValue(owner) switch
    {
        null => 0,

        // JSON gives such a member another type, and a sequence may have no end.
        _ when field.FieldType == typeof(object) || field.FieldType.Name is "IEnumerable" or "IEnumerable`1" => 1,
        var value => Hash(value, depth),
    };

    /// <returns>Null if the collection has no comparer, or the default.</returns>
    internal static object? ComparerOf(object collection)
    {
        (PropertyInfo? part, object? standard) = Comparers.GetOrAdd(collection.GetType(), FindComparer);
        object? found = part?.GetValue(collection);
        return found is IEnumerable viewed ? ComparerOf(viewed)
            : found == standard || (found == StringComparer.Ordinal && standard is IEqualityComparer) ? null
            : found;
    }

    private static int Hash(object? value, int depth) => value switch
    {
        null => 0,
        IConvertible or (IFormattable and ValueType) => value.GetHashCode(),
        _ when depth == 0 => 1,
        IEnumerable items => items.Cast<object?>()
            .Aggregate(1, (sum, it) => unchecked(sum + HashCode.Combine(Hash(it, depth - 1)))),
        _ when value is ITuple || value.GetType().Name is "KeyValuePair`2" => HashFields(value, depth),
        _ => IsOfFramework(value.GetType()) ? 1 : HashFields(value, depth - 1),
    };

    private static int HashFields(object value, int depth) =>
        FieldsOf(value.GetType()).Aggregate(1, (all, it) => HashCode.Combine(all, Hash(it, value, depth)));

    /// <summary>A read-only view gives the collection behind it instead.</summary>
    private static (PropertyInfo?, object?) FindComparer(Type type)
    {
        PropertyInfo? part = Bases(type).SelectMany(static it => it.GetProperties(Declared)).FirstOrDefault(
            static it => IsOfFramework(it.DeclaringType!)
                && it.Name is "Comparer" or "KeyComparer" or "Dictionary" or "Set");
        Type? source = part?.PropertyType.Name switch
        {
            "IEqualityComparer`1" => typeof(EqualityComparer<>),
            "IComparer`1" => typeof(Comparer<>),
            _ => null,
        };
        return (part, source?.MakeGenericType(part!.PropertyType.GenericTypeArguments).GetProperty("Default")!
            .GetValue(null));
    }

    /// <summary>The fields that hold data. A delegate or a service is none, and a proxy has only its base's.</summary>
    private static FieldInfo[] FieldsOf(Type type) => Fields.GetOrAdd(type, static type =>
    [
        .. from field in Bases(type).Where(static it => !it.Assembly.IsDynamic).SelectMany(it => it.GetFields(Declared))
           where !IsIgnored(field) && !IsIgnored(PropertyOf(field)) && !field.FieldType.IsSubclassOf(typeof(Delegate))
               && (!field.FieldType.IsInterface || field.FieldType.IsAssignableTo(typeof(IEnumerable)))
           select field,
    ]);

    private static bool IsIgnored(MemberInfo? member) =>
        member?.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.Always };

    /// <summary>The property for which the compiler has made a field, or null.</summary>
    private static PropertyInfo? PropertyOf(FieldInfo field) =>
        Array.Find(field.DeclaringType!.GetProperties(Declared), it => field.Name == $"<{it.Name}>k__BackingField");

    private static bool IsOfFramework(Type type) =>
        $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    private static IEnumerable<Type> Bases(Type type) => type.BaseType is { } next ? [type, .. Bases(next)] : [];
}
