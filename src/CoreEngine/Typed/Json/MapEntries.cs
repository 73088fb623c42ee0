using System;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;

namespace CoreEngine.Typed.Json;

/// <summary>Lists a dictionary whose types are not known, even if it has only the generic interfaces.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the dependencies keep the members")]
[UnconditionalSuppressMessage("Trimming", "IL2065", Justification = "the dependencies keep the members")]
internal static class MapEntries
{
    internal static IEnumerable KeysOf(object map) => (map as IDictionary)?.Keys ?? Select(map, "Key");

    internal static IEnumerable ValuesOf(object map) => (map as IDictionary)?.Values ?? Select(map, "Value");

    /// <summary>Uses the enumerator that JSON uses, since an application need not implement the other members.
    /// </summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicMethods, typeof(IEnumerable<>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicProperties, typeof(KeyValuePair<,>))]
    private static IEnumerable Select(object map, string name)
    {
        Type pairs = map.GetType().GetInterfaces().First(
            static type => type is { Name: "IEnumerable`1", GenericTypeArguments: [{ Name: "KeyValuePair`2" }] });
        PropertyInfo part = pairs.GenericTypeArguments[0].GetProperty(name)!;
        var entries = (IEnumerator)pairs.GetMethod(nameof(IEnumerable.GetEnumerator))!.Invoke(map, null)!;
        using var owner = (IDisposable)entries;
        while (entries.MoveNext())
        {
            yield return part.GetValue(entries.Current);
        }
    }
}
