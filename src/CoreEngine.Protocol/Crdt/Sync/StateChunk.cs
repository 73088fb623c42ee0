using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// A chunk of a state transfer: <c>u64 transfer | u64 from | u64 to | entries</c>. It holds every requested entry with
/// a dot in (from, to], in the format of <see cref="StateWriter"/>.
/// </summary>
internal static class StateChunk
{
    /// <summary>Writes the header.</summary>
    /// <returns>The offset of <c>to</c>, for <see cref="WriteEnd"/>.</returns>
    internal static int WriteHead(ByteBuffer target, ulong transfer, ulong from)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), transfer);
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), from);
        int end = target.Length;
        target.Take(sizeof(ulong)).Clear();
        return end;
    }

    /// <summary>Fills in <c>to</c> after the entries are written.</summary>
    internal static void WriteEnd(ByteBuffer target, int position, ulong to) =>
        BinaryPrimitives.WriteUInt64LittleEndian(target.Open(position, sizeof(ulong)), to);

    /// <summary>Reads the bounds that follow the transfer ID.</summary>
    internal static bool TryReadHead(scoped ref ByteReader reader, out ulong from, out ulong to)
    {
        from = 0;
        to = 0;
        if (!reader.TryTake(2 * sizeof(ulong), out ReadOnlySpan<byte> ends))
        {
            return false;
        }

        from = BinaryPrimitives.ReadUInt64LittleEndian(ends);
        to = BinaryPrimitives.ReadUInt64LittleEndian(ends[sizeof(ulong)..]);
        return from < to;
    }

    /// <summary>Whether every entry is valid for its kind, and the dots ascend within the bounds.</summary>
    internal static bool AreValid(ReadOnlySpan<byte> entries, ulong from, ulong to, ulong maxTimestamp)
    {
        var reader = new ByteReader(entries);
        var paths = new List<(int At, int Length)>();
        ulong last = 0;
        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out ulong gap) || !reader.TryVarint(out ulong number) || number > (ulong)paths.Count)
            {
                return false;
            }

            if (number == (ulong)paths.Count)
            {
                int at = reader.Position;
                if (!ObjectPath.TryRead(ref reader, out ReadOnlySpan<byte> path))
                {
                    return false;
                }

                paths.Add((at, path.Length));
            }

            ulong dot = unchecked(last + (ulong)Varint.UnZigZag(gap));
            if (dot <= last || dot <= from || dot > to || (dot & Dot.SequenceMax) == 0
                || !reader.TryByte(out byte mark)
                || !reader.TryBytes(CrdtLimits.ElementBytesMax, out ReadOnlySpan<byte> element)
                || !reader.TryBytes(CrdtLimits.StoredValueBytesMax, out ReadOnlySpan<byte> value))
            {
                return false;
            }

            last = dot;
            ReadOnlySpan<byte> owner = entries.Slice(paths[(int)number].At, paths[(int)number].Length);
            int actor = (int)(dot >> Dot.SequenceBits);
            if (!EntryRules.IsValid(ObjectPath.KindOf(owner), actor, mark, element, value, maxTimestamp))
            {
                return false;
            }
        }

        return true;
    }
}
