using System;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;

namespace CoreEngine.Typed.Json;

/// <summary>Where an array or a memory keeps its items: in an array, a string or a memory manager.</summary>
internal readonly record struct Slice(object? Storage, int Offset, int Length)
{
    internal static bool IsMemory([NotNullWhen(true)] Type? type) =>
        type is { Name: "Memory`1" or "ReadOnlyMemory`1", Namespace: "System" };

    /// <summary>Reads fields, because NativeAOT cannot call a generic method for a type that it learns late.</summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.NonPublicFields, typeof(Memory<>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.NonPublicFields, typeof(ReadOnlyMemory<>))]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the dependencies keep the fields")]
    internal static Slice Of(object? value)
    {
        object? Field(string name) =>
            value!.GetType().GetField(name, BindingFlags.Instance | BindingFlags.NonPublic)!.GetValue(value);

        // The index's highest bit marks a pinned array.
        return value is Array array ? new(array, 0, array.Length)
            : !IsMemory(value?.GetType()) ? default
            : new(Field("_object"), (int)Field("_index")! & int.MaxValue, (int)Field("_length")!);
    }

    /// <summary>Also enumerates a memory, which is no <see cref="IEnumerable"/>.</summary>
    internal static IEnumerable? ItemsOf(object? value) => value as IEnumerable
        ?? (Of(value) is (Array array, var offset, var length)
            ? Enumerable.Range(offset, length).Select(index => array.GetValue(index))
            : null);
}
