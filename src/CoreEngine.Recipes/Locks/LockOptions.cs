using System;

namespace CoreEngine.Recipes.Locks;

/// <summary>The settings of a <see cref="LockProvider"/>. They can differ between providers.</summary>
public sealed record LockOptions
{
    /// <summary>How long the locks of a dead or unreachable provider stay taken: from one second to one hour, and ten
    /// seconds by default. Holders keep their locks through an outage of up to about half this time.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is out of range.</exception>
    public TimeSpan LeaseDuration
    {
        get;
        init => field = value.TotalMilliseconds is >= LockLimits.LeaseMsMin and <= LockLimits.LeaseMsMax
            ? value
            : throw new ArgumentOutOfRangeException(
                nameof(LeaseDuration), value, "The lease must be between one second and one hour.");
    } = TimeSpan.FromSeconds(10);

    /// <summary>The monotonic clock that measures leases.</summary>
    internal Func<TimeSpan> Clock { get; init; } = LeaseClock.Now;

    /// <summary>How long the group has to answer a call whose own timeout is shorter.</summary>
    internal TimeSpan AnswerTimeout { get; init; } = TimeSpan.FromSeconds(10);
}
