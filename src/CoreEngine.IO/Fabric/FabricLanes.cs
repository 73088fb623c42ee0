using System;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.IO.Fabric;

/// <summary>
/// The layout of an inbox and of the sender's mirror: credit cells, a hello cell and one ring per lane.
/// </summary>
internal static class InboxLayout
{
    /// <summary>One lane's ring size. The largest frame fits at any position, even with credit outstanding.</summary>
    internal const int RingBytes = 4 * Limits.FrameBytesMax;

    /// <summary>Credit cells are used in rotation, so that one credit does not overtake another in one cell.</summary>
    internal const int Cells = 64;

    /// <summary>The offset of the hello cell.</summary>
    internal const int HelloAt = Cells * FabricCell.Bytes;

    internal const int Bytes = RingsAt + (2 * RingBytes);

    /// <summary>A reader sends a credit once it has freed this many unreported bytes.</summary>
    internal const int CreditBytes = RingBytes / 16;

    private const int RingsAt = 2 * HelloAt;

    internal static int RingAt(Lane lane) => RingsAt + ((int)lane * RingBytes);
}

/// <summary>
/// One lane's sender. Stages slots in a mirror of the peer's ring, to be written to the same offsets.
/// </summary>
/// <remarks>
/// Positions count bytes since the session began: acked &lt;= written &lt;= staged &lt;= acked + ring size. The peer
/// has read everything before acked, so that space is free. Shard's thread only.
/// </remarks>
internal sealed class FabricOutLane(Lane lane)
{
    private readonly int _start = InboxLayout.RingAt(lane);
    private ulong _staged;
    private ulong _written;
    private ulong _acked;

    /// <summary>The position of the one unwritten skip slot, or <see cref="ulong.MaxValue"/>.</summary>
    private ulong _skipAt = ulong.MaxValue;

    /// <summary>Bytes staged but not yet acknowledged.</summary>
    internal long QueuedBytes => (long)(_staged - _acked);

    /// <summary>The position up to which writes have been started.</summary>
    internal ulong Written => _written;

    internal bool HasPending => _written != _staged;

    internal void Reset()
    {
        _staged = 0;
        _written = 0;
        _acked = 0;
        _skipAt = ulong.MaxValue;
    }

    /// <summary>Stages a frame in a sealed slot; false if the ring lacks space.</summary>
    internal bool TryStage(
        Span<byte> mirror,
        in FrameWriter frame,
        in FrameHeader header,
        ulong clusterHash,
        ulong epoch,
        ulong ackControl,
        ulong ackBulk)
    {
        int slotBytes = SlotCodec.SlotBytes(frame.FrameBytes);
        int offset = OffsetOf(_staged);
        int rest = InboxLayout.RingBytes - offset;
        int skipped = slotBytes > rest ? rest : 0;
        if (_staged - _acked + (ulong)(skipped + slotBytes) > InboxLayout.RingBytes)
        {
            return false;
        }

        if (skipped > 0)
        {
            Invariant.Holds(_skipAt == ulong.MaxValue);
            Span<byte> skipSlot = mirror.Slice(_start + offset, SlotCodec.SlotBytes(0));
            SlotCodec.Seal(skipSlot, epoch, _staged, SlotCodec.Skip, ackControl, ackBulk);
            _skipAt = _staged;
            _staged += (ulong)skipped;
            offset = 0;
        }

        Span<byte> slot = mirror.Slice(_start + offset, slotBytes);
        frame.WriteTo(slot[SlotCodec.HeadBytes..], header, clusterHash);
        slot[(SlotCodec.HeadBytes + frame.FrameBytes)..^SlotCodec.TailBytes].Clear();
        SlotCodec.Seal(slot, epoch, _staged, (uint)frame.FrameBytes, ackControl, ackBulk);
        _staged += (ulong)slotBytes;
        Invariant.Holds(_staged - _acked <= InboxLayout.RingBytes);
        return true;
    }

    /// <summary>Returns the next contiguous run of whole slots to write.</summary>
    /// <param name="at">The offset in both the mirror and the inbox.</param>
    internal bool TryNext(out int at, out int length)
    {
        int offset = OffsetOf(_written);
        ulong end = ulong.Min(_staged, _written + (ulong)(InboxLayout.RingBytes - offset));
        end = _skipAt < end ? _skipAt + SlotCodec.Alignment : end;
        at = _start + offset;
        length = (int)(end - _written);
        return length > 0;
    }

