using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What a medium gives back after a crash.</summary>
internal static class LogTargets
{
    private const int SuperblockBodyBytes = 128;

    private static readonly SegmentGeneration Life = new(7);

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("records", Records, [Entries(3, 16), Entries(1, 0)], SealRecords),
        new("batch", Batch, [Stream(Entries(3, 16), 3), Stream(Pack(4), 4), Stream(Entries(2, 5000), 2)], SealBatch),
        new("page", Page, [new byte[LogFormat.PageBytes], SealedPage()]),
        new("superblock", SuperblockFile, [SuperblockBodies()]),
    ];

    /// <summary>Records one behind the other, as a segment or a frame has them.</summary>
    internal static byte[] Entries(int count, int payload)
    {
        int size = RecordHeader.SizeOf(EntryPack.TimestampBytes + payload);
        byte[] records = new byte[count * size];
        for (int i = 0; i < count; i++)
        {
            EntryCodec.WriteCommand(records.AsSpan(i * size, size), 1, 5 + (ulong)i, 2, 9, new byte[payload]);
        }

        return records;
    }

    /// <summary>Makes the checksums right of all records that have a possible length.</summary>
    internal static void SealRecords(Span<byte> rest)
    {
        while (rest.Length >= RecordHeader.Bytes)
        {
            RecordHeader header = RecordHeader.Read(rest);
            if (header.BodyLength < 0 || header.BodyLength > rest.Length
                || RecordHeader.SizeOf(header.BodyLength) > rest.Length)
            {
                return;
            }

            int size = RecordHeader.SizeOf(header.BodyLength);
            RecordHeader.Seal(
                rest[..size], header.BodyLength, header.Type, header.Flags, header.Group, header.Index, header.Term,
                header.Codec);
            rest = rest[size..];
        }
    }

    private static bool Records(ReadOnlySpan<byte> rest)
    {
        int count = 0;
        while (RecordHeader.TryRead(rest, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            count += EntryCodec.TryRead(header, record, out _) ? 1 : 0;
            rest = rest[record.Length..];
        }

        return count > 0;
    }

    /// <summary>The input is the stream of a batch: the pages around it are put there, sound ones.</summary>
    private static bool Batch(ReadOnlySpan<byte> stream)
    {
        var assembler = new BatchAssembler();
        assembler.Begin(LogFormat.FirstLsn, in Life);
        byte[] page = new byte[LogFormat.PageBytes];
        while (!assembler.IsComplete)
        {
            page.AsSpan().Clear();
            int length = int.Min(stream.Length, LogFormat.StreamBytes);
            stream[..length].CopyTo(page.AsSpan(LogFormat.TagBytes));
            stream = stream[length..];
            _ = IO.Log.Page.Seal(page, in Life, assembler.NextLsn);
            assembler.Add(page);
        }

        if (!assembler.HasHeader)
        {
            return false;
        }

        int offset = 0;
        int count = 0;
        while (assembler.TryNext(ref offset, out _, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            count += EntryCodec.TryRead(header, record, out _) ? 1 : 0;
        }

        return count > 0 && assembler.Finding == PageFinding.Sound;
    }

    private static bool Page(ReadOnlySpan<byte> bytes)
    {
        byte[] page = new byte[LogFormat.PageBytes];
        bytes[..int.Min(bytes.Length, page.Length)].CopyTo(page);
        _ = IO.Log.Page.TryReadGeneration(page, out _);
        _ = SegmentHeader.TryRead(page, out _, out _, out _);
        return IO.Log.Page.Check(page, in Life, LogFormat.FirstLsn) == PageFinding.Sound;
    }

    /// <summary>The input is what the copies say, one behind the other: the pages around it are put there, sound ones.
    /// What is chosen can be written, and chosen again.</summary>
    private static bool SuperblockFile(ReadOnlySpan<byte> bodies)
    {
        byte[] file = new byte[Superblock.FileBytes];
        for (int copy = 0; copy < Superblock.Copies; copy++)
        {
            Span<byte> page = file.AsSpan(copy * LogFormat.PageBytes, LogFormat.PageBytes);
            int length = int.Min(bodies.Length, SuperblockBodyBytes);
            bodies[..length].CopyTo(page[LogFormat.TagBytes..]);
            bodies = bodies[length..];
            Superblock.SealCopy(page, copy);
        }

        if (!Superblock.TryChoose(file, out Superblock chosen, out _, out string reason) || reason.Length > 0)
        {
            return false;
        }

        chosen.Write(file);
        Invariant.Holds(Superblock.TryChoose(file, out Superblock again, out _, out _));
        Invariant.Holds(again == chosen);
        return true;
    }

    private static byte[] SuperblockBodies()
    {
        byte[] file = new byte[Superblock.FileBytes];
        var identity = new LogIdentity(new ClusterId(1, 2), 3, 4);
        new Superblock(5, identity, 0, 1, LogFormat.SegmentBytesMin, 1, 2, 3).Write(file);
        ReadOnlySpan<byte> body = file.AsSpan(LogFormat.TagBytes, SuperblockBodyBytes);
        return [.. body, .. body, .. body, .. body];
    }

    private static byte[] SealedPage()
    {
        byte[] page = new byte[LogFormat.PageBytes];
        _ = IO.Log.Page.Seal(page, in Life, LogFormat.FirstLsn);
        return page;
    }

    private static byte[] Pack(int count)
    {
        byte[] pack = new byte[EntryPack.BytesMax];
        uint checksum = 0;
        _ = EntryPack.Write(Entries(count, 16), pack, ref checksum, out _, out int written);
        return pack[..written];
    }

    private static byte[] Stream(byte[] records, int count)
    {
        int end = BatchHeader.Bytes + records.Length;
        byte[] stream = new byte[end + Run.Bytes];
        new BatchHeader(stream.Length, count, LogFormat.FirstLsn, 0, 0, 0, BatchFlags.None, 0, 1, end, 0).Write(stream);
        records.CopyTo(stream.AsSpan(BatchHeader.Bytes));
        new Run(1, RecordType.Entry, count, 5, 2).Write(stream.AsSpan(end));
        return stream;
    }

    private static void SealBatch(Span<byte> stream)
    {
        if (stream.Length < BatchHeader.Bytes)
        {
            return;
        }

        SealRecords(stream[BatchHeader.Bytes..]);
        Span<byte> head = stream[..BatchHeader.Bytes];
        BinaryPrimitives.WriteUInt32LittleEndian(head[BatchHeader.ChecksumOffset..], 0);
        BinaryPrimitives.WriteUInt32LittleEndian(head[BatchHeader.ChecksumOffset..], Crc32C.Compute(head));
    }
}
