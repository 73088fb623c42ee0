using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Lets foreach take an enumerator. An iterator that returns an enumerable would read the thread's ID.
/// </summary>
internal static class Enumerators
{
    internal static IEnumerator<T> GetEnumerator<T>(this IEnumerator<T> items) => items;
}
