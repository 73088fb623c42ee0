namespace CoreEngine.Loop;

/// <summary>
/// Rate-limits a shard's elections, so that thousands of leaderless groups elect leaders one after another instead of
/// all failing together.
/// </summary>
/// <remarks>
/// This affects only liveness. An overloaded shard handles heartbeats late and suspects every leader; each election
/// adds load, and each new leader sends heartbeats at full rate for a while. So a token bucket fills quickly while
/// turns are short and few groups are at full rate, and slowly otherwise. A group without a token waits for another
/// election timeout. Shard's thread only.
/// </remarks>
/// <param name="heartbeatNs">A turn longer than this marks the shard as overloaded for four heartbeats.</param>
internal sealed class CampaignPace(long heartbeatNs)
{
    /// <summary>Elections that may start at once.</summary>
    internal const int BurstMax = 256;

    /// <summary>The burst of a shard that is overloaded or leads many groups.</summary>
    internal const int SlowBurstMax = 16;

    /// <summary>The time to gain one token.</summary>
    internal const long PeriodNs = 250_000;

    /// <summary>The period of a shard that is overloaded or leads many groups.</summary>
    internal const long SlowPeriodNs = 8_000_000;

    /// <summary>With this many groups sending heartbeats at full rate, the slow limits apply.</summary>
    internal const int FullRateMax = 256;

    private readonly long _turnNsMax = heartbeatNs;
    private readonly long _overloadedNs = 4 * heartbeatNs;
    private long _overloadedUntilNs;
    private long _turnBeganNs;
    private bool _continued;
    private long _filledNs;
    private long _tokens = BurstMax;

    /// <summary>A recent turn was long, and the next one followed without a pause.</summary>
    internal bool IsOverloaded => _turnBeganNs < _overloadedUntilNs;

    /// <summary>The number of elections postponed.</summary>
    internal long Held { get; private set; }

    internal void Begin(long nowNs)
    {
        if (_continued && nowNs - _turnBeganNs > _turnNsMax)
        {
            _overloadedUntilNs = nowNs + _overloadedNs;
        }

        _turnBeganNs = nowNs;
    }

    /// <param name="continues">The next turn follows without a pause.</param>
    internal void End(bool continues) => _continued = continues;

    internal bool TryTake(int ledAtFullRate, long nowNs)
    {
        bool isSlow = IsOverloaded || ledAtFullRate >= FullRateMax;
        long period = isSlow ? SlowPeriodNs : PeriodNs;
        long burst = isSlow ? SlowBurstMax : BurstMax;
        long gained = (nowNs - _filledNs) / period;
        _filledNs += gained * period;
        _tokens = long.Min(burst, long.Min(BurstMax, gained) + _tokens);
        if (_tokens == 0)
        {
            Held++;
            return false;
        }

        _tokens--;
        return true;
    }
}
