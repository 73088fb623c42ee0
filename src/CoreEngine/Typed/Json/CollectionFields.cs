using System;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Text.Json.Serialization;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the fields of the application's collection types, of which JSON writes only the items.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "trimming only makes the check find less")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "trimming only makes the check find less")]
internal static class CollectionFields
{
    private const BindingFlags All = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Cache = new();

    /// <summary>A field survives if an initializer or adding the items gives it the same value again.</summary>
    internal static string? FindLoss(object value, Shape shape, JsonContract contract)
    {
        if (Cache.GetOrAdd(value.GetType(), static type => [.. FieldsOf(type)]) is not [_, ..] fields)
        {
            return null;
        }

        object? copy = value.GetType() == shape.Type ? contract.Copy(value, shape.Type) : null;
        return fields.FirstOrDefault(field => !AreSame(
            field.GetValue(value), copy is null ? JsonMember.DefaultOf(field.FieldType) : field.GetValue(copy), 8))
            is { } lost
            ? $".{JsonMember.NameOf(lost)} would be lost, because JSON writes only the items of a "
                + $"{value.GetType().Name}. Use a class that has the collection as a property, or add [JsonIgnore]."
            : null;
    }

    /// <summary>A collection that extends none keeps its items in private fields, so only settable ones count there.
    /// </summary>
    private static IEnumerable<FieldInfo> FieldsOf(Type? type) =>
        type is null || type.Name[0] == '<' || type.Namespace?.Split('.')[0] == nameof(System)
            ? []
            : type.GetFields(All | BindingFlags.DeclaredOnly).Where(IsData).Concat(FieldsOf(type.BaseType));

    private static bool IsData(FieldInfo field)
    {
        Type type = field.DeclaringType!;
        PropertyInfo? property = type.GetProperties(All).FirstOrDefault(each => JsonMember.Stores(field, each));
        return !field.IsDefined(typeof(JsonIgnoreAttribute)) && property?.IsDefined(typeof(JsonIgnoreAttribute)) != true
            && (field.IsPublic || property?.SetMethod is { IsPublic: true }
                || typeof(IEnumerable).IsAssignableFrom(type.BaseType));
    }

    private static bool AreSame(object? left, object? right, int depth)
    {
        if (left is null || left.GetType() != right?.GetType() || left.GetType().IsPrimitive || left is string)
        {
            return Equals(left, right);
        }

        static object?[] Parts(object value) => value is IEnumerable items
            ? [.. items]
            : [.. value.GetType().GetFields(All).Select(field => field.GetValue(value))];
        return depth == 0 || left.Equals(right) || (Parts(left) is var one && Parts(right) is var other
            && one.Length == other.Length && one.Zip(other).All(pair => AreSame(pair.First, pair.Second, depth - 1)));
    }
}
