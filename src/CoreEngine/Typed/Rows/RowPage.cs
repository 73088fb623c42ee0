using System;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using CoreEngine.Threading;

namespace CoreEngine.Typed.Rows;

/// <summary>A node of a <see cref="RowTree"/>: records of <c>u16 keyLength | key | value</c> in one array, by key.
/// </summary>
/// <remarks>Rows are no objects, so the garbage collector has little to trace. An inner page has a record without a
/// value for each child. Its key is a lower bound of the child's keys, and that of the first record is not used.
/// A copy borrows the array, and keeps one replaced value beside it. In a large table, that is often its only change
/// before the next fork.</remarks>
internal sealed class RowPage(long owner, bool isLeaf, byte[] bytes)
{
    /// <summary>A child can split into several pages before its parent does.</summary>
    internal const int Slots = CountMax + 8;

    private const int CountMax = 32;
    private const int BytesMax = 4096;
    private const int LengthBytes = sizeof(ushort);
    private const sbyte NoSlot = -1;

    /// <summary>The object without its arrays, and a cache line for its alignment.</summary>
    private const int ObjectBytes = 384 + 64;
    private const int PrefetchedKeyBytes = 128;
    private const int PrefetchedRowBytes = 256;

    private byte[] _bytes = bytes;
    private Offsets _offsets;
    private KeyHeads _heads;

    /// <summary>All keys that are in use share at least so many bytes at their start.</summary>
    private int _prefixBytes;

    /// <summary>Overrides the value in <see cref="_patchSlot"/> of a borrowed array. It never changes.</summary>
    private byte[]? _patch;
    private sbyte _patchSlot = NoSlot;
    private Storage _storage;

    private enum Storage : byte
    {
        Own,

        /// <summary>The array and the offsets are those of a page that no tree changes any more.</summary>
        Borrowed,

        /// <summary>Borrowed, and changed once. The next change copies the array, so later ones allocate nothing.
        /// </summary>
        Patched,
    }

    /// <summary>The tree that may change the page. Any other copies it first.</summary>
    internal long Owner => owner;

    /// <summary>Null in a leaf.</summary>
    internal RowPage[]? Children { get; } = isLeaf ? null : new RowPage[Slots];

    internal int Count { get; private set; }

    /// <summary>Any thread: set only in a leaf that no tree changes any more. A copy starts without it.</summary>
    internal DecodedLeaf? Decoded { get; set; }

    /// <summary>Any thread: about how many rows the scans of queries have decoded since that was last tried.</summary>
    internal byte Scanned { get; set; }

    internal bool HasLargeRow => Used > BytesMax;

    /// <summary>A large row ends up alone in its leaf, so a change to its neighbour does not copy it.</summary>
    internal bool IsOverfull => Count > CountMax || (Used > BytesMax && Count > (Children is null ? 1 : 3));

    internal bool IsSparse => Count <= CountMax / 4 && Used <= BytesMax / 4;

    private int Used => _offsets[Count];

    /// <summary>The first slot whose key is in use.</summary>
    private int First => Children is null ? 0 : 1;

    internal ReadOnlySpan<byte> KeyAt(int slot)
    {
        ReadOnlySpan<byte> record = _bytes.AsSpan(_offsets[slot]);
        return record.Slice(LengthBytes, BinaryPrimitives.ReadUInt16LittleEndian(record));
    }

    internal ReadOnlySpan<byte> ValueAt(int slot) =>
        slot == _patchSlot ? _patch : _bytes.AsSpan(ValueStart(slot).._offsets[slot + 1]);

    /// <summary>The first slot from this one on in which two leaves may differ, or <see cref="Count"/>.</summary>
    internal int SharedUntil(RowPage other, int slot) =>
        _bytes == other._bytes ? int.Min(PatchFrom(slot), other.PatchFrom(slot)) : slot;

