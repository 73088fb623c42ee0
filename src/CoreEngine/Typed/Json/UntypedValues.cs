using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Finds how JSON writes a value that is declared as object.</summary>
internal static class UntypedValues
{
    internal static bool HaveCustomConverter(JsonSerializerOptions options) =>
        options.GetTypeInfo(typeof(object)).Converter.GetType().Assembly != typeof(JsonConverter).Assembly;

    /// <summary>Returns the type itself, or else the nearest base type or interface that the context knows.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "the context keeps the interfaces it knows")]
    internal static JsonTypeInfo? NearestType(Type actual, JsonSerializerOptions options)
    {
        if (options.TryGetTypeInfo(actual, out JsonTypeInfo? nearest))
        {
            return nearest;
        }

        List<Type> ancestors = [.. actual.GetInterfaces()];
        for (Type? parent = actual.BaseType; parent?.BaseType is not null; parent = parent.BaseType)
        {
            ancestors.Add(parent);
        }

        foreach (Type ancestor in ancestors)
        {
            bool isNearer = nearest is null || ancestor.IsAssignableTo(nearest.Type);
            if (isNearer && options.TryGetTypeInfo(ancestor, out JsonTypeInfo? known))
            {
                nearest = known;
            }
        }

        return nearest;
    }
}
