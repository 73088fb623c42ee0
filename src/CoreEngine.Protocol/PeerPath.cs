namespace CoreEngine.Protocol;

/// <summary>The measured round trip and delivery rate of the path to one peer, shared by a shard's groups.</summary>
/// <remarks>Only liveness and speed depend on it. The shard's thread writes it, and any thread may read it.</remarks>
internal sealed class PeerPath(uint replica)
{
    /// <summary>Longer samples count as this long, so that no peer can stretch a timeout without bound.</summary>
    internal const long RoundTripNsMax = 2 * NsPerSecond;

    private const long NsPerSecond = 1_000_000_000;

    /// <summary>Acknowledgements arrive in bursts, so a shorter interval would overestimate the rate.</summary>
    private const long IntervalNsMin = 100_000_000;

    /// <summary>The rate is the highest of the last eight to sixteen intervals that had deliveries.</summary>
    private const int IntervalsPerPeriod = 8;

    private long _newestNs;
    private long _olderNs;
    private long _intervalStartNs;
    private long _intervalBytes;
    private int _intervals;
    private long _peak;
    private long _earlierPeak;

    internal uint Replica => replica;

    /// <summary>The median of the last three round trips, which ignores a single pause; 0 if unknown.</summary>
    internal long RoundTripNs { get; private set; }

    /// <summary>The recent peak rate of acknowledged bytes; 0 if unknown. A light load keeps it low.</summary>
    internal long BytesPerSecond => long.Max(_peak, _earlierPeak);

    /// <summary>The bytes that a transfer keeps in flight: enough to double a rate that the window limits, and on a
    /// full link a queue of one round trip and a tenth of a second.</summary>
    internal long TransferWindow(long bytesMin, long bytesMax) =>
        long.Clamp(BytesIn((2 * RoundTripNs) + IntervalNsMin), bytesMin, bytesMax);

    /// <summary>Whether the round trip is at least this long. One sample suffices if it is four times that.</summary>
    internal bool TakesAtLeast(long roundTripNs) => long.Max(RoundTripNs, _newestNs / 4) >= roundTripNs;

    /// <summary>Records the time from a ping to its echo.</summary>
    internal void RecordRoundTrip(long sampleNs)
    {
        sampleNs = long.Clamp(sampleNs, 1, RoundTripNsMax);
        (long low, long high) = (long.Min(_newestNs, _olderNs), long.Max(_newestNs, _olderNs));
        RoundTripNs = high == 0 ? sampleNs : long.Clamp(sampleNs, low, high);
        (_olderNs, _newestNs) = (_newestNs, sampleNs);
    }

    /// <summary>Records bytes that the peer has acknowledged.</summary>
    internal void Delivered(long bytes, long nowNs)
    {
        _intervalBytes += bytes;
        long elapsedNs = nowNs - _intervalStartNs;
        if (elapsedNs < long.Max(IntervalNsMin, RoundTripNs))
        {
            return;
        }

        if (++_intervals > IntervalsPerPeriod)
        {
            (_earlierPeak, _peak, _intervals) = (_peak, 0, 1);
        }

        _peak = long.Max(_peak, (long)((double)_intervalBytes * NsPerSecond / elapsedNs));
        (_intervalStartNs, _intervalBytes) = (nowNs, 0);
    }

    /// <summary>The bytes that the path delivers in the given time, at the measured rate.</summary>
    internal long BytesIn(long spanNs) => (long)((double)BytesPerSecond * spanNs / NsPerSecond);
}
