using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>The canonical encoding of a session table: equal tables give equal bytes.</summary>
internal static class SessionTableCodec
{
    internal const uint Version = 1;
    internal const uint SignedVersion = 2;

    /// <summary>A bit beside the version: the header ends with the <see cref="KeyClock"/>.</summary>
    internal const uint HasClock = 0x80;

    /// <summary>Another such bit: <see cref="SessionTable.ErasedAt"/> follows.</summary>
    internal const uint HasErasure = 0x40;

    /// <summary>Writes the whole table. Call it only between batches.</summary>
    internal static void Write(SessionTable table, IBufferWriter<byte> target)
    {
        for (var section = new SessionSection(table); !section.IsAtEnd;)
        {
            target.Advance(section.Read(target.GetSpan()));
        }
    }

    internal static bool TryRead(ReadOnlySpan<byte> source, out SessionTable table, out string reason) =>
        TryRead(new Queue<byte[]>([source.ToArray()]), out table, out reason);

    /// <summary>Reads what a <see cref="SessionSection"/> produced.</summary>
    /// <param name="source">Emptied as the table grows, because both may not fit in memory.</param>
    /// <param name="reason">What is wrong; empty when the result is true.</param>
    /// <returns>False when the bytes are not exactly one table.</returns>
    internal static bool TryRead(Queue<byte[]> source, out SessionTable table, out string reason)
    {
        table = new SessionTable();
        var reader = new Fields(source);
        bool isValid = TryReadHeader(ref reader, table, out int sessions, out int keys);
        ulong keyTail = reader.U64();
        isValid &= reader.IsValid && keyTail <= long.MaxValue;
        for (int i = 0; i < sessions && isValid; i++)
        {
            isValid = TryReadSession(ref reader, table);
        }

        if (isValid)
        {
            table.Keys.Replies.Restore(keyTail);
        }

        ulong position = 0;
        for (int i = 0; i < keys && isValid; i++)
        {
            isValid = TryReadKey(ref reader, table, ref position);
        }

        isValid = isValid && reader.IsValid && reader.IsAtEnd;
        reason = isValid ? "" : "the session table in the snapshot is cut off or contradicts itself";
        return isValid;
    }

    private static bool TryReadHeader(ref Fields reader, SessionTable table, out int sessions, out int keys)
    {
        uint format = reader.U32();
        (uint version, int scale, int replyScale) = (format & 0x3F, (int)((format >> 8) & 0xFF), (int)(format >> 16));
        table.IsSigned = reader.IsSigned = version == SignedVersion;
        sessions = (int)uint.Min(reader.U32(), int.MaxValue);
        keys = (int)uint.Min(reader.U32(), int.MaxValue);
        table.SweptAt = reader.U32();
        bool hasClock = (format & HasClock) != 0;
        table.Clock = hasClock ? new(reader.U64(), reader.U64()) : default;
        if (!TryReadErasure(ref reader, table, format))
        {
            return false;
        }

        if (scale > KeyCapacity.ScaleMax || replyScale > scale || hasClock != table.Clock.IsRunning)
        {
            return false;
        }

        table.Keys.Scale = scale;
        table.Keys.GrowReplies(replyScale);
        return (table.IsSigned || (version == Version && (scale > 0 || table.SweptAt == 0)))
            && sessions <= Limits.SessionsMax && keys <= table.Keys.Free;
    }

    private static bool TryReadErasure(ref Fields reader, SessionTable table, uint format) =>
        (format & HasErasure) == 0 || (table.ErasedAt = reader.U64()) != 0;

    private static bool TryReadSession(ref Fields reader, SessionTable table)
    {
        ulong owner = reader.IfSigned();
        ulong id = reader.U64();
        ulong timeoutMs = reader.U64();
        ulong lastStamp = reader.U64();
        ulong highest = reader.U64();
        ulong tail = reader.U64();
        ulong count = reader.U64();
        bool isValid = reader.IsValid
            && timeoutMs is >= Limits.SessionTimeoutMsMin and <= Limits.SessionTimeoutMsMax
            && owner >> 32 <= 1
            && count <= Limits.SessionWindow
            && tail <= long.MaxValue;
        if (!isValid)
        {
            return false;
        }

        var session = new ClientSession(id, (uint)timeoutMs)
        {
            LastStamp = lastStamp,
            Signer = unchecked((uint)owner),
            IsPinned = owner > uint.MaxValue,
        };
        session.Restore(highest, tail);
        ulong before = 0;
        for (ulong i = 0; i < count; i++)
        {
            if (!TryReadTaken(ref reader, session.Replies, out TakenSequence taken)
                || taken.Sequence <= before || taken.Sequence > highest || session.IsForgotten(taken.Sequence))
            {
                return false;
            }

            before = taken.Sequence;
            session.Restore(taken);
        }

        return table.Restore(session);
    }

