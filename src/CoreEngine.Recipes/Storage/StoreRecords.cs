using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>Identifies a transaction or a plain write.</summary>
/// <param name="Anchor">The group that owns this key keeps the decision.</param>
/// <param name="Timestamp">When the ID was made, by the client's hybrid clock. It orders eviction.</param>
/// <param name="Nonce">A random number.</param>
internal readonly record struct RequestId(StoreKey Anchor, ulong Timestamp, ulong Nonce) : IComparable<RequestId>
{
    /// <summary>Orders by anchor first, so that the decisions of a key range are adjacent.</summary>
    public int CompareTo(RequestId other)
    {
        int order = Anchor.CompareTo(other.Anchor);
        return order != 0 ? order : CompareTimes(other);
    }

    /// <summary>IDs of about the same millisecond get nearby buckets, which stay in the cache while they are added or
    /// evicted. The nonce is random, so the anchor need not be read.</summary>
    public override int GetHashCode() =>
        (int)(((Timestamp >> 16 << 8) + (Timestamp & 0xFFFF) + (Nonce & 0x3FFF)) & int.MaxValue);

    /// <summary>Orders the oldest first.</summary>
    internal int CompareAge(in RequestId other)
    {
        int order = CompareTimes(other);
        return order != 0 ? order : Anchor.CompareTo(other.Anchor);
    }

    internal bool IsOlderThan(RequestId other) => CompareAge(other) < 0;

    private int CompareTimes(in RequestId other) =>
        Timestamp != other.Timestamp ? Timestamp.CompareTo(other.Timestamp) : Nonce.CompareTo(other.Nonce);
}

/// <summary>A key with its value. A null value is a deletion.</summary>
internal readonly record struct KeyWrite(StoreKey Key, byte[]? Value)
{
    /// <summary>Includes two lengths of up to five bytes, and a flag.</summary>
    internal int WireBytesMax => Key.Length + (Value?.Length ?? 0) + 11;
}

/// <summary>The condition that no key of the range has a version after <paramref name="Since"/>.</summary>
internal readonly record struct RangeCheck(KeyRange Range, ulong Since);

/// <summary>A key's value from a timestamp on. A null value is a tombstone.</summary>
internal readonly record struct KeyVersion(ulong Timestamp, byte[]? Value);

/// <summary>A transaction's ID and the hash of its writes, which detects an ID that is reused.</summary>
internal readonly record struct LockOwner(RequestId Id, ulong Hash);

/// <summary>What a prepared transaction holds: an intent to write one key, or a read lock on a range.</summary>
/// <param name="Owner">The transaction.</param>
/// <param name="Range">The locked keys.</param>
/// <param name="Timestamp">When it was prepared. The commit timestamp is not below it.</param>
/// <param name="IsIntent">False for a read lock.</param>
/// <param name="Value">An intent's value, or null for a deletion.</param>
internal sealed record KeyLock(LockOwner Owner, KeyRange Range, ulong Timestamp, bool IsIntent, byte[]? Value);

/// <summary>Keeps the versions that a read at <paramref name="Timestamp"/> needs.</summary>
internal readonly record struct SnapshotPin(ulong Nonce, ulong Timestamp, ulong Expiry);

/// <summary>The outcome of a transaction. Only <see cref="Unfinished"/> ever changes.</summary>
/// <param name="Owner">The transaction. The hash is 0 if it was aborted by its ID alone.</param>
/// <param name="Status">Ok for a commit; otherwise Aborted, Conflict or TooOld.</param>
/// <param name="Timestamp">The commit timestamp, or the time of the abort.</param>
/// <param name="Entry">The entry that decided.</param>
/// <param name="Prepares">The entries that prepared the other participants.</param>
/// <param name="Unfinished">A range that covers the locks that may remain, or null once all are resolved.</param>
internal sealed record Decision(
    LockOwner Owner,
    StoreStatus Status,
    ulong Timestamp,
    EntryCoordinate Entry,
    EntryCoordinate[] Prepares,
    KeyRange? Unfinished)
{
    internal RequestId Id => Owner.Id;

    /// <summary>The timestamp at which an owner's intents commit, or 0 if they are to be discarded.</summary>
    internal ulong CommitTimestampOf(LockOwner owner) => Status == StoreStatus.Ok && owner == Owner ? Timestamp : 0;
}
