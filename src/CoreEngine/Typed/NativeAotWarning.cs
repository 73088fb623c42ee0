using System;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed;

/// <summary>Says once for each JSON context that its types do not get every check.</summary>
internal static class NativeAotWarning
{
    private static readonly ConcurrentDictionary<Type, bool> Warned = new();

    internal static void Log<T>(ISerializer<T> serializer, Action<string> warn)
    {
        if (RuntimeFeature.IsDynamicCodeSupported
            || serializer is not IJsonFormat<T> { Type: { Kind: not JsonTypeInfoKind.None } json })
        {
            return;
        }

        Type context = json.Options.TypeInfoResolver!.GetType();
        bool isBuiltIn = context.Assembly.GetName().Name == "CoreEngine.Hosting";
        if (!isBuiltIn && Warned.TryAdd(context, true))
        {
            warn($"cannot check all fields of the types in {context.Name}, because NativeAOT hides them. JSON loses "
                + "data in non-public fields and in the properties of a collection subclass. To find such data, test "
                + "commands and snapshots in a project without PublishAot.");
        }
    }
}
