using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Makes a <c>[JsonExtensionData]</c> property receive the unknown members of its owner.</summary>
internal static class ExtensionData
{
    /// <summary>Holds the members back until <see cref="ObjectBuilder"/> has run their owner's constructor.</summary>
    /// <param name="isPending">Whether an owner's constructor has yet to run.</param>
    /// <returns>The action that hands them to a constructed owner.</returns>
    internal static Action<object> Defer(JsonTypeInfo type, Func<object, bool> isPending)
    {
        JsonPropertyInfo? property = type.Properties.FirstOrDefault(static each => each.IsExtensionData);
        if (property is not { Get: { } get, Set: { } set })
        {
            return static _ => { };
        }

        ConditionalWeakTable<object, object?> held = [];
        object? HeldFor(object owner) => held.TryGetValue(owner, out object? read) ? read : null;
        property.Get = owner => isPending(owner) ? HeldFor(owner) : get(owner);
        property.Set = held.AddOrUpdate;
        return owner =>
        {
            if (!held.Remove(owner, out object? read))
            {
                return;
            }

            if (get(owner) is { } initial)
            {
                Merge(read!, initial);
            }
            else
            {
                set(owner, read);
            }
        };
    }

    /// <summary>The serializer allows only these three types.</summary>
    private static void Merge(object source, object target)
    {
        switch (source)
        {
            case JsonObject nodes:
                Merge(nodes, target, static node => node?.DeepClone());
                break;
            case IDictionary<string, JsonElement> elements:
                Merge(elements, target, static element => element);
                break;
            default:
                Merge((IDictionary<string, object?>)source, target, static value => value);
                break;
        }
    }

    private static void Merge<T>(IDictionary<string, T> source, object target, Func<T, T> copy)
    {
        foreach ((string name, T value) in source)
        {
            ((IDictionary<string, T>)target)[name] = copy(value);
        }
    }
}
