using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>Encodes the fields that requests, replies and chunks share.</summary>
internal static class StoreWire
{
    internal const byte Version = 1;

    private const byte Unbounded = 0;
    private const byte Bounded = 1;
    private const byte SingleKey = 2;

    internal static void WriteKey(this IBufferWriter<byte> writer, StoreKey key) => writer.WriteBytes(key.Span);

    internal static StoreKey ReadKey(this ref WireReader reader) => new(reader.ReadBytes(StoreLimits.KeyBytesMax));

    /// <summary>Reads a bound of a range, which can be the successor of the longest key.</summary>
    internal static StoreKey ReadBound(this ref WireReader reader) =>
        new(reader.ReadBytes(StoreLimits.KeyBytesMax + 1));

    internal static void WriteRange(this IBufferWriter<byte> writer, KeyRange range)
    {
        writer.WriteKey(range.Start);
        byte kind = range.End is null ? Unbounded : range.IsSingleKey ? SingleKey : Bounded;
        writer.WriteByte(kind);
        if (kind == Bounded)
        {
            writer.WriteKey(range.End.GetValueOrDefault());
        }
    }

    /// <summary>Reads a range, which must not be empty.</summary>
    internal static KeyRange ReadRange(this ref WireReader reader)
    {
        StoreKey start = reader.ReadBound();
        KeyRange range = reader.ReadVarint(SingleKey) switch
        {
            SingleKey => KeyRange.Of(start),
            Bounded => new KeyRange(start, reader.ReadBound()),
            _ => new KeyRange(start, null),
        };
        reader.Require(!range.IsEmpty);
        return range;
    }

    internal static ulong ReadTimestamp(this ref WireReader reader) => reader.ReadVarint(HybridTime.Max);

    internal static void WriteValue(this IBufferWriter<byte> writer, byte[]? value)
    {
        writer.WriteBool(value is not null);
        if (value is not null)
        {
            writer.WriteBytes(value);
        }
    }

    internal static byte[]? ReadValue(this ref WireReader reader) =>
        reader.ReadBool() ? reader.ReadBytes(StoreLimits.ValueBytesMax).ToArray() : null;

    internal static void WriteKeyWrite(this IBufferWriter<byte> writer, KeyWrite write) =>
        writer.Advance(PutKeyWrite(writer.GetSpan(write.WireBytesMax), write));

    /// <summary>Writes a list in one piece: a buffer that doubled its way to a full page would end on the large object
    /// heap.</summary>
    /// <param name="writer">The buffer.</param>
    /// <param name="writes">The list.</param>
    /// <param name="laterBytes">Space to reserve for the fields that follow.</param>
    internal static void WriteKeyWrites(this IBufferWriter<byte> writer, IReadOnlyList<KeyWrite> writes, int laterBytes)
    {
        (int count, int bytes, int length) = (writes.Count, laterBytes, 0);
        for (int i = 0; i < count; i++)
        {
            bytes += writes[i].WireBytesMax;
        }

        writer.WriteCount(count);
        Span<byte> target = writer.GetSpan(bytes);
        for (int i = 0; i < count; i++)
        {
            length += PutKeyWrite(target[length..], writes[i]);
        }

        writer.Advance(length);
    }

    internal static KeyWrite ReadKeyWrite(this ref WireReader reader) => new(reader.ReadKey(), reader.ReadValue());

    internal static void WriteCheck(this IBufferWriter<byte> writer, RangeCheck check)
    {
        writer.WriteRange(check.Range);
        writer.WriteVarint(check.Since);
    }

    internal static RangeCheck ReadCheck(this ref WireReader reader) => new(reader.ReadRange(), reader.ReadTimestamp());

    internal static void WriteId(this IBufferWriter<byte> writer, RequestId id)
    {
        writer.WriteKey(id.Anchor);
        writer.WriteVarint(id.Timestamp);
        writer.WriteUInt64(id.Nonce);
    }

    internal static RequestId ReadId(this ref WireReader reader) =>
        new(reader.ReadKey(), reader.ReadTimestamp(), reader.ReadUInt64());

    internal static void WriteOwner(this IBufferWriter<byte> writer, LockOwner owner)
    {
        writer.WriteId(owner.Id);
        writer.WriteUInt64(owner.Hash);
    }

    internal static LockOwner ReadOwner(this ref WireReader reader) => new(reader.ReadId(), reader.ReadUInt64());

    internal static void WriteEntry(this IBufferWriter<byte> writer, EntryCoordinate entry)
    {
        writer.WriteVarint(entry.Group);
        writer.WriteVarint(entry.Term);
        writer.WriteVarint(entry.Index);
    }

    internal static EntryCoordinate ReadEntry(this ref WireReader reader) =>
        new((uint)reader.ReadVarint(uint.MaxValue), reader.ReadVarint(), reader.ReadVarint());

    internal static void WriteLock(this IBufferWriter<byte> writer, KeyLock held)
    {
        writer.WriteOwner(held.Owner);
        writer.WriteRange(held.Range);
        writer.WriteVarint(held.Timestamp);
        writer.WriteBool(held.IsIntent);
        writer.WriteValue(held.Value);
    }

    internal static KeyLock ReadLock(this ref WireReader reader)
    {
        var held = new KeyLock(
            reader.ReadOwner(), reader.ReadRange(), reader.ReadTimestamp(), reader.ReadBool(), reader.ReadValue());
        reader.Require(held.IsIntent ? held.Range.IsSingleKey : held.Value is null);
        return held;
    }

    internal static void WriteDecision(this IBufferWriter<byte> writer, Decision decision)
    {
        writer.WriteOwner(decision.Owner);
        writer.WriteByte((byte)decision.Status);
        writer.WriteVarint(decision.Timestamp);
        writer.WriteEntry(decision.Entry);
        writer.WriteList(decision.Prepares, WriteEntry);
        writer.WriteBool(decision.Unfinished.HasValue);
        if (decision.Unfinished is { } range)
        {
            writer.WriteRange(range);
        }
    }

    internal static Decision ReadDecision(this ref WireReader reader) => new(
        reader.ReadOwner(),
        (StoreStatus)reader.ReadVarint((ulong)StoreStatus.TooOld),
        reader.ReadTimestamp(),
        reader.ReadEntry(),
        reader.ReadList(StoreLimits.ParticipantsMax, ReadEntry),
        reader.ReadBool() ? reader.ReadRange() : null);

    private static int PutKeyWrite(Span<byte> target, KeyWrite write)
    {
        int length = WireWriter.PutBytes(target, write.Key.Span);
        target[length++] = write.Value is null ? (byte)0 : (byte)1;
        return length + (write.Value is null ? 0 : WireWriter.PutBytes(target[length..], write.Value));
    }
}
