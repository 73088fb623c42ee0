using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Log;

/// <summary>Unreadable entries and the copies that repair them.</summary>
internal sealed partial class LogSuffix
{
    // The repair marker and records of the latest batch of copies, valid up to _copiesLength.
    private byte[] _copies = [];
    private int _copiesLength;

    /// <summary>The unreadable entries. Their terms are still known.</summary>
    internal LogHoles Holes { get; } = new();

    /// <summary>Recovery: appends unreadable entries. Cached records must be contiguous, so all are dropped.</summary>
    internal void AppendLost(in Hole hole)
    {
        Invariant.Holds(hole.First == LastIndex + 1);
        while (_oldest <= _newest)
        {
            Drop(ref ChunkAt(_oldest));
            _oldest++;
        }

        for (ulong index = hole.First; index <= hole.Last; index++)
        {
            _terms.Append(hole.Term);
        }

        FirstCached = LastIndex + 1;
        FastPathFrom = LastIndex + 1;
        _released = LastIndex;
        Holes.Add(hole);
    }

    /// <summary>Recovery: extends the log backwards by entries that count as unreadable until their hole is filled.
    /// </summary>
    internal void PrependLost(in Hole hole)
    {
        Invariant.Holds(hole.Last == BaseIndex);
        _terms.Prepend(hole.First, hole.Term);
        Holes.Add(hole);
    }

    /// <summary>Buffers copies of lost entries, preceded by a repair marker, until they are written.</summary>
    internal void KeepCopies(ulong first, ulong last, ReadOnlySpan<byte> records)
    {
        int length = RecordHeader.Bytes + records.Length;
        if (_copies.Length < length)
        {
            _copies = new byte[length];
        }

        _copiesLength = length;
        Span<byte> marker = _copies.AsSpan(0, RecordHeader.Bytes);
        RecordHeader.Seal(marker, 0, RecordType.Repair, RepairFlags.Copies, _group, first, last);
        records.CopyTo(_copies.AsSpan(RecordHeader.Bytes));
    }

    /// <summary>Fills the hole once the copies are durable.</summary>
    internal void FillFromCopies(ulong first, ulong last)
    {
        ReadOnlySpan<byte> rest = Copies[RecordHeader.Bytes..];
        while (RecordHeader.TryRead(rest, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            AdoptFromCopy(header, record);
            rest = rest[record.Length..];
        }

        Holes.Fill(first, last);
    }

    /// <summary>Adds the configuration that a repaired entry contains, if any.</summary>
    internal void AdoptFromCopy(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        bool mayHoldOne = (header.Flags & (ushort)EntryFlags.Configuration) != 0
            && header.Index <= LastIndex
            && header.Index >= BaseIndex
            && TermAt(header.Index) == header.Term;
        if (mayHoldOne
            && EntryCodec.TryRead(header, record, out Entry entry)
            && ConfigurationBody.TryRead(entry.Payload, header.Index, out Configuration configuration))
        {
            Configurations.Insert(configuration);
        }
    }

    /// <summary>The buffered marker and copies, which must be appended in one write.</summary>
    internal ReadOnlySpan<byte> Copies => _copies.AsSpan(0, _copiesLength);
}
