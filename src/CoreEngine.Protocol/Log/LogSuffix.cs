using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Log;

/// <summary>
/// A group's in-memory log: the terms of all entries, and the encoded records of recent ones. The same bytes go to disk
/// and to followers.
/// </summary>
/// <remarks>
/// Records are stored in chunks and never span two. Chunks grow from 1 KiB with the load and are reused, so the steady
/// state allocates nothing. At the memory limit the oldest chunks are dropped, provided that their entries were
/// released to the disk log and no message of this turn refers to them. Not thread-safe.
/// </remarks>
internal sealed partial class LogSuffix
{
    internal const int DefaultCapacityBytes = 32 * 1024 * 1024;
    internal const int DefaultChunkBytes = 1024 * 1024;
    private const int FirstChunkBytes = 1024;
    private const int FirstPositions = 4;
    private const int StampOffset = RecordHeader.Bytes;

    private readonly uint _group;

    // The hard memory limit and the current one. _chunkBytes <= _limitBytes <= _capacityBytes.
    private long _capacityBytes;
    private long _limitBytes;

    /// <summary>The size of a full chunk. Only a chunk for a single larger record is bigger.</summary>
    private readonly int _chunkBytes;

    /// <summary>The term of every index from the base to the last entry, cached or not.</summary>
    private readonly TermRuns _terms = new();

    /// <summary>A ring indexed by serial number. _oldest to _newest are live; none if _oldest &gt; _newest.</summary>
    private SuffixChunk[] _chunks = [];

    // Serials are stored in 31 bits. They start just below the wrap, so that every run exercises it.
    private long _oldest = int.MaxValue;
    private long _newest = int.MaxValue - 1;

    // Empty full-size chunks for reuse, valid up to _spareCount.
    private byte[][] _spares = [];
    private int _spareCount;

    /// <summary>The size of all chunks, live and spare. At most the capacity.</summary>
    private long _heldBytes;

    /// <summary>The position of each cached entry, by index modulo the length: a power of two, or 0.</summary>
    private SuffixPosition[] _positions = [];

    /// <summary>Entries up to this index were staged for the disk and may be evicted. At most LastIndex.</summary>
    private ulong _released;

    /// <summary>This turn's messages refer to entries from this index on, so they must not be evicted.</summary>
    private ulong _pinned = ulong.MaxValue;

    /// <summary>Chunks up to this index may be reused before the memory limit is reached.</summary>
    private ulong _unneeded;

    /// <summary>The number of recent bytes that stay cached even if they are unneeded.</summary>
    private long _keptBytes = long.MaxValue;

    /// <summary>
    /// The number of turns that appended to the newest chunk, and the last index when this turn began.
    /// </summary>
    private int _fillTurns;
    private ulong _turnIndex;

    /// <param name="capacityBytes">The memory limit for records.</param>
    internal LogSuffix(uint group, int capacityBytes = DefaultCapacityBytes, int chunkBytes = DefaultChunkBytes)
    {
        Invariant.Holds(chunkBytes >= RecordHeader.SizeOf(EntryCodec.StampBytes));
        Invariant.Holds(capacityBytes >= chunkBytes);
        _group = group;
        _capacityBytes = capacityBytes;
        _limitBytes = capacityBytes;
        _chunkBytes = chunkBytes;
    }

    /// <summary>The configurations in this log. Each takes effect on append and is undone by truncation.</summary>
    internal ConfigurationLog Configurations { get; } = new();

    /// <summary>The index just before the log's first entry. Its term is known.</summary>
    internal ulong BaseIndex => _terms.BaseIndex;

    /// <summary>Last index of the log; the base when it is empty.</summary>
    internal ulong LastIndex => _terms.LastIndex;

    /// <summary>The term of the last entry, or of the base if the log is empty.</summary>
    internal ulong LastTerm => _terms.LastTerm;

    /// <summary>The records from this index to LastIndex are in memory. LastIndex + 1 if none are.</summary>
    internal ulong FirstCached { get; private set; } = 1;

    /// <summary>All entries from this index on are uncompressed application commands without session or key.</summary>
    internal ulong FastPathFrom { get; private set; } = 1;

    /// <summary>Bytes of memory held for records, never above the capacity.</summary>
    internal long HeldBytes => _heldBytes;

    /// <summary>Lowers the memory limit. The excess is freed as later entries are appended.</summary>
    internal void Limit(long bytes) => _limitBytes = long.Clamp(bytes, _chunkBytes, _capacityBytes);

    /// <summary>Sets how many bytes of unneeded entries stay cached. By default all do.</summary>
    internal void Keep(long bytes) => _keptBytes = bytes;

    /// <summary>Lifts the limit, and raises the capacity to a minimum, for appends that must not fail.</summary>
    internal void EnsureCapacity(long bytes) => _limitBytes = _capacityBytes = long.Max(_capacityBytes, bytes);

    /// <summary>The term of any index of the log, cached or not, and of its base. TermAt(0) is 0.</summary>
    internal ulong TermAt(ulong index) => _terms.TermAt(index);

