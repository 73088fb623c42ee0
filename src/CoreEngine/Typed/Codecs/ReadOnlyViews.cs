using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Runtime.CompilerServices;

namespace CoreEngine.Typed.Codecs;

/// <summary>Reads the protected property with the set that a view wraps.</summary>
internal static class SetView<T>
{
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Set")]
    internal static extern ISet<T> Inner(ReadOnlySet<T> view);
}

/// <summary>The same for a dictionary.</summary>
internal static class MapView<TKey, TValue>
    where TKey : notnull
{
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Dictionary")]
    internal static extern IDictionary<TKey, TValue> Inner(ReadOnlyDictionary<TKey, TValue> view);
}
