using System;
using System.Buffers.Binary;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.IO.Fabric;

/// <summary>The result of reading the next slot's position in an inbox ring.</summary>
internal enum SlotStatus : byte
{
    /// <summary>The slot has not arrived, or is incomplete.</summary>
    Absent = 0,

    /// <summary>A whole frame.</summary>
    Frame,

    /// <summary>The rest of the ring is unused; the next slot is at its start.</summary>
    Skip,
}

/// <summary>
/// Encodes self-validating slots around the frames in an inbox ring, because bytes may arrive in any order, in
/// fragments, or from a stale writer.
/// </summary>
/// <remarks>
/// Little endian. Head, 40 B: <c>u64 epoch | u64 position | u32 frameBytes | u32 crc | u64 ackControl | u64
/// ackBulk</c>; then the frame with its 64 B header; zeroes up to the tail, 24 B, at the slot's end: <c>u64 epoch |
/// u64 position | u32 frameBytes | u32 crc</c>. Slots are multiples of 64 B. The checksum covers the head and the
/// frame's header, which holds the body's. A slot counts when both ends agree and both checksums are right. Pure.
/// </remarks>
internal static class SlotCodec
{
    /// <summary>Positions are multiples of this.</summary>
    internal const int Alignment = 64;

    /// <summary>Bytes before the frame.</summary>
    internal const int HeadBytes = 40;

    /// <summary>Bytes at the slot's end.</summary>
    internal const int TailBytes = 24;

    /// <summary>A frame length that marks the rest of the ring as unused.</summary>
    internal const uint Skip = uint.MaxValue;

    private const int PositionAt = 8;
    private const int LengthAt = 16;
    private const int ChecksumAt = 20;
    private const int AcksAt = 24;

    internal static int SlotBytes(int frameBytes) =>
        (HeadBytes + frameBytes + TailBytes + Alignment - 1) & ~(Alignment - 1);

