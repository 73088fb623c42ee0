using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// The newest record of each kind other than entries (hard state, descriptor, peer, trim marker and so on). These are
/// carried forward, that is, appended again, before their segment is deleted.
/// </summary>
/// <remarks>
/// Shard's thread only. Holds one record per group and type, or per index for peers, blocks and evidence. Buffers are
/// reused, so elections allocate nothing.
/// </remarks>
internal sealed class CarriedRecords
{
    /// <summary>The body size of a hard state or peer record.</summary>
    private const int SmallBodyBytes = 16;

    /// <summary>The bit in the index of a <see cref="RecordType.Doubt"/> record for possibly lost entries.</summary>
    private const ulong EntriesLostBit = 1;

    private readonly Dictionary<(uint Group, RecordType Type, ulong Key), Carried> _records = [];

    /// <summary>Remembers a record and its LSN, replacing the previous one of its kind.</summary>
    internal void Record(in RecordHeader header, ReadOnlySpan<byte> record, ulong lsn)
    {
        // The index tracks entries. These markers follow the entries that they refer to, and are deleted with them.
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
            ClearVoteLoss(header.Group);
        }
        else if (header.Type == RecordType.Doubt && (header.Index & ~EntriesLostBit) != 0)
        {
            // The vote may be lost. Carried forward past this record, an older hard state would seem to settle it.
            Remove(header.Group, RecordType.HardState, 0);
        }
    }

    internal Carried? FindBlock(uint group, uint slot) => _records.GetValueOrDefault((group, RecordType.Block, slot));

    private void RemoveGroup(uint group)
    {
        // Only HotStuff has several records of one type, so other groups need no search.
        if (_records.ContainsKey((group, RecordType.Safety, 0)) || _records.ContainsKey((group, RecordType.Block, 0)))
        {
            foreach ((_, RecordType type, ulong key) in _records.Keys)
            {
                Remove(group, type, key);
            }
        }

        foreach (RecordType type in Enum.GetValues<RecordType>())
        {
            Remove(group, type, 0);
        }
    }

    private void Remove(uint group, RecordType type, ulong key)
    {
        if (_records.Remove((group, type, key), out Carried? removed))
        {
            // A trim or repair may have queued it already.
            removed.Lsn = ulong.MaxValue;
        }
    }

    /// <summary>
    /// A new hard state settles the vote. Clears the vote bit of the state-loss record, which may later be carried
    /// forward past that hard state.
    /// </summary>
    private void ClearVoteLoss(uint group)
    {
        if (_records.TryGetValue((group, RecordType.Doubt, 0), out Carried? stateLoss))
        {
            ulong left = RecordHeader.Read(stateLoss.Bytes).Index & EntriesLostBit;
            RecordHeader.Seal(stateLoss.Bytes, 0, RecordType.Doubt, 0, group, left, 0);
        }
    }

    /// <summary>
    /// Replaces remembered records with the lost ones that run lists describe. Otherwise an older hard state could be
    /// carried forward past the lost one and count as the newest.
    /// </summary>
    internal void RecordLoss(LogCorruption corruption)
    {
        if (corruption.Lost is null)
        {
            // Any group may have lost a newer hard state. Without one its vote counts as possibly lost, which is safe.
            foreach ((uint Group, RecordType Type, ulong Key) key in _records.Keys)
            {
                _ = key.Type is RecordType.HardState or RecordType.Safety && _records.Remove(key);
            }

            return;
        }

        Span<byte> record = stackalloc byte[RecordHeader.SizeOf(SmallBodyBytes)];
        foreach (Run run in corruption.Lost)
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
                Record(RecordHeader.Read(named), named, corruption.Lsn);
            }
        }
    }

    /// <summary>
    /// Rebuilds a body from its run: <c>u32 vote | u32 zero | u64 commit</c> for a hard state, <c>u32 replica | u32
    /// zero | u64 incarnation</c> for a peer.
    /// </summary>
    private static void WriteBody(Span<byte> body, in Run run)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(body, run.Detail);
        BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], run.Type == RecordType.Peer ? run.Term : run.First);
    }

    /// <summary>Collects the records stored before an LSN.</summary>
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

    /// <summary>Collects the records stored in [lsn, end).</summary>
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

    /// <summary>A record and the LSN of its batch; a newer record overwrites both.</summary>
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
