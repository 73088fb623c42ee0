using System;
using System.Threading;

namespace CoreEngine.Hosting.Caching;

/// <summary>Knows exactly whether a key or one of its tags has changed since a value was begun. Thread-safe.</summary>
/// <remarks>It belongs to this process. Each holder disposes it once, and it sees no change after the last.</remarks>
/// <param name="index">The state of that time. A snapshot replaces it.</param>
/// <param name="position">Its position then.</param>
/// <param name="names">The key, the tags and the wildcard.</param>
internal sealed class ChangeWatch(HybridIndex index, long position, WatchedName[] names) : IDisposable
{
    private int _holders = 1;

    public void Dispose()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            index.Unwatch(names);
        }
    }

    /// <summary>Adds a holder. The caller must be one.</summary>
    internal ChangeWatch Share()
    {
        _ = Interlocked.Increment(ref _holders);
        return this;
    }

    internal bool IsCurrent(HybridIndex now)
    {
        foreach (WatchedName name in names)
        {
            if (Volatile.Read(ref name.ChangedAt) > position)
            {
                return false;
            }
        }

        return now == index;
    }
}

/// <summary>A key or tag, shared by the watches that have it.</summary>
internal sealed class WatchedName((string Text, bool IsTag) id)
{
    internal readonly (string Text, bool IsTag) Id = id;

    /// <summary>The record goes with the last of them.</summary>
    internal int Watches;

    /// <summary>The position of its last change while it was watched, or 0.</summary>
    internal long ChangedAt;
}
