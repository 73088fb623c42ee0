using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>The committed versions of a group's keys, and their garbage collection.</summary>
internal sealed class VersionTable
{
    private const int VersionOverheadBytes = 64;

    /// <summary>Each chain that has an old version, once. The order is total, so it is the same after a restore.
    /// Removed chains stay until they reach the front.</summary>
    private readonly PriorityQueue<VersionChain, (ulong At, StoreKey Key)> _collectable = new();

    private long _bytes;

    internal KeyIndex<VersionChain> Chains { get; } = new();

    /// <summary>Reads below this timestamp may need a version that was collected. It only rises.</summary>
    internal ulong Horizon { get; private set; }

    /// <summary>The size of the keys' current values.</summary>
    internal long LiveBytes { get; private set; }

    /// <summary>The size of overwritten values and tombstones.</summary>
    internal long OldBytes => _bytes - LiveBytes;

    internal ulong Digest { get; private set; }

    internal static int SizeOf(StoreKey key, byte[]? value) => VersionOverheadBytes + key.Length + (value?.Length ?? 0);

    internal void RaiseHorizon(ulong timestamp) => Horizon = ulong.Max(Horizon, timestamp);

    /// <summary>Adds a key's newest version. It does nothing if the key has one that is as new.</summary>
    internal void Append(StoreKey key, KeyVersion version)
    {
        VersionChain? chain = Chains.Find(key);
        if (chain is null)
        {
            Chains.Add(key, chain = new VersionChain(key));
        }
        else if (chain.Latest.Timestamp >= version.Timestamp)
        {
            return;
        }

        bool isQueued = chain.CollectableAt.HasValue;
        LiveBytes -= LiveBytesOf(chain);
        chain.Append(version);
        LiveBytes += LiveBytesOf(chain);
        Account(key, version, 1);
        if (!isQueued)
        {
            Enqueue(chain);
        }
    }

    internal void Remove(StoreKey key)
    {
        if (Chains.Find(key) is not { } chain)
        {
            return;
        }

        foreach (KeyVersion version in chain.Versions)
        {
            Account(key, version, -1);
        }

        LiveBytes -= LiveBytesOf(chain);
        chain.Clear();
        Chains.Remove(key);
    }

    /// <summary>Removes the oldest version that reads from <paramref name="timestamp"/> on do not need.</summary>
    /// <returns>False if there is none.</returns>
    internal bool TryCollect(ulong timestamp)
    {
        while (_collectable.TryPeek(out VersionChain? chain, out (ulong At, StoreKey Key) due) && due.At <= timestamp)
        {
            _collectable.Dequeue();
            if (chain.Versions.Count == 0)
            {
                continue;
            }

            RaiseHorizon(due.At);
            Account(chain.Key, chain.Versions[0], -1);
            chain.RemoveOldest();
            Enqueue(chain);
            if (chain.Versions.Count == 0)
            {
                Chains.Remove(chain.Key);
            }

            return true;
        }

        return false;
    }

    /// <summary>Returns Ok, Conflict, or TooOld if a deletion that would be a conflict may have been collected.
    /// </summary>
    internal StoreStatus Validate(RangeCheck check)
    {
        if (check.Range.IsSingleKey && Chains.Find(check.Range.Start) is { } only)
        {
            return only.Latest.Timestamp > check.Since ? StoreStatus.Conflict : StoreStatus.Ok;
        }

        foreach (VersionChain chain in Chains.In(check.Range))
        {
            if (chain.Latest.Timestamp > check.Since)
            {
                return StoreStatus.Conflict;
            }
        }

        return check.Since < Horizon ? StoreStatus.TooOld : StoreStatus.Ok;
    }

    /// <summary>Returns the last timestamp before the range changed, or null if that may have been collected.
    /// </summary>
    internal ulong? UnchangedUntil(RangeCheck check)
    {
        if (check.Since < Horizon)
        {
            return Validate(check) == StoreStatus.Ok ? HybridTime.Max : null;
        }

        ulong until = HybridTime.Max;
        foreach (VersionChain chain in Chains.In(check.Range))
        {
            int seen = chain.CountUpTo(check.Since);
            until = seen < chain.Versions.Count ? ulong.Min(until, chain.Versions[seen].Timestamp - 1) : until;
        }

        return until;
    }

    private static int LiveBytesOf(VersionChain chain) =>
        chain.Versions is [.., { Value: { } value }] ? SizeOf(chain.Key, value) : 0;

    private void Enqueue(VersionChain chain)
    {
        if (chain.CollectableAt is { } at)
        {
            _collectable.Enqueue(chain, (at, chain.Key));
        }
    }

    private void Account(StoreKey key, KeyVersion version, int sign)
    {
        _bytes += sign * SizeOf(key, version.Value);
        Digest ^= new StableHash(version.Timestamp).Add(key.Span).AddValue(version.Value).Value;
    }
}
