namespace CoreEngine.IO.Log;

/// <summary>Estimates how long the log's writes take to become durable.</summary>
/// <remarks>Writes end in the order in which they started. The shard's thread records them, and any thread may read.
/// A time of zero means that the log's clock has not been set yet.</remarks>
internal sealed class WriteLatency
{
    private readonly long[] _startsNs = new long[SegmentedLog.InFlightLimit];
    private long _started;
    private long _ended;
    private long _oldestNs;
    private long _smoothedNs;

    internal void Started(long nowNs)
    {
        _oldestNs = _started == _ended ? nowNs : _oldestNs;
        _startsNs[_started++ % _startsNs.Length] = nowNs;
    }

    internal void Ended(long nowNs)
    {
        if (_oldestNs != 0)
        {
            long sampleNs = long.Max(1, nowNs - _oldestNs);
            _smoothedNs = _smoothedNs == 0 ? sampleNs : ((3 * _smoothedNs) + sampleNs) / 4;
        }

        _oldestNs = ++_ended == _started ? 0 : _startsNs[_ended % _startsNs.Length];
    }

    /// <summary>The smoothed duration, or the age of the oldest write in flight if that is longer; 0 if unknown.
    /// </summary>
    internal long At(long nowNs) => long.Max(_smoothedNs, _oldestNs is not 0 and var oldestNs ? nowNs - oldestNs : 0);
}
