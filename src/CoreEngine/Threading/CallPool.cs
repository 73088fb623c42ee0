using System;
using System.Collections.Concurrent;
using System.Threading;

namespace CoreEngine.Threading;

/// <summary>The bounded pool of the objects that carry one kind of call. Thread-safe.</summary>
/// <remarks>A resumed caller usually makes its next call at once, so each thread keeps the last object for itself.
/// </remarks>
internal static class CallPool<T>
    where T : class
{
    private const int SharedMax = 4096;

    private static readonly ConcurrentQueue<T> Shared = new();

    [ThreadStatic]
    private static T? _kept;

    private static int _count;

    /// <summary>The number of pooled objects, without those that threads keep.</summary>
    internal static int Count => Volatile.Read(ref _count);

    /// <returns>Null if the pool is empty.</returns>
    internal static T? Take()
    {
        ref T? kept = ref _kept;
        T? item = kept;
        if (item is not null)
        {
            kept = null;
        }
        else if (Shared.TryDequeue(out item))
        {
            _ = Interlocked.Decrement(ref _count);
        }

        return item;
    }

    internal static void Return(T item)
    {
        ref T? kept = ref _kept;
        if (kept is null)
        {
            kept = item;
        }
        else if (Count < SharedMax)
        {
            _ = Interlocked.Increment(ref _count);
            Shared.Enqueue(item);
        }
    }
}