    /// <param name="position">The position of the last cached reply. Positions must not decrease.</param>
    private static bool TryReadKey(ref Fields reader, SessionTable table, ref ulong position)
    {
        ulong signer = reader.IfSigned();
        ulong high = reader.U64();
        ulong low = reader.U64();
        ulong forgetIndex = reader.U64();
        ulong forgetMs = reader.U64();
        bool isRead = TryReadTaken(ref reader, table.Keys.Replies, out TakenSequence taken);
        ulong before = position;
        position = isRead && table.Keys.Replies.Holds(taken.ReplyPosition) ? taken.ReplyPosition : position;
        return isRead
            && position >= before
            && taken.Sequence == 1
            && forgetIndex >= taken.Index && forgetIndex - taken.Index <= uint.MaxValue
            && signer <= uint.MaxValue
            && !table.Keys.TryFind(high, low, out _)
            && table.Keys.TryAdd(new TakenKey(high, low, forgetIndex, forgetMs, taken, (uint)signer));
    }

    private static bool TryReadTaken(ref Fields reader, ReplyRing ring, out TakenSequence taken)
    {
        ulong fingerprint = reader.IfSigned();
        ulong sequence = reader.U64();
        ulong index = reader.U64();
        ulong term = reader.U64();
        uint checksum = reader.U32();
        uint replyChecksum = reader.U32();
        ulong position = reader.U64();
        uint length = reader.U32();
        uint held = reader.U32();
        taken = default;
        bool isPlaced = position == ReplyRing.NotKept || position <= ring.Tail;
        if (!reader.IsValid || !isPlaced || length > Limits.ReplyBytesMax || held > 1
            || (held == 1) != ring.Holds(position))
        {
            return false;
        }

        taken = new TakenSequence(sequence, index, term, checksum, (int)length, position, replyChecksum, fingerprint);
        if (held == 0)
        {
            return true;
        }

        ReadOnlySpan<byte> reply = reader.Bytes((int)length);
        bool isValid = reader.IsValid && position + length <= ring.Tail && Crc32C.Compute(reply) == replyChecksum;
        if (isValid)
        {
            ring.Restore(position, reply);
        }

        return isValid;
    }

    /// <summary>Reads consecutive fields. Past the end it returns zeros and becomes invalid.</summary>
    private ref struct Fields(Queue<byte[]> source)
    {
        private ReadOnlySpan<byte> _rest;

        internal bool IsValid { get; private set; } = true;

        internal readonly bool IsAtEnd => _rest.IsEmpty && source.Count == 0;

        internal bool IsSigned { get; set; }

        internal ulong IfSigned() => IsSigned ? U64() : 0;

        internal uint U32() =>
            BinaryPrimitives.TryReadUInt32LittleEndian(Bytes(sizeof(uint)), out uint value) ? value : 0;

        internal ulong U64() =>
            BinaryPrimitives.TryReadUInt64LittleEndian(Bytes(sizeof(ulong)), out ulong value) ? value : 0;

        internal ReadOnlySpan<byte> Bytes(int length)
        {
            if (_rest.Length >= length)
            {
                return Take(length);
            }

            byte[] joined = new byte[length];
            for (Span<byte> missing = joined; !missing.IsEmpty;)
            {
                if (IsAtEnd)
                {
                    IsValid = false;
                    return default;
                }

                _rest = _rest.IsEmpty ? source.Dequeue() : _rest;
                ReadOnlySpan<byte> part = Take(int.Min(missing.Length, _rest.Length));
                part.CopyTo(missing);
                missing = missing[part.Length..];
            }

            return joined;
        }

        private ReadOnlySpan<byte> Take(int length)
        {
            ReadOnlySpan<byte> taken = _rest[..length];
            _rest = _rest[length..];
            return taken;
        }
    }
}
