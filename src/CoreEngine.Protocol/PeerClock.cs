using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol;

/// <summary>A replica's clocks at one instant. Its wall clock was read at most the uncertainty before.</summary>
/// <remarks>On the wire, three <c>i64</c> of nanoseconds.</remarks>
internal readonly record struct ClockReading(long MonotonicNs, long WallNs, long UncertaintyNs)
{
    internal const int Bytes = 3 * sizeof(long);

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt64LittleEndian(target, MonotonicNs);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], WallNs);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], UncertaintyNs);
    }

    internal static bool TryRead(ReadOnlySpan<byte> source, out ClockReading reading)
    {
        reading = source.Length < Bytes ? default : new(
            BinaryPrimitives.ReadInt64LittleEndian(source),
            BinaryPrimitives.ReadInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[16..]));
        return reading is { MonotonicNs: > 0, WallNs: >= 0, UncertaintyNs: >= 0 };
    }
}

/// <summary>What the readings in a peer's echoes prove about its clocks and this replica's.</summary>
/// <remarks>The peer read its clocks somewhere between the ping and the echo, and the most favourable instant is
/// assumed. So delays can hide an error, but never fake one. Only later readings replace a drift, because a lease
/// matters most when the peer cannot be heard.</remarks>
internal sealed class PeerClock
{
    /// <summary>A finding stands for at least so many readings, which come twice a second.</summary>
    private const int WindowReadings = 20;

    /// <summary>Covers the resolution of the clocks.</summary>
    private const long SlackNs = 1_000_000;
    private const long SkewLifetimeNs = 30_000_000_000;

    /// <summary>Readings over this long show a gross error in a rate.</summary>
    private const long WitnessNs = 1_500_000_000;

    /// <summary>When the last unbroken series of readings began and ended.</summary>
    private (long FirstNs, long LastNs) _heard;
    private Sample? _last;
    private Sample? _anchor;
    private int _readings;

    /// <summary>The worst intervals of this window and of the one before.</summary>
    private Drift _drift;
    private Drift _earlierDrift;
    private int _skewAge;

    /// <summary>Any thread: the least by which the peer's wall clock is ahead, or if negative behind.</summary>
    internal long SkewNs { get; private set; }

    internal bool HasDrift => _drift != default || _earlierDrift != default;

    /// <summary>Whether one of the two monotonic clocks has exceeded a bound.</summary>
    internal bool Disproves(ClockBound bound) => _drift.Exceeds(bound) || _earlierDrift.Exceeds(bound);

    /// <summary>Whether this peer was being compared until another's last reading. Silence confirms nothing.</summary>
    internal bool WasHeardWith(PeerClock other) =>
        _heard.LastNs - _heard.FirstNs >= WitnessNs && other._heard.LastNs - _heard.LastNs < WitnessNs;

    /// <summary>A skew is relative to this replica's wall clock, which may be corrected while the peer is down.
    /// </summary>
    internal void ExpireSkew(long nowNs)
    {
        if (nowNs - _heard.LastNs > SkewLifetimeNs)
        {
            SkewNs = 0;
        }
    }

    /// <summary>The peer may have rebooted, which restarts its monotonic clock.</summary>
    internal void Reconnect() => (_last, _anchor, _readings) = (null, null, 0);

    /// <param name="sentNs">This replica's monotonic clock before the ping.</param>
    /// <param name="own">Its clocks after the echo.</param>
    internal void Record(long sentNs, in ClockReading peer, in ClockReading own)
    {
        Int128 differenceNs = (Int128)peer.WallNs - own.WallNs;
        Int128 leastNs = differenceNs - own.UncertaintyNs - SlackNs;
        Int128 mostNs = differenceNs + peer.UncertaintyNs + (own.MonotonicNs - sentNs) + SlackNs;
        long skewNs = (long)Int128.Clamp(0, leastNs, mostNs);
        bool isExplained = SkewNs >= leastNs && SkewNs <= mostNs;
        _skewAge = isExplained ? 0 : _skewAge + 1;
        if (long.Abs(skewNs) >= long.Abs(SkewNs) || _skewAge > WindowReadings)
        {
            (SkewNs, _skewAge) = (skewNs, 0);
        }

        var sample = new Sample(sentNs, own.MonotonicNs, peer.MonotonicNs);

        // The short interval shows a jump, and the long one a small error or one on a slow link.
        Compare(_last, sample);
        Compare(_anchor, sample);
        _heard = (_last is null ? sentNs : _heard.FirstNs, own.MonotonicNs);
        _last = sample;
        _anchor ??= sample;
        if (++_readings == WindowReadings)
        {
            (_anchor, _readings) = (sample, 0);
            (_earlierDrift, _drift) = (_drift, default);
        }
    }

    private void Compare(Sample? earlier, in Sample later)
    {
        if (earlier is { } first && later.PeerNs >= first.PeerNs)
        {
            long peerNs = later.PeerNs - first.PeerNs;
            Note(peerNs - SlackNs, later.ReceivedNs - first.SentNs);
            Note(later.SentNs - first.ReceivedNs - SlackNs, peerNs);
        }
    }

    private void Note(long longerNs, long shorterNs)
    {
        if (longerNs > shorterNs && (Int128)longerNs * _drift.ShorterNs >= (Int128)_drift.LongerNs * shorterNs)
        {
            _drift = new(longerNs, shorterNs);
        }
    }

    private readonly record struct Sample(long SentNs, long ReceivedNs, long PeerNs);

    /// <summary>One interval, as long as one clock and as short as the other must have measured it.</summary>
    private readonly record struct Drift(long LongerNs, long ShorterNs)
    {
        internal bool Exceeds(ClockBound bound) => bound.ElapsedMin(LongerNs) > bound.ElapsedMax(ShorterNs);
    }
}