    /// <summary>Whether the entry has this term. Trimmed entries are committed, so they always match.</summary>
    internal bool IsAt(ulong index, ulong term) => index < BaseIndex || TermAt(index) == term;

    /// <summary>See <see cref="TermRuns.LastAtMost"/>.</summary>
    internal ulong LastAtMost(ulong index, ulong term) => _terms.LastAtMost(index, term);

    /// <summary>Starts a turn and unpins the entries of the previous turn's messages.</summary>
    /// <param name="unneeded">No entry up to this index is expected to be read again.</param>
    internal void BeginTurn(ulong unneeded = 0)
    {
        _fillTurns += _turnIndex != LastIndex && _fillTurns < FillTurnsMin ? 1 : 0;
        (_pinned, _unneeded, _turnIndex) = (ulong.MaxValue, unneeded, LastIndex);
    }

    /// <summary>Keeps the entries from this index on in memory until the next turn, for an outgoing message.</summary>
    internal void Pin(ulong index) => _pinned = ulong.Min(_pinned, index);

    /// <summary>Encodes and appends an entry. Returns false if memory is full and nothing can be evicted.</summary>
    internal bool Append(
        ulong term, ulong stamp, EntryFlags flags, in EntryOrigin origin, ReadOnlySpan<byte> payload)
    {
        int size = EntryCodec.RecordSize(flags, payload.Length);
        if (!TryReserve(size, out Span<byte> target))
        {
            return false;
        }

        EntryCodec.Write(target, _group, LastIndex + 1, term, stamp, flags, origin, payload);
        Take(term, size);
        FastPathFrom = (flags & ~EntryFlags.Origin) == EntryFlags.None ? FastPathFrom : LastIndex + 1;
        if ((flags & EntryFlags.Configuration) != 0)
        {
            AdoptConfiguration(payload);
        }

        return true;
    }

    /// <summary>Copies in a validated record, from a leader's message or from disk during recovery.</summary>
    /// <param name="record">
    /// Header, body and padding of this group's next entry. A configuration in it must have passed
    /// <see cref="ConfigurationBody.TryRead"/>.
    /// </param>
    /// <returns>False if memory is full and nothing can be evicted.</returns>
    internal bool AppendRecord(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        Invariant.Holds(header.Type == RecordType.Entry);
        Invariant.Holds(header.Index == LastIndex + 1);
        Invariant.Holds(record.Length == RecordHeader.SizeOf(header.BodyLength));
        if (!TryReserve(record.Length, out Span<byte> target))
        {
            return false;
        }

        record.CopyTo(target);
        Take(header.Term, record.Length);
        FastPathFrom = EntryCodec.IsCommand(header) ? FastPathFrom : LastIndex + 1;
        if ((header.Flags & (ushort)EntryFlags.Configuration) != 0)
        {
            bool isEntry = EntryCodec.TryRead(header, record, out Entry entry);
            Invariant.Holds(isEntry);
            AdoptConfiguration(entry.Payload);
        }

        return true;
    }

    /// <summary>Recovery: records only the term of an entry on disk. No record may be cached yet.</summary>
    internal void AppendUncached(ulong index, ulong term)
    {
        Invariant.Holds(index == LastIndex + 1);
        Invariant.Holds(_oldest > _newest);
        _terms.Append(term);
        FirstCached = index + 1;
        FastPathFrom = index + 1;
        _released = index;
    }

    /// <summary>Allows evicting the entries up to an index, which have been staged for the disk.</summary>
    internal void ReleaseThrough(ulong index)
    {
        Invariant.Holds(index <= LastIndex);
        _released = ulong.Max(_released, index);
    }

    /// <summary>Frees the spare chunks and those whose entries were released.</summary>
    internal void ReleaseBuffers()
    {
        while (TryDropOldest())
        {
        }

        for (; _spareCount > 0; _spareCount--)
        {
            _heldBytes -= _chunkBytes;
        }

        _spares = [];
        if (_oldest > _newest)
        {
            Invariant.Holds(_heldBytes == 0);
            _positions = [];
            _chunks = [];
        }
    }

    /// <summary>Removes the entries after <paramref name="index"/>.</summary>
    internal void TruncateTo(ulong index)
    {
        Invariant.Holds(index <= LastIndex);
        if (index == LastIndex)
        {
            return;
        }

        if (index + 1 < FirstCached)
        {
            FirstCached = index + 1;
        }
        else if (index + 1 <= LastIndex)
        {
            // The first removed entry marks the new end of its chunk. Later chunks are dropped whole.
            SuffixPosition at = PositionOf(index + 1);
            ChunkAt(at.Serial).Used = at.Offset;
        }

        while (_oldest <= _newest && ChunkAt(_newest).First > index)
        {
            Drop(ref ChunkAt(_newest));
            _newest--;
        }

        _terms.TruncateTo(index);
        Configurations.TruncateTo(index);
        Holes.TruncateTo(index);
        _released = ulong.Min(_released, index);
        Invariant.Holds(FirstCached <= LastIndex + 1);
    }