    /// <summary>The first slot whose key is at least this one, or <see cref="Count"/>.</summary>
    internal int Search(ReadOnlySpan<byte> key, out bool isEqual)
    {
        (int first, isEqual) = (First, false);
        if (Count <= first)
        {
            return first;
        }

        ReadOnlySpan<byte> prefix = KeyAt(first)[.._prefixBytes];
        if (!key.StartsWith(prefix))
        {
            return key.SequenceCompareTo(prefix) < 0 ? first : Count;
        }

        (int low, int high) = _heads.Find(KeyHeads.Of(key[_prefixBytes..]), first, Count);
        while (low < high)
        {
            int middle = (low + high) >> 1;
            int order = KeyAt(middle).SequenceCompareTo(key);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    /// <summary>The slot of the child whose range has a key.</summary>
    internal int ChildOf(ReadOnlySpan<byte> key) => Search(key, out bool isEqual) - (isEqual ? 0 : 1);

    /// <summary>Loads all cache lines of the object at once, which a search would miss one after another.</summary>
    internal RowPage Prefetched()
    {
        Prefetch.Object(this, ObjectBytes);
        return this;
    }

    /// <summary>Starts to load what a search for a key will probably read, without waiting for any key.</summary>
    /// <param name="valueBytes">The length of the row's next value. Another length moves the rows after it.</param>
    /// <returns>The child in which it will probably continue; null in a leaf.</returns>
    internal RowPage? Preload(ReadOnlySpan<byte> key, long valueBytes)
    {
        uint head = KeyHeads.Of(key[int.Min(_prefixBytes, key.Length)..]);
        int slot = int.Max(_heads.Find(head, First, Count).End - 1, 0);
        if (Children is { } children)
        {
            Prefetch.Object(_bytes, PrefetchedKeyBytes);
            return children[slot].Prefetched();
        }

        bool movesRows = _storage == Storage.Own
            && _offsets[slot + 1] - _offsets[slot] != LengthBytes + key.Length + valueBytes;
        PreloadRows(slot, movesRows ? BytesMax : PrefetchedRowBytes);
        return null;
    }

    /// <summary>Starts to load the children in which two inner pages differ, and then their patched rows.</summary>
    internal void PreloadDifference(RowPage former)
    {
        (RowPage[] mine, RowPage[] theirs, int count) = (Children!, former.Children!, int.Min(Count, former.Count));
        for (int slot = 0; slot < count; slot++)
        {
            _ = mine[slot] == theirs[slot] ? default : (mine[slot].Prefetched(), theirs[slot].Prefetched());
        }

        for (int slot = 0; slot < count; slot++)
        {
            if (mine[slot] != theirs[slot] && mine[slot] is { _patch: not null } leaf)
            {
                leaf.PreloadRows(leaf._patchSlot, PrefetchedKeyBytes);
                Prefetch.Object(theirs[slot]._patch, PrefetchedKeyBytes);
            }
        }
    }

    internal void Insert(int slot, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, RowPage? child = null)
    {
        OwnBytes();
        Span<int> offsets = _offsets;
        offsets[slot..(Count + 1)].CopyTo(offsets[(slot + 1)..]);
        Children?.AsSpan(slot..Count).CopyTo(Children.AsSpan(slot + 1));
        Children?[slot] = child!;
        Count++;
        Span<byte> record = Resize(slot, offsets[slot], 0, LengthBytes + key.Length + value.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(record, (ushort)key.Length);
        key.CopyTo(record[LengthBytes..]);
        value.CopyTo(record[(LengthBytes + key.Length)..]);
        Span<uint> heads = _heads;
        heads[slot..(Count - 1)].CopyTo(heads[(slot + 1)..]);
        if (slot >= First && CommonPrefixBytes() == _prefixBytes)
        {
            heads[slot] = KeyHeads.Of(key[_prefixBytes..]);
        }
        else
        {
            ComputeHeads();
        }
    }

    /// <summary>Replaces a value, apart from so many bytes at its start and its end.</summary>
    internal void Replace(int slot, int keptBefore, int keptAfter, ReadOnlySpan<byte> middle)
    {
        if (_storage == Storage.Borrowed && TryPatch(slot, keptBefore, keptAfter, middle))
        {
            return;
        }

        OwnBytes();
        int start = ValueStart(slot) + keptBefore;
        int length = _offsets[slot + 1] - keptAfter - start;
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        middle.CopyTo(Resize(slot, start, length, middle.Length));
    }

    internal void Remove(int slot)
    {
        OwnBytes();
        Span<int> offsets = _offsets;
        _ = Resize(slot, offsets[slot], offsets[slot + 1] - offsets[slot], 0);
        offsets[(slot + 1)..(Count + 1)].CopyTo(offsets[slot..]);
        Children?.AsSpan((slot + 1)..Count).CopyTo(Children.AsSpan(slot));
        Children?[Count - 1] = null!;
        _heads[(slot + 1)..Count].CopyTo(_heads[slot..]);
        Count--;
    }

    /// <summary>Returns a page with the same records. This one must never change again.</summary>
    internal RowPage Copy(long newOwner)
    {
        var copy = new RowPage(newOwner, Children is null, _bytes)
        {
            Count = Count,
            _offsets = _offsets,
            _heads = _heads,
            _prefixBytes = _prefixBytes,
            _patch = _patch,
            _patchSlot = _patchSlot,
            _storage = Storage.Borrowed,
        };
        Children?.AsSpan(..Count).CopyTo(copy.Children);
        return copy;
    }

    /// <summary>Moves the upper records to a new page.</summary>
    /// <param name="isAppending">Keys arrive in order, so this page stays full.</param>
    internal RowPage Split(bool isAppending)
    {
        OwnBytes();
        int kept = isAppending && Children is null ? Count - 1 : Count / 2;
        int start = _offsets[kept];
        var upper = new RowPage(owner, Children is null, CopyBytes(start)) { Count = Count - kept };
        for (int slot = kept; slot <= Count; slot++)
        {
            upper._offsets[slot - kept] = _offsets[slot] - start;
        }

        Children?.AsSpan(kept..Count).CopyTo(upper.Children);
        Children?.AsSpan(kept..Count).Clear();
        Count = kept;
        Shrink();
        ComputeHeads();
        upper.ComputeHeads();
        return upper;
    }

    /// <summary>Appends the records of the next page, if they fit.</summary>
    /// <param name="separator">The lower bound of that page.</param>
    internal bool TryMerge(RowPage next, ReadOnlySpan<byte> separator)
    {
        if (Count + next.Count > CountMax * 3 / 4 || Used + next.Used + separator.Length > BytesMax * 3 / 4)
        {
            return false;
        }

        for (int slot = 0; slot < next.Count; slot++)
        {
            ReadOnlySpan<byte> key = slot == 0 && Children is not null ? separator : next.KeyAt(slot);
            Insert(Count, key, next.ValueAt(slot), next.Children?[slot]);
        }

        return true;
    }

    private static int CapacityFor(int used) => (int)long.Min(used + (used >> 3) + 32L, Array.MaxLength);

    private void PreloadRows(int slot, int bytesMax)
    {
        Prefetch.Object(_patch, PrefetchedKeyBytes);
        Prefetch.Bytes(_bytes.AsSpan(_offsets[slot], int.Min(Used - _offsets[slot], bytesMax)));
    }

    private int PatchFrom(int slot) => _patchSlot >= slot ? _patchSlot : Count;

    /// <remarks>The replaced value stays in memory, and <see cref="Used"/> counts it in place of the new one. So both
    /// must be a small part of the page.</remarks>
    private bool TryPatch(int slot, int keptBefore, int keptAfter, ReadOnlySpan<byte> middle)
    {
        if (_patchSlot != NoSlot && _patchSlot != slot)
        {
            return false;
        }

        ReadOnlySpan<byte> old = ValueAt(slot);
        ArgumentOutOfRangeException.ThrowIfNegative(old.Length - keptBefore - keptAfter);
        if (int.Max(_offsets[slot + 1] - _offsets[slot], keptBefore + middle.Length + keptAfter) > Used / 4)
        {
            return false;
        }

        _patch = [.. old[..keptBefore], .. middle, .. old[^keptAfter..]];
        (_patchSlot, _storage) = ((sbyte)slot, Storage.Patched);
        return true;
    }

    private void OwnBytes()
    {
        if (_storage != Storage.Own)
        {
            StopBorrowing();
        }
    }

    private void StopBorrowing()
    {
        (byte[]? patch, int slot) = (_patch, _patchSlot);
        (_bytes, _patch, _patchSlot, _storage) = (CopyBytes(0), null, NoSlot, Storage.Own);
        if (patch is not null)
        {
            Replace(slot, 0, 0, patch);
        }
    }

    private byte[] CopyBytes(int start)
    {
        byte[] copy = new byte[CapacityFor(Used - start)];
        _bytes.AsSpan(start..Used).CopyTo(copy);
        return copy;
    }

    private int CommonPrefixBytes() => Count > First ? KeyAt(First).CommonPrefixLength(KeyAt(Count - 1)) : 0;

    private void ComputeHeads()
    {
        _prefixBytes = CommonPrefixBytes();
        for (int slot = First; slot < Count; slot++)
        {
            _heads[slot] = KeyHeads.Of(KeyAt(slot)[_prefixBytes..]);
        }
    }

    private int ValueStart(int slot) =>
        _offsets[slot] + LengthBytes + BinaryPrimitives.ReadUInt16LittleEndian(_bytes.AsSpan(_offsets[slot]));

    /// <summary>Gives a part of a record another length, and returns that part.</summary>
    private Span<byte> Resize(int slot, int start, int length, int newLength)
    {
        if (newLength != length)
        {
            (int used, int growth) = (Used, newLength - length);
            if (used + growth > _bytes.Length)
            {
                Array.Resize(ref _bytes, CapacityFor(used + growth));
            }

            _bytes.AsSpan((start + length)..used).CopyTo(_bytes.AsSpan(start + newLength));
            foreach (ref int offset in ((Span<int>)_offsets)[(slot + 1)..(Count + 1)])
            {
                offset += growth;
            }

            Shrink();
        }

        return _bytes.AsSpan(start, newLength);
    }

    private void Shrink()
    {
        if (_bytes.Length / 2 > CapacityFor(Used))
        {
            Array.Resize(ref _bytes, CapacityFor(Used));
        }
    }

    /// <summary>Where each record starts, and then where the last one ends.</summary>
    [InlineArray(Slots + 1)]
    private struct Offsets
    {
        private int _first;
    }
}
