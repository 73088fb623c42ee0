using System;
using System.Collections.Generic;
using System.Numerics;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>Idempotency keys in the order of the log, with a hash index, in under 80 bytes each.</summary>
/// <remarks>
/// The index uses linear hashing (Litwin, 1980): it gains or loses a few buckets at a time, so it is never rebuilt. A
/// key is addressed by its position, from 0 for the oldest.
/// </remarks>
internal sealed class KeyQueue
{
    /// <summary>The most chains that are walked side by side.</summary>
    internal const int ChainsMax = 32;

    private const int BucketShift = 8;
    private const int LengthBits = 17;
    private const int SignersMax = 1 << (32 - LengthBits);

    /// <summary>A link is these bits of a serial number, plus one. Zero ends a chain.</summary>
    private const int LinkMask = KeyCapacity.Max - 1;

    /// <summary>The bits of a bucket that hold its first link. The other seven are a Bloom filter of its chain, which
    /// saves most new keys from a cache miss for each key in it.</summary>
    private const int FirstMask = (2 * KeyCapacity.Max) - 1;

    private readonly PagedArray<int> _buckets = new(BucketShift);
    private PagedArray<Slot> _slots = new(7);
    private List<uint> _signers = [0];
    private int _bucketCount;

    /// <summary>The serial number of the oldest key.</summary>
    private long _head;

    internal int Count { get; private set; }

    internal TakenKey this[int position]
    {
        get
        {
            ref Slot slot = ref At(position);
            int length = (int)(slot.SignerAndLength & ((1 << LengthBits) - 1));
            var taken = new TakenSequence(
                1, slot.Index, slot.Term, slot.Checksum, length, slot.Position, slot.ReplyChecksum, slot.Fingerprint);
            uint signer = _signers[(int)(slot.SignerAndLength >> LengthBits)];
            return new TakenKey(slot.High, slot.Low, slot.Index + slot.Entries, slot.ForgetMs, taken, signer);
        }
    }

    /// <returns>The key's position, or -1.</returns>
    internal int Find(ulong high, ulong low)
    {
        int hash = HashOf(high, low);
        for (int link = Count == 0 ? 0 : FirstLinkOf(BucketOf(hash), hash); link != 0;)
        {
            ref Slot slot = ref At(PositionOf(link));
            if (slot.High == high && slot.Low == low)
            {
                return PositionOf(link);
            }

            link = slot.Next;
        }

        return -1;
    }

    /// <summary>Loads into the CPU's cache what <see cref="Find"/> will read for these keys. Changes nothing.</summary>
    internal void Preload(ReadOnlySpan<(ulong High, ulong Low)> keys)
    {
        Span<int> hashes = stackalloc int[ChainsMax], links = stackalloc int[ChainsMax];
        int count = Count == 0 ? 0 : keys.Length;

        // Separate short loops without branches on the loaded values keep many loads in flight.
        for (int i = 0; i < count; i++)
        {
            hashes[i] = HashOf(keys[i].High, keys[i].Low);
        }

        for (int i = 0; i < count; i++)
        {
            links[i] = BucketOf(hashes[i]);
        }

        for (int i = 0; i < count; i++)
        {
            links[i] = FirstLinkOf(links[i], hashes[i]);
        }

        Walk(links[..count]);
    }

    /// <returns>False if the key's signer would exceed the limit on distinct signers.</returns>
    internal bool TryAdd(in TakenKey key)
    {
        if (!_signers.Contains(key.Signer))
        {
            if (_signers.Count == SignersMax)
            {
                return false;
            }

            _signers.Add(key.Signer);
        }

        if (Count >= 2 * _bucketCount)
        {
            Split();
        }

        Set(Count, key);
        Link(Count++);
        return true;
    }

    /// <summary>Overwrites a position, without changing the hash index.</summary>
    internal void Set(int position, in TakenKey key)
    {
        ref Slot slot = ref _slots.Edit(_head + position)[0];
        TakenSequence taken = key.Taken;
        (slot.High, slot.Low, slot.Index, slot.Term) = (key.High, key.Low, taken.Index, taken.Term);
        (slot.Entries, slot.ForgetMs) = ((uint)(key.ForgetIndex - taken.Index), key.ForgetMs);
        (slot.Checksum, slot.Fingerprint) = (taken.Checksum, taken.Fingerprint);
        (slot.Position, slot.ReplyChecksum) = (taken.ReplyPosition, taken.ReplyChecksum);
        slot.SignerAndLength = ((uint)_signers.IndexOf(key.Signer) << LengthBits) | (uint)taken.ReplyLength;
    }

