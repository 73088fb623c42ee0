using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>What is remembered of one idempotency key.</summary>
/// <param name="High">Upper half of the key.</param>
/// <param name="Taken">Its entry; the sequence is 1.</param>
/// <param name="Low">Lower half.</param>
/// <param name="ForgetIndex">From this index on it may be forgotten.</param>
/// <param name="ForgetMs">And from this time on, by stamps.</param>
internal readonly record struct TakenKey(
    ulong High, ulong Low, ulong ForgetIndex, ulong ForgetMs, TakenSequence Taken, uint Signer = 0)
{
    internal ulong Hash() => unchecked(StateHash.Of(High, Low, ForgetIndex, ForgetMs, 0) + Taken.Hash(High ^ ~Low));
}

/// <summary>Keys that hosts chose, recognised for at least their retention and forgotten in the order of the
/// log.</summary>
/// <remarks>
/// Bounded: a new key is refused while the table is full, so no retention is cut short. A key with a long retention
/// holds back the expired keys after it until <see cref="Sweep"/> runs.
/// </remarks>
internal sealed class IdempotencyKeys
{
    private const int FirstKeys = 64;

    /// <summary>The default hash folds each half to 32 bits first, so a client could make all keys collide.</summary>
    private static readonly EqualityComparer<(ulong High, ulong Low)> Comparer =
        EqualityComparer<(ulong High, ulong Low)>.Create(
            static (left, right) => left == right,
            static key => (key.High, key.High >> 32, key.Low, key.Low >> 32).GetHashCode());

    private readonly Dictionary<(ulong High, ulong Low), long> _serials = new(Comparer);
    private TakenKey[] _ring = [];

    /// <summary>Serial of the oldest key held, and of the next one.</summary>
    private long _head;
    private long _tail;

    /// <summary>No key expires before one of these is reached. A cache, not replicated state.</summary>
    private ulong _nextExpiryMs;
    private ulong _nextExpiryIndex;

    /// <summary>Whether some key was due to expire before its predecessor. Not replicated state.</summary>
    internal bool HasMixedRetentions { get; private set; }

    internal SignerQuota Quota { get; } = new();

    internal int Count => (int)(_tail - _head);

    /// <summary>The highest <see cref="KeyCapacity"/> scale of any entry so far.</summary>
    internal int Scale { get; set; }

    /// <summary>The highest scale of any entry with a reply. The ring grows in the order of the replies, so that what
    /// it evicts does not depend on how the log is split into batches.</summary>
    internal int ReplyScale { get; private set; }

    internal int Free => KeyCapacity.Of(Scale) - Count;

    internal ReplyRing Replies { get; private set; } = new(Limits.KeyReplyBytesMax);

    /// <summary>Sum of the hashes of all keys.</summary>
    internal ulong Digest { get; private set; }

    internal TakenKey Oldest(int place) => At(_head + place);

    /// <summary>Forgets the oldest keys, as far as their retention is over.</summary>
    internal void Forget(ulong index, ulong nowMs)
    {
        while (_head < _tail && At(_head) is { } oldest && oldest.ForgetIndex <= index && oldest.ForgetMs <= nowMs)
        {
            Remove(oldest);
            At(_head) = default;
            _head++;
        }
    }

    /// <summary>Forgets every expired key. The others keep their order.</summary>
    internal void Sweep(ulong index, ulong nowMs)
    {
        if (nowMs < _nextExpiryMs && index < _nextExpiryIndex)
        {
            return;
        }

        (_nextExpiryMs, _nextExpiryIndex) = (ulong.MaxValue, ulong.MaxValue);
        long head = _tail;
        for (long serial = _tail - 1; serial >= _head; serial--)
        {
            ref TakenKey key = ref At(serial);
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
                Remove(key);
                continue;
            }

            if (--head != serial)
            {
                At(head) = key;
                _serials[(key.High, key.Low)] = head;
            }
        }

        _head = head;
    }

    internal bool TryFind(ulong high, ulong low, out TakenKey key)
    {
        bool found = _serials.TryGetValue((high, low), out long serial);
        key = found ? At(serial) : default;
        return found;
    }

    /// <returns>False when there is no room.</returns>
    internal bool TryAdd(in TakenKey key)
    {
        if (Free == 0)
        {
            return false;
        }

        HasMixedRetentions |= Count > 0
            && (key.ForgetMs < At(_tail - 1).ForgetMs || key.ForgetIndex < At(_tail - 1).ForgetIndex);
        _nextExpiryMs = ulong.Min(_nextExpiryMs, key.ForgetMs);
        Grow();
        Quota.Add(key.Signer, 1);
        _serials.Add((key.High, key.Low), _tail);
        At(_tail) = key;
        _tail++;
        Digest = unchecked(Digest + key.Hash());
        return true;
    }

    /// <summary>The machine has answered the entry that took the key.</summary>
    internal void Answer(ulong high, ulong low, ulong index, ReadOnlySpan<byte> reply)
    {
        ulong position = Replies.Add(reply);
        if (!_serials.TryGetValue((high, low), out long serial) || At(serial).Taken.Index != index)
        {
            return;
        }

        ref TakenKey key = ref At(serial);
        Digest = unchecked(Digest - key.Hash());
        key = key with
        {
            Taken = key.Taken with
            {
                ReplyLength = reply.Length,
                ReplyPosition = position,
                ReplyChecksum = Crc32C.Compute(reply),
            },
        };
        Digest = unchecked(Digest + key.Hash());
    }

    internal void GrowReplies(int scale)
    {
        if (scale <= ReplyScale)
        {
            return;
        }

        var grown = new ReplyRing(Limits.KeyReplyBytesMax << scale);
        grown.Restore(Replies.Tail);
        byte[] buffer = new byte[Limits.ReplyBytesMax];
        for (long serial = _head; serial < _tail; serial++)
        {
            ref TakenKey key = ref At(serial);
            if (Replies.Holds(key.Taken.ReplyPosition))
            {
                Span<byte> reply = buffer.AsSpan(0, key.Taken.ReplyLength);
                Replies.CopyTo(key.Taken.ReplyPosition, reply);
                grown.Restore(key.Taken.ReplyPosition, reply);
                continue;
            }

            // The position of an evicted reply could lie inside the larger ring.
            Digest = unchecked(Digest - key.Hash());
            key = key with { Taken = key.Taken with { ReplyPosition = ReplyRing.NotKept } };
            Digest = unchecked(Digest + key.Hash());
        }

        (Replies, ReplyScale) = (grown, scale);
    }

    private void Remove(in TakenKey key)
    {
        Digest = unchecked(Digest - key.Hash());
        Quota.Add(key.Signer, -1);
        bool held = _serials.Remove((key.High, key.Low));
        Invariant.Holds(held);
    }

    private ref TakenKey At(long serial) => ref _ring[serial & (_ring.Length - 1)];

    private void Grow()
    {
        if (Count < _ring.Length)
        {
            return;
        }

        var grown = new TakenKey[int.Max(FirstKeys, _ring.Length * 2)];
        for (long serial = _head; serial < _tail; serial++)
        {
            grown[serial & (grown.Length - 1)] = At(serial);
        }

        _ring = grown;
    }
}
