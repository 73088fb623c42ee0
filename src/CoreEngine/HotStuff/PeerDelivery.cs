using System;
using System.Buffers.Binary;
using CoreEngine.Context;

namespace CoreEngine.HotStuff;

/// <summary>Tracks whether the blocks and batches exchanged with one peer are in flight, delivered or lost.</summary>
/// <remarks>Each such frame carries a mark: the bytes sent up to its end. The receiver counts the gaps, and both sides
/// report in their status: <c>u64 sent | u64 received | u64 gaps | u64 arrivals | u64 disk ns | u64 busy</c>.
/// "Arrivals" also changes with each part of a frame, which tells a slow link from a stalled one.</remarks>
internal sealed class PeerDelivery(ShardContext shard, uint replica)
{
    internal const int ReportBytes = 6 * sizeof(ulong);

    /// <summary>Fewer bytes than this delay no round by much, even on a thin link.</summary>
    private const ulong BusyBytesMin = 8 * 1024;

    /// <summary>The highest mark that has counted as delivered. A liar's acknowledgement can fall and rise.</summary>
    private ulong _counted;
    private ulong _acknowledged;
    private ulong _received;
    private ulong _announced;
    private ulong _gaps;
    private ulong _reportedGaps;
    private long _probeAtNs;

    /// <summary>The count of arrivals here and at the peer, and when each last changed.</summary>
    private (ulong Count, long SinceNs) _arrivals;
    private (ulong Count, long SinceNs) _reportedArrivals;

    /// <summary>The peer has sent a report. Until then, anything sent to it may be lost.</summary>
    internal bool IsTracked { get; private set; }

    /// <summary>The mark of the last frame sent.</summary>
    internal ulong Sent { get; private set; }

    /// <summary>When a frame to the peer was last found lost.</summary>
    internal long LostNs { get; set; } = shard.Now;

    /// <summary>The peer's status has overtaken frames that are still arriving on the bulk connection.</summary>
    internal bool IsReceiving => _announced > _received && shard.Now - _arrivals.SinceNs < PauseNsMax;

    /// <summary>Large frames are arriving at the peer.</summary>
    internal bool IsSending => IsTracked && Sent - ulong.Min(_acknowledged, Sent) >= BusyBytesMin
        && shard.Now - _reportedArrivals.SinceNs < PauseNsMax;

    /// <summary>What the peer says about itself.</summary>
    internal Pace Claim { get; private set; }

    /// <summary>A connection that works pauses no longer, even while its window opens or after a lost packet.</summary>
    private long PauseNsMax => ShardContext.Nanoseconds(shard.Options.ElectionMin)
        + (2 * long.Min(shard.Paths.RoundTripNs(replica), Pace.DelayNsMax));

    /// <summary>Records a frame that the transport has accepted.</summary>
    internal void RecordSent(ulong mark) =>
        (_probeAtNs, Sent) = (_acknowledged == Sent ? shard.Now + PauseNsMax : _probeAtNs, mark);

    /// <summary>Whether to probe now, because frames have stayed unacknowledged.</summary>
    internal bool TakeProbe()
    {
        bool isDue = IsTracked && _acknowledged != Sent && Sent > 0 && shard.Now >= _probeAtNs;
        _probeAtNs = isDue ? shard.Now + PauseNsMax : _probeAtNs;
        return isDue;
    }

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
        Note(ref _arrivals, unchecked(shard.Transport.BulkBytesFrom(replica) + _received));
        BinaryPrimitives.WriteUInt64LittleEndian(target, Sent);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], _received);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], _gaps);
        BinaryPrimitives.WriteUInt64LittleEndian(target[24..], _arrivals.Count);
        BinaryPrimitives.WriteInt64LittleEndian(target[32..], own.DiskNs);
        BinaryPrimitives.WriteInt64LittleEndian(target[40..], own.IsSending ? 1 : 0);
    }

    internal void ReadReport(ReadOnlySpan<byte> source)
    {
        ulong acknowledged = BinaryPrimitives.ReadUInt64LittleEndian(source[8..]);
        if (acknowledged > _counted && acknowledged <= Sent)
        {
            shard.Paths.Delivered(replica, (long)(acknowledged - _counted), shard.Now);
            (_counted, _probeAtNs) = (acknowledged, shard.Now + PauseNsMax);
        }

        ulong gaps = BinaryPrimitives.ReadUInt64LittleEndian(source[16..]);
        LostNs = gaps == _reportedGaps ? LostNs : shard.Now;
        (IsTracked, _reportedGaps, _acknowledged) = (true, gaps, acknowledged);
        _announced = BinaryPrimitives.ReadUInt64LittleEndian(source);
        Note(ref _reportedArrivals, BinaryPrimitives.ReadUInt64LittleEndian(source[24..]));
        Claim = new Pace(
            long.Clamp(BinaryPrimitives.ReadInt64LittleEndian(source[32..]), 0, 2 * Pace.DelayNsMax), source[40] != 0);
    }

    private void Note(ref (ulong Count, long SinceNs) arrivals, ulong count) =>
        arrivals = count == arrivals.Count ? arrivals : (count, shard.Now);
}

/// <summary>How fast a replica can take part in a round.</summary>
/// <param name="DiskNs">How long a write to its log takes.</param>
/// <param name="IsSending">Its large frames are arriving at some member.</param>
internal readonly record struct Pace(long DiskNs, bool IsSending)
{
    /// <summary>One member's round trip counts for no more, which bounds what a liar gains.</summary>
    internal const long DelayNsMax = 500_000_000;
}
