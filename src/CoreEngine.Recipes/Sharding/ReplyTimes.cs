using System;

namespace CoreEngine.Recipes.Sharding;

/// <summary>How fast another replica answers reads. It is not thread-safe.</summary>
internal sealed class ReplyTimes(IReplicaPort port, uint replica)
{
    private const int WindowSamples = 100;
    private const int SamplesPerUpdate = 20;

    private static readonly TimeSpan RoundTripLifetime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FreshnessLifetime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan EstimateLifetime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan FailureCost = TimeSpan.FromSeconds(10);

    private readonly TimeSpan[] _window = new TimeSpan[WindowSamples];
    private long _samples;
    private TimeSpan? _percentile;
    private TimeSpan _previous;
    private TimeSpan _estimate;
    private long? _estimatedAt;
    private long? _refreshedAt;
    private long? _repliedAt;

    internal uint Replica => replica;

    /// <summary>When it was last ranked first or probed.</summary>
    internal long AskedAt { get; set; }

    /// <summary>The last <see cref="IReplicaPort.RoundTripTo"/>.</summary>
    internal TimeSpan? RoundTrip { get; private set; }

    /// <summary>The expected time of a read: from recent replies, or else the round trip.</summary>
    internal TimeSpan Expected => IsWithin(_estimatedAt, EstimateLifetime) ? _estimate : RoundTrip ?? FailureCost;

    /// <summary>An eighth above the 95th percentile, because hedging all of the slowest 5% would leave no budget for a
    /// real delay. Timers count whole milliseconds.</summary>
    internal TimeSpan HedgeAfter =>
        TimeSpan.FromMilliseconds(1 + (long)((_percentile * 1.125) ?? (Expected * 2)).TotalMilliseconds);

    internal void Refresh()
    {
        if (!IsWithin(_refreshedAt, RoundTripLifetime))
        {
            RoundTrip = port.RoundTripTo(replica);
            _refreshedAt = port.Time.GetTimestamp();
        }
    }

    /// <summary>It takes two slow replies to raise the estimate, and one fast reply to lower it.</summary>
    internal void Record(TimeSpan elapsed)
    {
        // After a pause a host must first ask its leader how fresh it is, which says nothing of the next read.
        if (!IsWithin(_repliedAt, FreshnessLifetime + elapsed))
        {
            _previous = RoundTrip ?? elapsed;
        }

        _estimate = _previous < elapsed ? _previous : elapsed;
        _estimatedAt = _repliedAt = port.Time.GetTimestamp();
        _previous = _window[_samples++ % WindowSamples] = elapsed;
        if (_samples % SamplesPerUpdate == 0)
        {
            TimeSpan[] sorted = _window[..(int)long.Min(_samples, WindowSamples)];
            Array.Sort(sorted);
            _percentile = sorted[(sorted.Length * 95 / 100) - 1];
        }
    }

    /// <summary>Ranks it last, until it replies again.</summary>
    internal void Demote()
    {
        _estimate = _previous = FailureCost;
        _estimatedAt = port.Time.GetTimestamp();
    }

    private bool IsWithin(long? since, TimeSpan lifetime) => since is { } at && port.Time.GetElapsedTime(at) < lifetime;
}
