using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>The versions of one key, oldest first.</summary>
/// <remarks>No slot of the array is written twice, so a copy of <see cref="Versions"/> stays valid while a snapshot
/// is written.</remarks>
internal sealed class VersionChain(StoreKey key)
{
    internal StoreKey Key => key;

    internal ArraySegment<KeyVersion> Versions { get; private set; } = ArraySegment<KeyVersion>.Empty;

    internal KeyVersion Latest => Versions[^1];

    /// <summary>Reads from this timestamp on do not need the oldest version. Null if they all may.</summary>
    internal ulong? CollectableAt => Versions switch
    {
        [{ Value: null } tombstone, ..] => tombstone.Timestamp,
        [_, var second, ..] => second.Timestamp,
        _ => null,
    };

    /// <summary>Returns how many versions are at or before a timestamp.</summary>
    internal int CountUpTo(ulong timestamp)
    {
        int low = 0;
        for (int high = Versions.Count; low < high;)
        {
            int middle = (low + high) / 2;
            (low, high) = Versions[middle].Timestamp <= timestamp ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    internal void Append(KeyVersion version)
    {
        if (Versions.Offset + Versions.Count == Versions.Array!.Length)
        {
            Reallocate(int.Max(1, 2 * Versions.Count));
        }

        Versions.Array![Versions.Offset + Versions.Count] = version;
        Versions = new ArraySegment<KeyVersion>(Versions.Array, Versions.Offset, Versions.Count + 1);
    }

    internal void RemoveOldest()
    {
        Versions = Versions.Slice(1);

        // The array keeps the values of removed versions alive.
        if (2 * Versions.Offset >= Versions.Count)
        {
            Reallocate(Versions.Count + (Versions.Count / 2));
        }
    }

    internal void Clear() => Versions = ArraySegment<KeyVersion>.Empty;

    private void Reallocate(int capacity)
    {
        var array = new KeyVersion[capacity];
        Versions.CopyTo(array);
        Versions = new ArraySegment<KeyVersion>(array, 0, Versions.Count);
    }
}
