using System;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using CoreEngine.Typed.Json;

namespace CoreEngine.Typed;

/// <summary>Says once for each JSON context that its types do not get every check.</summary>
internal static class NativeAotWarning
{
    /// <summary>The contexts, and the types of commands, replies and states.</summary>
    private static readonly ConcurrentDictionary<Type, bool> Seen = new();

    internal static void Log<T>(ISerializer<T> serializer, Action<string> warn)
    {
        if (RuntimeFeature.IsDynamicCodeSupported
            || serializer is not IJsonFormat<T> { Type: { Kind: not JsonTypeInfoKind.None } json }
            || json.OriginatingResolver is not JsonSerializerContext context)
        {
            return;
        }

        bool isBuiltIn = context.GetType().Assembly.GetName().Name == "CoreEngine.Hosting";
        if (!isBuiltIn && Seen.TryAdd(context.GetType(), true))
        {
            warn($"cannot check all fields of the types in {context.GetType().Name}, because NativeAOT hides them. "
                + "JSON loses data in non-public fields and in the properties of a collection subclass. To find such "
                + "data, test commands and snapshots in a project without PublishAot.");
        }

        // "dotnet run" has the fields, although PublishAot turns dynamic code off there too.
        if (Seen.TryAdd(json.Type, true) && SkippedFields.FindLoss(context, json.Type, checksPrivate: true) is { } loss)
        {
            warn($"may lose data: {loss}");
        }
    }
}