    /// <summary>Adds a position to the hash index.</summary>
    internal void Link(int position)
    {
        ref Slot slot = ref At(position);
        int hash = HashOf(slot.High, slot.Low);
        ref int bucket = ref BucketOf(hash);
        slot.Next = bucket & FirstMask;
        bucket = (bucket & ~FirstMask) | FilterOf(hash) | ((int)((_head + position) & LinkMask) + 1);
    }

    /// <summary>Removes a position from the hash index.</summary>
    internal void Unlink(int position)
    {
        ref Slot slot = ref At(position);
        bool wasLinked = Relink(ref BucketOf(HashOf(slot.High, slot.Low)), except: position);
        Invariant.Holds(wasLinked);
    }

    /// <summary>Drops the oldest keys, which must be unlinked, and frees their memory.</summary>
    internal void Drop(int count)
    {
        _slots.Release(_head, _head + count);
        (_head, Count) = (_head + count, Count - count);
        while (_bucketCount > 64 && Count < _bucketCount * 7 / 4)
        {
            _ = Relink(ref _buckets.From(--_bucketCount)[0]);
            int pageEnd = _bucketCount + (1 << BucketShift);
            _buckets.Release(pageEnd - 1, pageEnd);
        }
    }

    /// <summary>A copy without a hash index, which another thread may read while this queue changes.</summary>
    internal KeyQueue Share() =>
        new() { _slots = _slots.Share(), _signers = _signers[..], _head = _head, Count = Count };

    /// <summary>The default hash folds each half to 32 bits first, so a client could make all keys collide.</summary>
    private static int HashOf(ulong high, ulong low) => (high, high >> 32, low, low >> 32).GetHashCode();

    /// <summary>The top byte of a hash never selects the bucket.</summary>
    private static int FilterOf(int hash) => (FirstMask + 1) << ((hash >>> 24) % 7);

    /// <summary>Zero if the bucket's filter rules the key out.</summary>
    private static int FirstLinkOf(int bucket, int hash) => (bucket & FilterOf(hash)) == 0 ? 0 : bucket & FirstMask;

    /// <summary>Links change in shared pages too, since copies do not read them.</summary>
    private ref Slot At(int position) => ref _slots.From(_head + position)[0];

    private int PositionOf(int link) => (int)((link - 1 - _head) & LinkMask);

    private ref int BucketOf(int hash)
    {
        int mask = (int)BitOperations.RoundUpToPowerOf2((uint)_bucketCount) - 1;
        int bucket = hash & mask;
        return ref _buckets.From(bucket < _bucketCount ? bucket : bucket & (mask >> 1))[0];
    }

    /// <summary>Follows chains to their ends side by side, so that their cache misses overlap.</summary>
    private void Walk(Span<int> links)
    {
        while (links.ContainsAnyExcept(0))
        {
            foreach (ref int link in links)
            {
                link = link == 0 ? 0 : At(PositionOf(link)).Next;
            }
        }
    }

    /// <summary>Adds several buckets, but so few that <see cref="Drop"/> does not remove them again.</summary>
    private void Split()
    {
        static int SourceOf(int added) => added & ~(1 << BitOperations.Log2((uint)added));
        Span<int> links = stackalloc int[ChainsMax];
        int count = int.Min(_bucketCount / 16, ChainsMax);
        for (int i = 0; i < count; i++)
        {
            links[i] = _buckets.From(SourceOf(_bucketCount + i))[0] & FirstMask;
        }

        Walk(links[..count]);
        for (int i = 0; i < int.Max(count, 1); i++)
        {
            _buckets.Edit(_bucketCount)[0] = 0;
            _ = Relink(ref _buckets.From(SourceOf(_bucketCount++))[0]);
        }
    }

    /// <summary>Empties a bucket and links its keys again. Returns whether it had the one to leave out.</summary>
    private bool Relink(ref int bucket, int except = -1)
    {
        (int link, bool isFound, bucket) = (bucket & FirstMask, false, 0);
        while (link != 0)
        {
            int position = PositionOf(link);
            link = At(position).Next;
            isFound |= position == except;
            if (position != except)
            {
                Link(position);
            }
        }

        return isFound;
    }

    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    private struct Slot
    {
        internal int Next;
        internal ulong High, Low, Index, Term, ForgetMs, Position, Fingerprint;
        internal uint Entries, Checksum, ReplyChecksum, SignerAndLength;
    }
}