    // Makes the index the new base. Call it only after the turn's messages have copied their entries.
    internal void TrimTo(ulong index)
    {
        _terms.TrimTo(index);
        Holes.Fill(1, index);
        while (_oldest <= _newest && ChunkLast(_oldest) <= index)
        {
            Drop(ref ChunkAt(_oldest));
            _oldest++;
        }

        FirstCached = ulong.Max(FirstCached, index + 1);
        _released = ulong.Max(_released, index);
        _pinned = ulong.MaxValue;
    }

    internal void SetBaseTerm(ulong term) => _terms.SetBaseTerm(term);

    internal void Reset(ulong index, ulong term)
    {
        while (_oldest <= _newest)
        {
            Drop(ref ChunkAt(_newest));
            _newest--;
        }

        _terms.Reset(index, term);
        FastPathFrom = index + 1;
        Holes.TruncateTo(0);
        Configurations.TruncateTo(0);
        FirstCached = index + 1;
        _released = index;
        _pinned = ulong.MaxValue;
    }

    /// <summary>The whole record of a cached entry; valid until the log changes.</summary>
    internal ReadOnlySpan<byte> Record(ulong index)
    {
        SuffixPosition at = PositionOf(index);
        return ChunkAt(at.Serial).Bytes.AsSpan(at.Offset, EndOf(index, at.Serial) - at.Offset);
    }

    /// <summary>The timestamp of a cached entry.</summary>
    internal ulong StampAt(ulong index)
    {
        SuffixPosition at = PositionOf(index);
        return BinaryPrimitives.ReadUInt64LittleEndian(
            ChunkAt(at.Serial).Bytes.AsSpan(at.Offset + StampOffset, sizeof(ulong)));
    }

    /// <summary>Bytes of the cached records above <paramref name="index"/>.</summary>
    internal long BytesAfter(ulong index)
    {
        ulong next = ulong.Max(index + 1, FirstCached);
        if (next > LastIndex)
        {
            return 0;
        }

        SuffixPosition at = PositionOf(next);
        ref SuffixChunk newest = ref ChunkAt(_newest);
        return newest.Position + newest.Used - ChunkAt(at.Serial).Position - at.Offset;
    }

    /// <summary>
    /// Finds the longest range that starts at <paramref name="from"/>, lies in one chunk and fits the limits, but has
    /// at least one entry. Returns false if that entry is not in memory.
    /// </summary>
    internal bool TryRange(ulong from, ulong last, int entriesMax, int bytesMax, out SuffixRange range)
    {
        Invariant.Holds(entriesMax > 0);
        range = default;
        if (from < FirstCached || from > LastIndex || from > last)
        {
            return false;
        }

        SuffixPosition at = PositionOf(from);
        ulong high = ulong.Min(ulong.Min(last, ChunkLast(at.Serial)), from + (ulong)entriesMax - 1);
        if (EndOf(high, at.Serial) - at.Offset > bytesMax)
        {
            high = LastWithin(from, high, at, bytesMax);
        }

        int length = EndOf(high, at.Serial) - at.Offset;
        range = new SuffixRange(from, (int)(high - from) + 1, at.Serial, at.Offset, length);
        return true;
    }

    /// <summary>The bytes of a range; valid until the log changes.</summary>
    internal ReadOnlySpan<byte> Bytes(scoped in SuffixRange range) =>
        ChunkAt(range.Serial).Bytes.AsSpan(range.Offset, range.Length);

    /// <summary>The bytes of an outbound message's entries; valid until the log changes.</summary>
    internal ReadOnlySpan<byte> Bytes(ulong first, int count)
    {
        ulong last = first + (ulong)count - 1;
        SuffixPosition at = PositionOf(first);
        Invariant.Holds(PositionOf(last).Serial == at.Serial);
        return ChunkAt(at.Serial).Bytes.AsSpan(at.Offset, EndOf(last, at.Serial) - at.Offset);
    }

    private void AdoptConfiguration(ReadOnlySpan<byte> payload)
    {
        bool isValid = ConfigurationBody.TryRead(payload, LastIndex, out Configuration configuration);
        Invariant.Holds(isValid);
        Configurations.Append(configuration);
    }

    private ulong LastWithin(ulong from, ulong high, SuffixPosition start, int bytesMax)
    {
        ulong low = from;
        while (low < high)
        {
            ulong middle = low + ((high - low + 1) / 2);
            if (EndOf(middle, start.Serial) - start.Offset <= bytesMax)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    private SuffixPosition PositionOf(ulong index)
    {
        Invariant.Holds(index >= FirstCached);
        Invariant.Holds(index <= LastIndex);
        return _positions[index & (ulong)(_positions.Length - 1)];
    }

    private int EndOf(ulong index, int serial) =>
        index == ChunkLast(serial) ? ChunkAt(serial).Used : PositionOf(index + 1).Offset;

    private ulong ChunkLast(long serial) =>
        (serial & int.MaxValue) == NewestSerial ? LastIndex : ChunkAt(serial + 1).First - 1;

    private int NewestSerial => (int)(_newest & int.MaxValue);

    private ref SuffixChunk ChunkAt(long serial) => ref _chunks[serial & (_chunks.Length - 1)];
}
