using System;
using System.Buffers.Binary;

namespace CoreEngine.HotStuff;

/// <summary>Tracks whether the blocks and batches exchanged with one peer are in flight, delivered or lost.</summary>
/// <remarks>Each such frame carries a mark: the bytes sent up to its end. The receiver counts the gaps, and both sides
/// report in their status: <c>u64 sent | u64 received | u64 gaps | u64 disk ns | u64 round ns | u64 busy</c>.</remarks>
internal sealed class PeerDelivery(long nowNs)
{
    internal const int ReportBytes = 6 * sizeof(ulong);

    /// <summary>Fewer bytes than this delay no round by much, even on a thin link.</summary>
    private const ulong BusyBytesMin = 8 * 1024;

    private ulong _acknowledged;
    private ulong _received;
    private ulong _announced;
    private ulong _gaps;
    private ulong _reportedGaps;

    /// <summary>The peer sends reports. A replica of 0.3.0 does not, so anything sent to it may be lost.</summary>
    internal bool IsTracked { get; private set; }

    /// <summary>The mark of the last frame sent.</summary>
    internal ulong Sent { get; set; }

    /// <summary>When a frame to the peer was last found lost.</summary>
    internal long LostNs { get; set; } = nowNs;

    internal bool IsSending => IsTracked && _acknowledged != Sent;

    /// <summary>The peer's status has overtaken frames on the bulk connection.</summary>
    internal bool IsReceiving => _announced > _received;

    internal bool IsBusy => IsTracked
        && (Sent - ulong.Min(_acknowledged, Sent) >= BusyBytesMin
            || _announced - ulong.Min(_received, _announced) >= BusyBytesMin);

    /// <summary>What the peer says about itself.</summary>
    internal Pace Claim { get; private set; }

    /// <summary>Records a frame, or a probe with a length of 0.</summary>
    /// <returns>False if frames before it are missing.</returns>
    internal bool Receive(ulong mark, int length)
    {
        bool isNext = mark == unchecked(_received + (ulong)length);
        (_received, _gaps) = (mark, isNext ? _gaps : _gaps + 1);
        return isNext;
    }

    /// <summary>Asks for copies, because this replica has discarded something that arrived.</summary>
    internal void Discarded() => _gaps++;

    internal void WriteReport(Span<byte> target, in Pace own)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target, Sent);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], _received);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], _gaps);
        BinaryPrimitives.WriteInt64LittleEndian(target[24..], own.DiskNs);
        BinaryPrimitives.WriteInt64LittleEndian(target[32..], own.RoundNs);
        BinaryPrimitives.WriteInt64LittleEndian(target[40..], own.IsBusy ? 1 : 0);
    }

    internal void ReadReport(ReadOnlySpan<byte> source, long nowNs)
    {
        ulong gaps = BinaryPrimitives.ReadUInt64LittleEndian(source[16..]);
        LostNs = gaps == _reportedGaps ? LostNs : nowNs;
        (IsTracked, _reportedGaps) = (true, gaps);
        _announced = BinaryPrimitives.ReadUInt64LittleEndian(source);
        _acknowledged = BinaryPrimitives.ReadUInt64LittleEndian(source[8..]);
        Claim = new Pace(
            long.Clamp(BinaryPrimitives.ReadInt64LittleEndian(source[24..]), 0, Pace.RoundNsMax),
            long.Clamp(BinaryPrimitives.ReadInt64LittleEndian(source[32..]), 0, Pace.RoundNsMax),
            source[40] != 0);
    }
}

/// <summary>How fast a replica can take part in a round.</summary>
/// <param name="DiskNs">How long a write to its log takes.</param>
/// <param name="RoundNs">How long it would wait for a quorum's votes on a small block.</param>
/// <param name="IsBusy">Large frames to or from it are in flight.</param>
internal readonly record struct Pace(long DiskNs, long RoundNs, bool IsBusy)
{
    /// <summary>No measurement or claim counts for more, which bounds what a liar gains.</summary>
    internal const long RoundNsMax = 1_000_000_000;
}
