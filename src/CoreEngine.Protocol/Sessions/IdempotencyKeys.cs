using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A 128-bit idempotency key and its recorded outcome.</summary>
/// <param name="Taken">The outcome. Its sequence is always 1.</param>
/// <param name="ForgetIndex">The key expires once both this index and <paramref name="ForgetMs"/> are reached.</param>
/// <param name="ForgetMs">Unix milliseconds, compared with log timestamps.</param>
internal readonly record struct TakenKey(
    ulong High, ulong Low, ulong ForgetIndex, ulong ForgetMs, TakenSequence Taken, uint Signer = 0)
{
    internal TableDigest Hash()
    {
        ulong key = StateHash.Of(High, Low, ForgetIndex, ForgetMs, 0);
        return new TableDigest(key, key) + Taken.Hash(High ^ ~Low);
    }

    internal bool IsExpired(ulong index, ulong nowMs) => ForgetIndex <= index && ForgetMs <= nowMs;
}

/// <summary>The application's idempotency keys, kept for at least their retention and evicted in log order.</summary>
/// <remarks>
/// Bounded: a new key is refused while the table is full, so no retention is cut short. A key with a long retention
/// holds back the expired keys after it until <see cref="Sweep"/> runs.
/// </remarks>
internal sealed class IdempotencyKeys
{
    private const int Samples = 1024;

    private KeyQueue _keys = new();

    /// <summary>No key expires before one of these is reached. A cache, not replicated state.</summary>
    private ulong _nextExpiryMs;
    private ulong _nextExpiryIndex;

    /// <summary>Whether some key was due to expire before its predecessor. Not replicated state.</summary>
    internal bool HasMixedRetentions { get; private set; }

    /// <summary>No key waits for a later time than this. Not replicated state.</summary>
    internal ulong LastExpiryMs { get; private set; }

    internal SignerQuota Quota { get; private set; } = new();

    internal int Count => _keys.Count;

    /// <summary>Whether it holds more than the smallest table can. Any thread may read it, as an estimate.</summary>
    internal bool IsLarge => Count > Limits.IdempotencyKeysMax || Replies.BytesHeld > Limits.KeyReplyBytesMax;

    /// <summary>The highest <see cref="KeyCapacity"/> scale of any entry so far.</summary>
    internal int Scale { get; set; }

    /// <summary>The highest scale of any entry with a reply. The ring grows in the order of the replies, so that what
    /// it evicts does not depend on how the log is split into batches.</summary>
    internal int ReplyScale { get; private set; }

    internal int Free => KeyCapacity.Of(Scale) - Count;

    internal ReplyRing Replies { get; } = new(Limits.KeyReplyBytesMax);

    /// <summary>Sum of the hashes of all keys.</summary>
    internal TableDigest Digest { get; private set; }

    /// <inheritdoc cref="KeyQueue.Share"/>
    internal KeyQueue Share() => _keys.Share();

    /// <inheritdoc cref="KeyQueue.Preload"/>
    internal void Preload(ReadOnlySpan<(ulong High, ulong Low)> keys) => _keys.Preload(keys);

    /// <summary>Estimates how near the keys that have not expired are to causing a refusal, from 0 to 1.</summary>
    internal double EstimateUse(ulong index, ulong nowMs)
    {
        int live = 0;
        for (int i = 0; i < Samples && Count > 0; i++)
        {
            live += _keys[(int)((long)Count * i / Samples)].IsExpired(index, nowMs) ? 0 : 1;
        }

        // A signer is refused once it holds as many keys as there are free slots.
        return (double)live / Samples * (Count + Quota.FindLargest()) / KeyCapacity.Of(Scale);
    }

    /// <summary>Evicts the oldest keys, up to the first that has not expired.</summary>
    internal void Forget(ulong index, ulong nowMs)
    {
        // The first write after an idle period need not visit millions of keys.
        if (Count > Limits.IdempotencyKeysMax && !HasMixedRetentions && _keys[Count - 1].IsExpired(index, nowMs))
        {
            (_keys, Quota, Digest) = (new(), new(), default);
        }

        int expired = 0;
        while (expired < Count && _keys[expired] is var oldest && oldest.IsExpired(index, nowMs))
        {
            Remove(expired++, oldest);
        }

        Drop(expired);
    }

