using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Snapshots;

/// <summary>Retries a failed snapshot, with exponential backoff. An idle group would otherwise never try again, and
/// would keep reporting the failure, or keep a corrupt snapshot.</summary>
internal struct SnapshotRetry
{
    private const long DelayNsMin = 1_000_000_000;
    private const long DelayNsMax = 600 * DelayNsMin;

    /// <summary>A lack of space makes the log delete a spare segment, which it allocates again after 1.5 seconds. Only
    /// the first delay of the backoff is shorter than that.</summary>
    private const long SpareDelayNs = DelayNsMin / 4;

    private bool _isTryingSpare;
    private long _delayNs;
    private long _atNs;
    private long _failingSinceNs;

    /// <summary>Monotonic nanoseconds; <see cref="long.MaxValue"/> if no retry is scheduled.</summary>
    internal readonly long Deadline => _atNs == 0 ? long.MaxValue : _atNs;

    /// <summary>Records how an attempt ended.</summary>
    internal void Record(in Refusal refusal, long nowNs)
    {
        bool lacksSpace = refusal.Code == RefusalCode.SnapshotFailed && Errno.IsOutOfSpace((int)refusal.First);
        _isTryingSpare = lacksSpace && _delayNs > 0 && !_isTryingSpare;
        if (_isTryingSpare)
        {
            _atNs = nowNs + SpareDelayNs;
            return;
        }

        bool hasFailed = refusal.Code
            is RefusalCode.SnapshotFailed or RefusalCode.NoCheckpointQuorum or RefusalCode.SnapshotsDiffer;

        // A full log asks for snapshots much more often. Doubling for each would soon reach the longest delay, and
        // health would report the failure for minutes after its repair.
        _failingSinceNs = _delayNs == 0 ? nowNs : _failingSinceNs;
        long delayNs = long.Min(2 * _delayNs, nowNs - _failingSinceNs + DelayNsMin);
        _delayNs = hasFailed ? long.Clamp(delayNs, DelayNsMin, DelayNsMax) : 0;
        _atNs = hasFailed ? nowNs + _delayNs : 0;
    }

    internal bool TakeIfDue(long nowNs)
    {
        bool isDue = nowNs >= Deadline;
        _atNs = isDue ? 0 : _atNs;
        return isDue;
    }
}