    /// <summary>Records that the run from <see cref="TryNext"/> is in flight.</summary>
    internal void Wrote(int length)
    {
        _written += (ulong)length;
        if (_skipAt != ulong.MaxValue && _written == _skipAt + SlotCodec.Alignment)
        {
            _written = _skipAt + (ulong)(InboxLayout.RingBytes - OffsetOf(_skipAt));
            _skipAt = ulong.MaxValue;
        }

        Invariant.Holds(_written <= _staged);
    }

    /// <summary>Records the peer's read position; false if it is beyond what was written.</summary>
    internal bool TryAcknowledge(ulong position)
    {
        // Acknowledgements may arrive out of order.
        _acked = position > _acked && position <= _written ? position : _acked;
        return position <= _written;
    }

    private static int OffsetOf(ulong position) => (int)(position & (InboxLayout.RingBytes - 1));
}

/// <summary>
/// One lane's receiver. Takes slots from the ring in order, once they are valid. Shard's thread only.
/// </summary>
internal sealed class FabricInLane(Lane lane)
{
    private readonly int _start = InboxLayout.RingAt(lane);

    /// <summary>The position of the next slot, in bytes since the session began.</summary>
    private ulong _position;

    /// <summary>The value of <see cref="Read"/> last reported to the peer.</summary>
    private ulong _reported;

    /// <summary>Write notifications received. Each write holds at least one slot.</summary>
    private long _notifications;

    /// <summary>Slots taken, including skip slots.</summary>
    private long _slots;

    /// <summary>The write position that the peer reported over the control link.</summary>
    private ulong _claimed;

    /// <summary>Whether a write was notified since the last read that found nothing.</summary>
    internal bool IsDirty { get; private set; }

    internal ulong Position => _position;

    /// <summary>Everything before this position has been released and may be overwritten.</summary>
    internal ulong Read { get; private set; }

    /// <summary>More was announced than was found: a write is late, or lost.</summary>
    internal bool Lags => _notifications > _slots || (_claimed > _position && !IsDirty);

    /// <summary>Whether a credit is due.</summary>
    internal bool IsCreditDue => Read - _reported >= InboxLayout.CreditBytes;

    internal void Reset()
    {
        _position = 0;
        _reported = 0;
        _notifications = 0;
        _slots = 0;
        _claimed = 0;
        IsDirty = false;
        Read = 0;
    }

    /// <summary>Records a write notification.</summary>
    internal void OnNotified()
    {
        _notifications++;
        IsDirty = true;
    }

    /// <summary>Records the peer's reported write position, unless an earlier report is still unmet.</summary>
    internal void Claim(ulong position) => _claimed = _claimed > _position ? _claimed : position;

    /// <summary>Releases the last frame taken.</summary>
    internal void Release() => Read = _position;

    /// <summary>Returns <see cref="Read"/> and marks it as reported to the peer.</summary>
    internal ulong Report() => _reported = Read;

    /// <summary>Takes the next frame.</summary>
    /// <param name="body">Valid until <see cref="Release"/>.</param>
    /// <param name="fault">Set when the status is <see cref="FrameStatus.Bad"/>.</param>
    internal FrameStatus TryTake(
        ReadOnlySpan<byte> inbox,
        ulong epoch,
        scoped in FrameRules rules,
        out FrameHeader header,
        out ReadOnlySpan<byte> body,
        out (ulong Control, ulong Bulk) acks,
        out FrameFault fault)
    {
        header = default;
        body = default;
        fault = FrameFault.None;
        acks = default;
        while (true)
        {
            int offset = (int)(_position & (InboxLayout.RingBytes - 1));
            ReadOnlySpan<byte> bytes = inbox.Slice(_start + offset, InboxLayout.RingBytes - offset);
            SlotStatus status = SlotCodec.Read(
                bytes, epoch, _position, out ReadOnlySpan<byte> frame, out acks.Control, out acks.Bulk);
            if (status == SlotStatus.Absent)
            {
                IsDirty = false;
                return FrameStatus.NeedMore;
            }

            if (status == SlotStatus.Skip)
            {
                _slots++;
                _position += (ulong)bytes.Length;
                continue;
            }

            fault = FrameCodec.ReadHeader(frame, rules, out header, out int bodyLength, out uint bodyChecksum);
            if (fault != FrameFault.None)
            {
                return FrameStatus.Bad;
            }

            body = frame[FrameCodec.HeaderBytes..];
            if (bodyLength != body.Length || Crc32C.Compute(body) != bodyChecksum)
            {
                // The slot's ends have arrived but its middle has not. Its notification will follow.
                body = default;
                IsDirty = false;
                return FrameStatus.NeedMore;
            }

            _slots++;
            _position += (ulong)SlotCodec.SlotBytes(frame.Length);
            return FrameStatus.Frame;
        }
    }
}