    /// <summary>Evicts every expired key. The others keep their order.</summary>
    /// <remarks>Follows <see cref="Forget"/>, which leaves none unless retentions are mixed.</remarks>
    internal void Sweep(ulong index, ulong nowMs)
    {
        if (!HasMixedRetentions || (nowMs < _nextExpiryMs && index < _nextExpiryIndex))
        {
            return;
        }

        (_nextExpiryMs, _nextExpiryIndex) = (ulong.MaxValue, ulong.MaxValue);
        int head = Count;
        for (int slot = Count - 1; slot >= 0; slot--)
        {
            TakenKey key = _keys[slot];
            if (key.ForgetMs > nowMs)
            {
                _nextExpiryMs = ulong.Min(_nextExpiryMs, key.ForgetMs);
            }
            else if (key.ForgetIndex > index)
            {
                _nextExpiryIndex = ulong.Min(_nextExpiryIndex, key.ForgetIndex);
            }
            else
            {
                Remove(slot, key);
                continue;
            }

            if (--head != slot)
            {
                _keys.Unlink(slot);
                _keys.Set(head, key);
                _keys.Link(head);
            }
        }

        Drop(head);
    }

    /// <summary>Extends the retention of every key.</summary>
    internal void Postpone(ulong delayMs)
    {
        for (int slot = 0; slot < Count; slot++)
        {
            TakenKey key = _keys[slot];
            TakenKey later = key with { ForgetMs = key.ForgetMs + delayMs };
            Digest += later.Hash() - key.Hash();
            _keys.Set(slot, later);
            LastExpiryMs = ulong.Max(LastExpiryMs, later.ForgetMs);
        }
    }

    internal bool TryFind(ulong high, ulong low, out TakenKey key)
    {
        int slot = _keys.Find(high, low);
        key = slot < 0 ? default : _keys[slot];
        return slot >= 0;
    }

    /// <returns>False if the table is full.</returns>
    internal bool TryAdd(in TakenKey key)
    {
        if (Free == 0 || !_keys.TryAdd(key))
        {
            return false;
        }

        HasMixedRetentions |= Count > 1 && _keys[Count - 2] is var last
            && (key.ForgetMs < last.ForgetMs || key.ForgetIndex < last.ForgetIndex);
        _nextExpiryMs = ulong.Min(_nextExpiryMs, key.ForgetMs);
        LastExpiryMs = ulong.Max(LastExpiryMs, key.ForgetMs);
        Quota.Add(key.Signer, 1);
        Digest += key.Hash();
        return true;
    }

    /// <summary>Caches the state machine's reply to the entry that added the key.</summary>
    internal void RecordReply(ulong high, ulong low, ulong index, ReadOnlySpan<byte> reply)
    {
        ulong position = Replies.Add(reply);
        if (_keys.Find(high, low) is >= 0 and var slot && _keys[slot] is var key && key.Taken.Index == index)
        {
            Replace(slot, key, key.Taken with
            {
                ReplyLength = reply.Length,
                ReplyPosition = position,
                ReplyChecksum = Crc32C.Compute(reply),
            });
        }
    }

    internal void DropReplies()
    {
        for (int slot = 0; slot < Count; slot++)
        {
            TakenKey key = _keys[slot];
            Replace(slot, key, key.Taken.WithoutReply());
        }

        Replies.Release((long)Replies.Tail);
    }

    internal void GrowReplies(int scale)
    {
        if (scale <= ReplyScale)
        {
            return;
        }

        // The position of an evicted reply could lie inside the larger ring.
        for (int i = 0; i < Count && _keys[i] is var key && !Replies.Holds(key.Taken.ReplyPosition); i++)
        {
            Replace(i, key, key.Taken with { ReplyPosition = ReplyRing.NotKept });
        }

        (Replies.Capacity, ReplyScale) = (Limits.KeyReplyBytesMax << scale, scale);
    }

    private void Replace(int slot, in TakenKey key, in TakenSequence taken)
    {
        TakenKey changed = key with { Taken = taken };
        Digest += changed.Hash() - key.Hash();
        _keys.Set(slot, changed);
    }

    private void Remove(int slot, in TakenKey key)
    {
        Digest -= key.Hash();
        Quota.Add(key.Signer, -1);
        _keys.Unlink(slot);
    }

    /// <summary>Replies are stored in key order, so those before the oldest key's are not needed.</summary>
    private void Drop(int count)
    {
        _keys.Drop(count);
        ulong needed = Count == 0 ? Replies.Tail : count == 0 ? ReplyRing.NotKept : _keys[0].Taken.ReplyPosition;
        if (Replies.Holds(needed))
        {
            Replies.Release((long)needed);
        }
    }
}
