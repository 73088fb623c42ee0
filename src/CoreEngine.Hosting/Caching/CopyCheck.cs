using System;
using System.Collections;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Hosting.Caching;

/// <summary>Compares a value with its copy, field by field. One instance checks one pair.</summary>
/// <param name="options">Those of the JSON, which puts a hash table's items in an order.</param>
internal sealed class CopyCheck(JsonSerializerOptions options)
{
    private static readonly EqualityComparer<(object, object)> SamePair = EqualityComparer<(object, object)>.Create(
        static (one, other) => one.Item1 == other.Item1 && one.Item2 == other.Item2,
        static it => RuntimeHelpers.GetHashCode(it.Item2));

    /// <summary>The pairs that are equal or are being compared. Private fields may form cycles.</summary>
    private readonly HashSet<(object, object)> _seen = new(SamePair);

    /// <returns>The path of the first difference, or null.</returns>
    internal string? FindChange(object? value, object? copy)
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        if (value is null || copy is null || value == copy)
        {
            return Unless(value == copy);
        }

        return IsSameScalar(value, copy) is { } isSame ? Unless(isSame)
            : value is IEnumerable items ? InCollection(items, copy)
            : InObject(value, copy);
    }

    private static string? Unless(bool isSame) => isSame ? null : "";

    /// <returns>Null if the value has to be compared by its parts.</returns>
    private static bool? IsSameScalar(object value, object copy) => (value, copy) switch
    {
        (string or Enum, string or Enum) => value.Equals(copy),
        (JsonElement one, JsonElement other) => value.Equals(copy) || JsonElement.DeepEquals(one, other),

        // Its member is declared as object, where a cast fails instead of giving a wrong value.
        (_, JsonElement) => true,
        (JsonNode one, JsonNode other) => JsonNode.DeepEquals(one, other),
        (DateTimeOffset one, DateTimeOffset other) => one.EqualsExact(other),
        (byte[] one, byte[] other) => one.AsSpan().SequenceEqual(other),
        _ => null,
    };

    private string? InObject(object value, object copy)
    {
        // The value may be a proxy, as of an ORM.
        TypeParts type = TypeParts.Of(copy.GetType());
        return !copy.GetType().IsInstanceOfType(value) ? ""
            : type.ToArray is { } toArray ? FindChange(toArray.Invoke(value, null), toArray.Invoke(copy, null))
            : !type.IsOpaque ? InFields(value, copy, type)
            : Unless(value is ValueType ? value.Equals(copy) : value.ToString() == copy.ToString());
    }

    private string? InFields(object value, object copy, TypeParts type)
    {
        if (type.Fields is [] || (value is not ValueType && !_seen.Add((value, copy))))
        {
            return null;
        }

        foreach (TypeParts.Part part in type.Fields)
        {
            if (FindChange(part.In(value), part.In(copy)) is { } path)
            {
                _ = _seen.Remove((value, copy));
                return $".{part.Name}{path}";
            }
        }

        return null;
    }

    private string? InCollection(IEnumerable value, object copy)
    {
        // A default ImmutableArray cannot be enumerated, and a query would run again.
        if ((value is ValueType && value.Equals(copy)) || !TypeParts.Of(value.GetType()).IsStored)
        {
            return value.GetType() == copy.GetType() ? InFields(value, copy, TypeParts.Of(copy.GetType())) : null;
        }

        TypeParts type = TypeParts.Of(copy.GetType());
        return copy is not IEnumerable items ? ""
            : type.HasComparer && !HaveOneComparer(value, copy) ? ".Comparer"
            : InItems(value, items, type) is { } path ? $"[]{path}"
            : copy.GetType().IsInstanceOfType(value) ? InFields(value, copy, type)
            : null;
    }

    /// <summary>A constructor may create a comparer for each object.</summary>
    private static bool HaveOneComparer(object value, object copy) =>
        (TypeParts.ComparerOf(value), TypeParts.ComparerOf(copy)) is var (own, other)
        && (own is null or StringComparer ? own?.Equals(other) ?? true : own.GetType() == other?.GetType());

    private string? InItems(IEnumerable value, IEnumerable copy, TypeParts type)
    {
        List<object?> before = [.. value.Cast<object?>()], after = [.. copy.Cast<object?>()];
        if (before.Count != after.Count)
        {
            return "";
        }

        // A hash table's copy may have another order.
        string? path = InPairs(before, after);
        return path is not null && type.HasComparer ? InPairs(Sorted(before), Sorted(after)) : path;
    }

    private string? InPairs(IEnumerable<object?> value, IEnumerable<object?> copy) =>
        value.Zip(copy, FindChange).FirstOrDefault(static it => it is not null);

    private IEnumerable<object?> Sorted(List<object?> items) =>
        items.OrderBy(it => JsonSerializer.Serialize(it, options.GetTypeInfo<object?>()), StringComparer.Ordinal);
}
