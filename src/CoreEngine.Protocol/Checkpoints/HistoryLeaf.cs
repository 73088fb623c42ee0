using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

internal enum LeafItem : byte
{
    Command = 0,
    CompressedCommand = 1,

    /// <summary>One of the engine's own entries. Its payload may differ between replicas and is left out.</summary>
    Internal = 2,

    /// <summary>Not an entry: the term of the entries that follow.</summary>
    Term = 3,
}

/// <summary>Consecutive log entries in the compact form that is hashed.</summary>
/// <remarks>A 16-byte command takes 17 bytes here and 56 in the log, and hashing is most of the cost of signing.
/// </remarks>
internal sealed class HistoryLeaf
{
    internal const int TargetBytes = 8 * 1024;
    internal const int BytesMax = TargetBytes + Limits.RecordBodyBytesMax + (2 * Varint.BytesMax);

    private const byte LeafPrefix = 0;
    private const int KindBits = 2;
    private const ulong KindMask = (1 << KindBits) - 1;

    private readonly ByteBuffer _bytes = new();
    private ulong _term;

    internal HistoryLeaf(ulong first) => Restart(first);

    internal ulong First { get; private set; }

    /// <summary>The index of the next entry to add.</summary>
    internal ulong Next { get; private set; }

    internal bool IsFull => _bytes.Length >= TargetBytes;

    internal ReadOnlySpan<byte> Bytes => _bytes.Written;

    /// <summary>Returns a copy that can be extended, or null if the bytes are malformed.</summary>
    internal static HistoryLeaf? Read(ReadOnlySpan<byte> source)
    {
        var reader = new ByteReader(source);
        if (!TryReadHeader(ref reader, out ulong first))
        {
            return null;
        }

        var leaf = new HistoryLeaf(first);
        leaf._bytes.Raw(reader.Rest);
        for (; !reader.IsAtEnd; leaf.Next++)
        {
            if (!TryReadEntry(ref reader, ref leaf._term, out _, out _))
            {
                return null;
            }
        }

        return leaf;
    }

    /// <summary>Finds an application command in an encoded leaf.</summary>
    internal static bool TryFindCommand(
        ReadOnlySpan<byte> source, ulong index, out ulong term, out LeafItem kind, out ReadOnlySpan<byte> payload)
    {
        term = 0;
        kind = LeafItem.Internal;
        payload = default;
        var reader = new ByteReader(source);
        bool isValid = TryReadHeader(ref reader, out ulong next);
        for (; isValid && next <= index; next++)
        {
            isValid = TryReadEntry(ref reader, ref term, out kind, out payload);
        }

        return isValid && kind != LeafItem.Internal;
    }

    /// <summary>Returns a leaf that has only one command of an encoded leaf.</summary>
    internal static byte[] Isolate(ReadOnlySpan<byte> source, ulong index)
    {
        Invariant.Holds(TryFindCommand(source, index, out ulong term, out LeafItem kind, out var payload));
        var leaf = new HistoryLeaf(index);
        leaf.Write(term, kind, payload);
        return leaf.Bytes.ToArray();
    }

    internal void Restart(ulong first)
    {
        First = first;
        Next = first;
        _term = 0;
        _bytes.Clear();
        _bytes.Byte(LeafPrefix);
        _bytes.Varint(first);
    }

    /// <summary>Adds the first of some valid records and returns its size.</summary>
    internal int Add(ReadOnlySpan<byte> records, out LeafItem kind)
    {
        Invariant.Holds(RecordHeader.IndexOf(records) == Next);
        kind = EntryCodec.TryReadCommand(records, out int size, out ReadOnlySpan<byte> payload)
            ? LeafItem.Command
            : Classify(records, out payload);
        Write(RecordHeader.TermOf(records), kind, payload);
        return size;
    }

    /// <summary>Does what <see cref="Add"/> does for a run of plain commands in the leaf's current term, and stops
    /// before the leaf is full. Returns the size of the records added.</summary>
    internal int AddCommands(ReadOnlySpan<byte> records, out int count)
    {
        int size = records.Length;
        int added = 0;
        Span<byte> free = _bytes.Take(TargetBytes - _bytes.Length);
        while (!records.IsEmpty && RecordHeader.TermOf(records) == _term
            && EntryCodec.TryReadCommand(records, out int recordSize, out ReadOnlySpan<byte> command)
            && command.Length + Varint.BytesMax < free.Length)
        {
            free = free[Varint.Write(free, (ulong)command.Length << KindBits)..];
            command.CopyTo(free);
            free = free[command.Length..];
            records = records[recordSize..];
            added++;
        }

        _bytes.Truncate(TargetBytes - free.Length);
        Next += (ulong)added;
        count = added;
        return size - records.Length;
    }

    private void Write(ulong term, LeafItem kind, ReadOnlySpan<byte> payload)
    {
        Next++;
        if (term != _term)
        {
            _term = term;
            _bytes.Byte((byte)LeafItem.Term);
            _bytes.Varint(_term);
        }

        _bytes.Varint(((ulong)payload.Length << KindBits) | (ulong)kind);
        _bytes.Raw(payload);
    }

    private static LeafItem Classify(ReadOnlySpan<byte> records, out ReadOnlySpan<byte> payload)
    {
        bool isCommand = EntryCodec.TryRead(RecordHeader.Read(records), records, out Entry entry)
            && (entry.Flags & EntryFlags.OwnMask) == 0
            && (entry.Flags & EntryFlags.Key) != EntryFlags.SessionControl;
        payload = isCommand ? entry.Payload : default;
        return !isCommand ? LeafItem.Internal
            : (entry.Flags & EntryFlags.Packed) != 0 ? LeafItem.CompressedCommand
            : LeafItem.Command;
    }

    private static bool TryReadHeader(ref ByteReader reader, out ulong first)
    {
        first = 0;
        return reader.TryByte(out byte prefix) && prefix == LeafPrefix
            && reader.TryVarint(out first) && first is > 0 and <= long.MaxValue;
    }

    private static bool TryReadEntry(
        scoped ref ByteReader reader, scoped ref ulong term, out LeafItem kind, out ReadOnlySpan<byte> payload)
    {
        payload = default;
        bool isValid = reader.TryVarint(out ulong tag)
            && (tag != (ulong)LeafItem.Term || (reader.TryVarint(out term) && reader.TryVarint(out tag)));
        kind = (LeafItem)(tag & KindMask);
        return isValid && kind != LeafItem.Term && tag >> KindBits <= BytesMax
            && reader.TryTake((int)(tag >> KindBits), out payload);
    }
}
