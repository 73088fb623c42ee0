using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What a socket brings before anybody has proven who he is.</summary>
internal static class TransportTargets
{
    private const ulong Cluster = 7;

    /// <summary>Of the ring that is looked at, and where in it.</summary>
    private const ulong Epoch = 5;
    private const ulong Position = 128;

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("frames", Frames, [Frame(16, 0), Frame(20, 100), [.. Frame(16, 8), .. Frame(17, 30)]], SealFrames),
        new("slots", Slots, [Slot(64, 64), Slot(200, 200), Slot(0, SlotCodec.Skip), Cell()], SealSlot),
        new("hello", Hello, [HelloFrame()], SealFrames),
        new("calls", Call, [CallBody.Request(1000, "echo"u8, [1, 2]), CallBody.Reply(1, [3]), [.. CallBody.Credit]]),
    ];

    /// <summary>A body that is accepted encodes to the same bytes again.</summary>
    private static bool Call(ReadOnlySpan<byte> bytes)
    {
        if (!CallBody.TryRead(bytes, out CallBody body))
        {
            return false;
        }

        Invariant.Holds(bytes.SequenceEqual(body.Kind switch
        {
            CallKind.Request => CallBody.Request(body.TimeoutMs, body.Name, body.Payload),
            CallKind.Reply => CallBody.Reply(body.Status, body.Payload),
            _ => CallBody.Credit,
        }));
        return true;
    }

    /// <summary>Frames cut from one piece and from two are the same.</summary>
    private static bool Frames(ReadOnlySpan<byte> bytes)
    {
        byte[] copy = bytes.ToArray();
        int cut = copy.Length == 0 ? 0 : copy[0] % (copy.Length + 1);
        var first = new Piece(copy.AsMemory(0, cut), 0);
        Piece last = first.Append(copy.AsMemory(cut));
        uint whole = Read(new ReadOnlySequence<byte>(copy), out int count);
        uint pieces = Read(new ReadOnlySequence<byte>(first, 0, last, last.Memory.Length), out int again);
        Invariant.Holds(whole == pieces);
        Invariant.Holds(count == again);
        return count > 0;
    }

    private static uint Read(ReadOnlySequence<byte> bytes, out int count)
    {
        byte[] scratch = [];
        var reader = new FrameReader(bytes, FrameRules.ForMessages(Cluster), ref scratch);
        uint digest = 0;
        count = 0;
        FrameFault fault;
        while (reader.TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out fault) == FrameStatus.Frame)
        {
            digest = Crc32C.Compute(body, digest ^ header.Type);
            count++;
        }

        return digest ^ (uint)fault;
    }

    private static bool Hello(ReadOnlySpan<byte> bytes)
    {
        byte[] scratch = [];
        var reader = new FrameReader(new ReadOnlySequence<byte>(bytes.ToArray()), FrameRules.ForHello, ref scratch);
        return reader.TryRead(out _, out ReadOnlySpan<byte> body, out _) == FrameStatus.Frame
            && IO.Transport.Hello.TryReadBody(body, out _);
    }

    /// <summary>What somebody wrote into the memory that he may write into.</summary>
    private static bool Slots(ReadOnlySpan<byte> bytes)
    {
        // A ring ends where a place does.
        byte[] place = new byte[int.Max(1, (bytes.Length + SlotCodec.Alignment - 1) / SlotCodec.Alignment)
            * SlotCodec.Alignment];
        bytes.CopyTo(place);
        SlotStatus status = SlotCodec.Read(place, Epoch, Position, out ReadOnlySpan<byte> frame, out _, out _);
        Invariant.Holds((status == SlotStatus.Frame) == !frame.IsEmpty);
        return status != SlotStatus.Absent || FabricCell.TryRead(place, Epoch, WriteKind.Credit, out _);
    }

    private static byte[] Slot(int frameBytes, uint length)
    {
        byte[] slot = new byte[SlotCodec.SlotBytes(frameBytes)];
        SlotCodec.Seal(slot, Epoch, Position, length, 3, 4);
        return slot;
    }

    private static byte[] Cell()
    {
        byte[] cell = new byte[FabricCell.Bytes];
        new FabricCell(Epoch, 1, 2, 3, WriteKind.Credit).Write(cell);
        return cell;
    }

    private static void SealSlot(Span<byte> bytes)
    {
        const int lengthAt = 16;
        if (bytes.Length < SlotCodec.SlotBytes(FrameCodec.HeaderBytes))
        {
            return;
        }

        uint length = BinaryPrimitives.ReadUInt32LittleEndian(bytes[lengthAt..]);
        bool isFrame = length >= FrameCodec.HeaderBytes && length < bytes.Length
            && SlotCodec.SlotBytes((int)length) <= bytes.Length;
        int frameBytes = isFrame ? (int)length : 0;
        SlotCodec.Seal(
            bytes[..SlotCodec.SlotBytes(frameBytes)], Epoch, Position, isFrame ? length : SlotCodec.Skip, 3, 4);
    }

    private static byte[] Frame(byte type, int bodyLength)
    {
        byte[] frame = new byte[FrameCodec.HeaderBytes + bodyLength];
        var header = new FrameHeader(type, 0, 1, 1, 2, 3, 4, 5);
        uint checksum = Crc32C.Compute(frame.AsSpan(FrameCodec.HeaderBytes));
        FrameCodec.WriteHeader(frame, header, bodyLength, checksum, Cluster);
        return frame;
    }

    private static byte[] HelloFrame()
    {
        byte[] frame = new byte[IO.Transport.Hello.FrameBytes];
        new Hello(1, 1, Lane.Control, HelloRefusal.None, 1, 2, 3, new ClusterId(1, 1), 0, 1).WriteFrame(frame);
        return frame;
    }

    private static void SealFrames(Span<byte> rest)
    {
        while (rest.Length >= FrameCodec.HeaderBytes)
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(rest);
            length = length >= FrameCodec.HeaderBytes && length <= rest.Length ? length : rest.Length;
            Span<byte> head = rest[..FrameCodec.HeaderBytes];
            uint body = Crc32C.Compute(rest[FrameCodec.HeaderBytes..length]);
            BinaryPrimitives.WriteUInt32LittleEndian(head[FrameCodec.BodyChecksumAt..], body);
            BinaryPrimitives.WriteUInt32LittleEndian(head[FrameCodec.HeaderChecksumAt..], 0);
            BinaryPrimitives.WriteUInt32LittleEndian(head[FrameCodec.HeaderChecksumAt..], Crc32C.Compute(head));
            rest = rest[length..];
        }
    }

    /// <summary>A part of what a socket gave.</summary>
    private sealed class Piece : ReadOnlySequenceSegment<byte>
    {
        internal Piece(ReadOnlyMemory<byte> bytes, long runningIndex)
        {
            Memory = bytes;
            RunningIndex = runningIndex;
        }

        internal Piece Append(ReadOnlyMemory<byte> bytes)
        {
            var next = new Piece(bytes, RunningIndex + Memory.Length);
            Next = next;
            return next;
        }
    }
}
