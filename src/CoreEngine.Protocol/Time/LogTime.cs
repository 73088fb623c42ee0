namespace CoreEngine.Protocol.Time;

/// <summary>The physical time that a leader puts into timestamps: normally its wall clock.</summary>
/// <remarks>
/// Timestamps never decrease. After one leader's clock was years ahead they would stand still for years, and no session
/// or idempotency key would expire. So while the log is ahead of the wall clock, time continues from the newest
/// timestamp at 7/8 of the monotonic clock's rate: nothing expires early, and the wall clock eventually catches up.
/// A mutable value: keep it in one field.
/// </remarks>
internal struct LogTime
{
    /// <summary>Later wall clock readings count as this one, in the year 2191, so that sums cannot overflow.</summary>
    internal const long WallNsMax = 7_000_000_000_000_000_000;

    private const long NsMax = 8_000_000_000_000_000_000;
    private const long NsPerMs = 1_000_000;
    private const long JumpNsMin = 1_000 * NsPerMs;

    private ulong _lastStamp;
    private long _monotonicNs;

    /// <summary>The timestamp from which time continues; 0 while the wall clock is used.</summary>
    private long _baseNs;
    private long _baseMonotonicNs;

    /// <summary>Nanoseconds since 1970.</summary>
    internal long NowNs { get; private set; }

    /// <summary>The newest timestamp before this turn. It can be somewhat ahead of <see cref="NowNs"/>.</summary>
    internal readonly ulong LastStamp => _lastStamp;

    /// <summary>When time last jumped forward, by the monotonic clock; 0 if it never has.</summary>
    internal long JumpedAtNs { get; private set; }

    /// <summary>Computes <see cref="NowNs"/> for a turn.</summary>
    /// <param name="lastStamp">The newest timestamp that this replica has issued or seen.</param>
    internal long Advance(long monotonicNs, long wallNs, ulong lastStamp, bool isLeader)
    {
        wallNs = long.Clamp(wallNs, 0, WallNsMax);
        long stampNs = (long)ulong.Min(HybridClock.MillisecondsOf(lastStamp), NsMax / NsPerMs) * NsPerMs;

        // A follower restarts from every new timestamp. Otherwise it could run ahead of its leader, and cut retentions
        // short when it takes over.
        if (stampNs > Extrapolate(monotonicNs) || (!isLeader && lastStamp != _lastStamp))
        {
            _baseNs = stampNs - wallNs > HybridClock.DriftNsDefault ? stampNs : 0;
            _baseMonotonicNs = monotonicNs;
        }

        long nowNs = long.Max(wallNs, Extrapolate(monotonicNs));
        if (NowNs != 0 && nowNs - NowNs - (monotonicNs - _monotonicNs) > JumpNsMin)
        {
            JumpedAtNs = monotonicNs;
        }

        (_lastStamp, _monotonicNs, NowNs) = (lastStamp, monotonicNs, nowNs);
        return nowNs;
    }

    private readonly long Extrapolate(long monotonicNs) =>
        _baseNs == 0 ? 0 : _baseNs + ((monotonicNs - _baseMonotonicNs) / 8 * 7);
}