    /// <summary>
    /// Writes the head and tail around a frame that is already in the slot. A skip slot has no frame.
    /// </summary>
    /// <param name="slot">Exactly the slot.</param>
    internal static void Seal(
        Span<byte> slot, ulong epoch, ulong position, uint frameBytes, ulong ackControl, ulong ackBulk)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(slot, epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(slot[PositionAt..], position);
        BinaryPrimitives.WriteUInt32LittleEndian(slot[LengthAt..], frameBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(slot[AcksAt..], ackControl);
        BinaryPrimitives.WriteUInt64LittleEndian(slot[(AcksAt + sizeof(ulong))..], ackBulk);
        uint checksum = ChecksumOf(slot, frameBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(slot[ChecksumAt..], checksum);
        slot[..AcksAt].CopyTo(slot[^TailBytes..]);
    }

    /// <summary>Validates the slot expected at a position.</summary>
    /// <param name="bytes">The bytes from that position to the ring's end.</param>
    /// <param name="frame">The whole frame, if any. The caller must validate its header and body.</param>
    internal static SlotStatus Read(
        ReadOnlySpan<byte> bytes,
        ulong epoch,
        ulong position,
        out ReadOnlySpan<byte> frame,
        out ulong ackControl,
        out ulong ackBulk)
    {
        frame = default;
        ackControl = 0;
        ackBulk = 0;
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(bytes[LengthAt..]);
        bool isOurs = BinaryPrimitives.ReadUInt64LittleEndian(bytes) == epoch
            && BinaryPrimitives.ReadUInt64LittleEndian(bytes[PositionAt..]) == position
            && length is Skip or (>= FrameCodec.HeaderBytes and <= Limits.FrameBytesMax);
        if (!isOurs)
        {
            return SlotStatus.Absent;
        }

        int frameBytes = length == Skip ? 0 : (int)length;
        int slotBytes = SlotBytes(frameBytes);
        if (slotBytes > bytes.Length)
        {
            return SlotStatus.Absent;
        }

        ReadOnlySpan<byte> slot = bytes[..slotBytes];
        bool isWhole = slot[..AcksAt].SequenceEqual(slot[^TailBytes..])
            && BinaryPrimitives.ReadUInt32LittleEndian(slot[ChecksumAt..]) == ChecksumOf(slot, length);
        if (!isWhole)
        {
            return SlotStatus.Absent;
        }

        ackControl = BinaryPrimitives.ReadUInt64LittleEndian(slot[AcksAt..]);
        ackBulk = BinaryPrimitives.ReadUInt64LittleEndian(slot[(AcksAt + sizeof(ulong))..]);
        frame = slot.Slice(HeadBytes, frameBytes);
        return length == Skip ? SlotStatus.Skip : SlotStatus.Frame;
    }

    /// <summary>The checksum of the slot's head and the frame header, excluding the checksum field.</summary>
    private static uint ChecksumOf(ReadOnlySpan<byte> slot, uint frameBytes)
    {
        int end = HeadBytes + (frameBytes == Skip ? 0 : FrameCodec.HeaderBytes);
        return Crc32C.Compute(slot[AcksAt..end], Crc32C.Compute(slot[..ChecksumAt]));
    }
}

/// <summary>
/// A hello or a flow-control credit, stored beside the rings. It uses 40 of its 64 B: <c>u64 epoch | u64 number | u64
/// ackControl | u64 ackBulk | u32 kind | u32 crc</c>.
/// </summary>
internal readonly record struct FabricCell(ulong Epoch, ulong Sequence, ulong AckControl, ulong AckBulk, WriteKind Kind)
{
    internal const int Bytes = 64;

    private const int KindAt = 32;
    private const int ChecksumAt = 36;

    internal void Write(Span<byte> cell)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(cell, Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(cell[8..], Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(cell[16..], AckControl);
        BinaryPrimitives.WriteUInt64LittleEndian(cell[24..], AckBulk);
        BinaryPrimitives.WriteUInt32LittleEndian(cell[KindAt..], (uint)Kind);
        BinaryPrimitives.WriteUInt32LittleEndian(cell[ChecksumAt..], Crc32C.Compute(cell[..ChecksumAt]));
    }

    /// <summary>Returns false if the cell is torn or has another epoch or kind.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> cell, ulong epoch, WriteKind kind, out FabricCell read)
    {
        read = new FabricCell(
            BinaryPrimitives.ReadUInt64LittleEndian(cell),
            BinaryPrimitives.ReadUInt64LittleEndian(cell[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(cell[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(cell[24..]),
            kind);
        return BinaryPrimitives.ReadUInt32LittleEndian(cell[ChecksumAt..]) == Crc32C.Compute(cell[..ChecksumAt])
            && read.Epoch == epoch && BinaryPrimitives.ReadUInt32LittleEndian(cell[KindAt..]) == (uint)kind;
    }
}

/// <summary>The kind of a remote write, as given in its immediate data.</summary>
internal enum WriteKind : byte
{
    /// <summary>Slots of the control lane.</summary>
    Control = 0,

    /// <summary>Slots of the bulk lane.</summary>
    Bulk = 1,

    /// <summary>A cell with the writer's read positions, which frees ring space.</summary>
    Credit = 2,

    /// <summary>A cell that is the first write of a session.</summary>
    Hello = 3,
}

/// <summary>
/// A write's four bytes of immediate data. They only hint where to look; the data is still validated.
/// </summary>
internal readonly record struct ImmediateData(int Link, WriteKind Kind, int Cell, ushort EpochLow)
{
    internal uint Pack() => ((uint)Link << 24) | ((uint)Kind << 22) | ((uint)Cell << 16) | EpochLow;

    internal static ImmediateData Unpack(uint data) =>
        new((int)(data >> 24), (WriteKind)((data >> 22) & 3), (int)((data >> 16) & 63), (ushort)(data & 0xFFFF));
}
