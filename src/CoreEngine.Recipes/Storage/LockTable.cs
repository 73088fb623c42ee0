using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>The intents and read locks of prepared transactions. A key has at most one intent.</summary>
internal sealed class LockTable
{
    private const int LockOverheadBytes = 256;

    private readonly Dictionary<LockOwner, HashSet<KeyLock>> _byOwner = [];
    private readonly HashSet<KeyLock> _readLocks = [];

    internal KeyIndex<KeyLock> Intents { get; } = new();

    internal int ReadLockCount => _readLocks.Count;

    internal long Bytes { get; private set; }

    internal ulong Digest { get; private set; }

    /// <summary>In no particular order.</summary>
    internal IEnumerable<KeyLock> All => Intents.Values.Concat(_readLocks);

    /// <summary>Returns a copy, in no particular order.</summary>
    internal KeyLock[] Of(LockOwner owner) => _byOwner.TryGetValue(owner, out HashSet<KeyLock>? held) ? [.. held] : [];

    /// <summary>Returns the locks that overlap a range, in an order that depends only on their part inside it.
    /// </summary>
    internal IEnumerable<KeyLock> In(KeyRange range) => Intents.In(range).Concat(_readLocks
        .Where(held => held.Range.Overlaps(range))
        .OrderBy(held => (held.Owner.Id, held.Owner.Hash, held.Timestamp, held.Range.Intersect(range).Start))
        .ThenBy(held => held.Range.Intersect(range).End));

    /// <summary>Finds another transaction's lock that prevents a write to a key. Every replica finds the same.
    /// </summary>
    internal KeyLock? FindWriteBlocker(StoreKey key, LockOwner writer)
    {
        if (Intents.Find(key) is { } intent && intent.Owner != writer)
        {
            return intent;
        }

        KeyLock? first = null;
        foreach (KeyLock held in _readLocks)
        {
            if (held.Range.Contains(key) && held.Owner != writer
                && (first is null || RankOf(held).CompareTo(RankOf(first)) < 0))
            {
                first = held;
            }
        }

        return first;
    }

    /// <summary>Finds another transaction's intent in a range that may commit at or before a timestamp.</summary>
    internal KeyLock? FindReadBlocker(KeyRange range, ulong timestamp, LockOwner? reader)
    {
        foreach (KeyLock intent in Intents.In(range))
        {
            if (intent.Timestamp <= timestamp && intent.Owner != reader)
            {
                return intent;
            }
        }

        return null;
    }

    /// <summary>Adds a lock, unless it is an intent for a key that has one, or an equal read lock exists.</summary>
    internal void Add(KeyLock held)
    {
        if (held.IsIntent ? Intents.Find(held.Range.Start) is not null : !_readLocks.Add(held))
        {
            return;
        }

        if (held.IsIntent)
        {
            Intents.Add(held.Range.Start, held);
        }

        if (!_byOwner.TryGetValue(held.Owner, out HashSet<KeyLock>? owned))
        {
            _byOwner.Add(held.Owner, owned = []);
        }

        owned.Add(held);
        Account(held, 1);
    }

    /// <summary>Removes the part of a lock that lies in a range, which must overlap it.</summary>
    internal void Release(KeyLock held, KeyRange range)
    {
        HashSet<KeyLock> owned = _byOwner[held.Owner];
        owned.Remove(held);
        if (owned.Count == 0)
        {
            _byOwner.Remove(held.Owner);
        }

        Account(held, -1);
        if (held.IsIntent)
        {
            Intents.Remove(held.Range.Start);
            return;
        }

        _readLocks.Remove(held);
        if (held.Range.Start < range.Start)
        {
            Add(held with { Range = new KeyRange(held.Range.Start, range.Start) });
        }

        if (held.Range.After(range) is { } rest)
        {
            Add(held with { Range = rest });
        }
    }

    private static (RequestId, ulong, ulong, StoreKey, StoreKey?) RankOf(KeyLock held) =>
        (held.Owner.Id, held.Owner.Hash, held.Timestamp, held.Range.Start, held.Range.End);

    private void Account(KeyLock held, int sign)
    {
        int keys = held.Owner.Id.Anchor.Length + held.Range.Start.Length + (held.Range.End?.Length ?? 0);
        Bytes += sign * (LockOverheadBytes + keys + (held.Value?.Length ?? 0));
        Digest ^= new StableHash(held.Timestamp).Add(held.Owner.Id).Add(held.Owner.Hash).Add(held.Range)
            .Add(held.IsIntent ? 1UL : 0).AddValue(held.Value).Value;
    }
}
