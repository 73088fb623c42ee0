namespace CoreEngine.Reads;

/// <summary>When a replica asks a quorum for a read index, only to keep the age of its state known.</summary>
/// <remarks>It asks once per heartbeat while reads that depend on the age arrive. After an OrStale read it goes on at a
/// slower pace, because the next one may come when no quorum answers. Times are monotonic nanoseconds.</remarks>
internal sealed class RefreshSchedule(long heartbeatNs)
{
    private const int BusyHeartbeats = 20;
    private const int RefreshesPerAge = 4;
    private const int QuietPeriods = 1000 * RefreshesPerAge;
    private const long QuietPeriodNsMax = 3600 * 1_000_000_000L;

    private long _busyUntilNs;
    private long _quietPeriodNs;
    private long _quietUntilNs = long.MinValue;

    internal long DueNs { get; private set; } = long.MaxValue;

    internal void NoteRead(in Read read, long nowNs)
    {
        DueNs = long.Min(DueNs, nowNs + heartbeatNs);
        _busyUntilNs = nowNs + (BusyHeartbeats * heartbeatNs);

        // Only the smallest age extends the time, or reads with a large one would keep up a fast pace for ever.
        long periodNs = long.Min((long)(read.FallbackAgeNs / RefreshesPerAge), QuietPeriodNsMax);
        if (read.HasStaleFallback && (_quietUntilNs <= nowNs || periodNs <= _quietPeriodNs))
        {
            (_quietPeriodNs, _quietUntilNs) = (periodNs, nowNs + (QuietPeriods * periodNs));
        }
    }

    /// <summary>Schedules the next refresh after one that is due. Returns false if the refreshes have ended.</summary>
    internal bool TryAdvance(long nowNs)
    {
        DueNs = nowNs < _busyUntilNs ? nowNs + heartbeatNs
            : nowNs < _quietUntilNs ? nowNs + long.Max(_quietPeriodNs, heartbeatNs)
            : long.MaxValue;
        return DueNs != long.MaxValue;
    }
}
