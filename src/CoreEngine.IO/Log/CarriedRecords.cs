using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// The last record of each kind that is not on a line (hard state, descriptor, peers, trim marks ...): what must be
/// written forward before the segment in which it stands is given up.
/// </summary>
/// <remarks>
/// Shard's thread only. One record per group, kind and, for peers, number: the newest counts, so an older one may go.
/// Bounded by the groups; a record of the same length overwrites in place, so elections allocate nothing.
/// </remarks>
internal sealed class CarriedRecords
{
    /// <summary>Of a hard state, and of a peer.</summary>
    private const int SmallBodyBytes = 16;

    /// <summary>Bit of a doubt's index (<see cref="RecordType.Doubt"/>).</summary>
    private const ulong DoubtOfEntries = 1;

    private readonly Dictionary<(uint Group, RecordType Type, ulong Key), Carried> _records = [];

    /// <summary>Takes note of a record at its place in the log.</summary>
    internal void Note(in RecordHeader header, ReadOnlySpan<byte> record, ulong lsn)
    {
        // Entries are on their line; what marks a place on it stands behind what it speaks of, and goes with it.
        if (header.Type is RecordType.Entry or RecordType.Truncate or RecordType.Seal or RecordType.Snapshot
            or RecordType.Repair)
        {
            return;
        }

        if (header.Type == RecordType.Tombstone)
        {
            RemoveGroup(header.Group);
        }

        ulong key = header.Type is RecordType.Peer or RecordType.Block or RecordType.Evidence ? header.Index : 0;
        if (!_records.TryGetValue((header.Group, header.Type, key), out Carried? carried))
        {
            carried = new Carried();
            _records.Add((header.Group, header.Type, key), carried);
        }

        carried.Lsn = lsn;
        carried.Set(record[..RecordHeader.SizeOf(header.BodyLength)]);
        if (header.Type == RecordType.HardState)
        {
            EndVoteDoubt(header.Group);
        }
    }

    private void RemoveGroup(uint group)
    {
        // Only HotStuff has several records of one type, so other groups need no search.
        if (_records.ContainsKey((group, RecordType.Safety, 0)) || _records.ContainsKey((group, RecordType.Block, 0)))
        {
            foreach ((_, RecordType type, ulong key) in _records.Keys)
            {
                Remove(type, key);
            }
        }

        foreach (RecordType type in Enum.GetValues<RecordType>())
        {
            Remove(type, 0);
        }

        void Remove(RecordType type, ulong key)
        {
            if (_records.Remove((group, type, key), out Carried? removed))
            {
                // A trim or repair may have queued it already.
                removed.Lsn = ulong.MaxValue;
            }
        }
    }

    /// <summary>A hard state is the last one again: a doubt that is written forward, behind it, must not speak of votes
    /// any more.</summary>
    private void EndVoteDoubt(uint group)
    {
        if (_records.TryGetValue((group, RecordType.Doubt, 0), out Carried? doubt))
        {
            ulong left = RecordHeader.Read(doubt.Bytes).Index & DoubtOfEntries;
            RecordHeader.Seal(doubt.Bytes, 0, RecordType.Doubt, 0, group, left, 0);
        }
    }

    /// <summary>Takes note of records that cannot be read. What a neighbour names of them takes the place of what stood
    /// before: an older hard state that is written forward, behind them, would count as the last one.</summary>
    internal void Lose(LogDamage damage)
    {
        if (damage.Lost is null)
        {
            // A newer hard state of any group may have stood there. Without one its vote is in doubt, which is safe.
            foreach ((uint Group, RecordType Type, ulong Key) key in _records.Keys)
            {
                _ = key.Type is RecordType.HardState or RecordType.Safety && _records.Remove(key);
            }

            return;
        }

        Span<byte> record = stackalloc byte[RecordHeader.SizeOf(SmallBodyBytes)];
        foreach (Run run in damage.Lost)
        {
            // A safety record cannot be rebuilt, and an older one would let the replica vote twice.
            _ = run.Type == RecordType.Safety && _records.Remove((run.Group, run.Type, 0));
            if (run.Type is RecordType.HardState or RecordType.Peer or RecordType.Trim or RecordType.Doubt
                or RecordType.Tombstone)
            {
                int length = run.Type is RecordType.HardState or RecordType.Peer ? SmallBodyBytes : 0;
                Span<byte> named = record[..RecordHeader.SizeOf(length)];
                WriteBody(record[RecordHeader.Bytes..], run);
                RecordHeader.Seal(named, length, run.Type, 0, run.Group, run.First, run.Term);
                Note(RecordHeader.Read(named), named, damage.Lsn);
            }
        }
    }

    /// <summary>Small bodies say nothing that their run does not: <c>u32 vote | u32 zero | u64 commit</c> of a hard
    /// state, <c>u32 replica | u32 zero | u64 incarnation</c> of a peer.</summary>
    private static void WriteBody(Span<byte> body, in Run run)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(body, run.Detail);
        BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], run.Type == RecordType.Peer ? run.Term : run.First);
    }

    /// <summary>Collects what stands before a position.</summary>
    internal void AddBefore(ulong lsn, Queue<Carried> found)
    {
        foreach (Carried carried in _records.Values)
        {
            if (carried.Lsn < lsn)
            {
                found.Enqueue(carried);
            }
        }
    }

    /// <summary>Collects what stands from one position up to another.</summary>
    internal void AddWithin(ulong lsn, ulong end, Queue<Carried> found)
    {
        foreach (Carried carried in _records.Values)
        {
            if (carried.Lsn >= lsn && carried.Lsn < end)
            {
                found.Enqueue(carried);
            }
        }
    }

    /// <summary>A record and where it stands now; both change when a newer one comes.</summary>
    internal sealed class Carried
    {
        private byte[] _buffer = [];
        private int _length;

        internal Span<byte> Bytes => _buffer.AsSpan(0, _length);

        internal ulong Lsn { get; set; }

        internal void Set(ReadOnlySpan<byte> record)
        {
            if (_buffer.Length < record.Length)
            {
                _buffer = new byte[int.Max(record.Length, 2 * _buffer.Length)];
            }

            record.CopyTo(_buffer);
            _length = record.Length;
        }
    }
}
