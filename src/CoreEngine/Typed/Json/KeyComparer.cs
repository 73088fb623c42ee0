using System;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;

namespace CoreEngine.Typed.Json;

/// <summary>The comparer of a dictionary or set, where JSON would create the collection with another.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "trimming only makes the check find less")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the caller checks the result")]
[UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "the caller checks the result")]
internal sealed record KeyComparer(Type Collection, Type Interface, object Comparer)
{
    private const DynamicallyAccessedMemberTypes Used =
        DynamicallyAccessedMemberTypes.PublicProperties | DynamicallyAccessedMemberTypes.PublicConstructors;

    private static readonly ConcurrentDictionary<Type, PropertyInfo?> Properties = new();

    [DynamicDependency(Used, typeof(Dictionary<,>))]
    [DynamicDependency(Used, typeof(HashSet<>))]
    [DynamicDependency(Used, typeof(SortedDictionary<,>))]
    [DynamicDependency(Used, typeof(SortedSet<>))]
    internal static KeyComparer? Of(object? collection, Type declared)
    {
        PropertyInfo? property = collection is not IEnumerable ? null : Properties.GetOrAdd(
            collection.GetType(), static type => type.GetProperty("Comparer") ?? type.GetProperty("KeyComparer"));
        if (property?.GetValue(collection) is not { } comparer)
        {
            return null;
        }

        bool isSorted = property.PropertyType.Name == typeof(IComparer<>).Name;
        bool isDefault = comparer.GetType() is { Namespace: "System.Collections.Generic", Name: var name }
            && name is not ("ReferenceEqualityComparer" or "DelegateEqualityComparer`1" or "ComparisonComparer`1");
        bool isKept = isSorted ? isDefault && !declared.IsInterface : isDefault || comparer == StringComparer.Ordinal;
        return isKept ? null : new(collection!.GetType(), property.PropertyType, comparer);
    }

    /// <summary>An initializer may create a new instance of the application's comparer for each object.</summary>
    internal static bool AreSame(KeyComparer? left, KeyComparer? right) => left == right
        || (left is { Comparer: not StringComparer } && left.Comparer.GetType() == right?.Comparer.GetType());

    /// <summary>Copies a collection to one with this comparer, unless that would merge keys.</summary>
    internal object? Apply(object? collection)
    {
        if (collection is not IEnumerable items)
        {
            return collection;
        }

        try
        {
            MethodInfo? with = Collection.GetMethod("WithComparers", [Interface])
                ?? Collection.GetMethod("WithComparer", [Interface]);
            var copy = (IEnumerable)(with?.Invoke(items, [Comparer])
                ?? Activator.CreateInstance(Collection, items, Comparer)!);
            return copy.Cast<object>().Count() == items.Cast<object>().Count() ? copy : items;
        }
        catch (Exception error) when (error is MissingMethodException or TargetException
            or TargetInvocationException { InnerException: ArgumentException })
        {
            // The data stays whole, and the inspection of what was read reports the missing comparer.
            return items;
        }
    }
}
