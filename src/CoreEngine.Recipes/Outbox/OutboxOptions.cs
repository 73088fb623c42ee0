using System;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Recipes.Outbox;

/// <summary>How a dispatcher delivers. Replicas may differ. Each duration must be from 1 ms to a day.</summary>
public sealed record OutboxOptions
{
    /// <summary>How long one call to the sink may take. The default is 30 seconds.</summary>
    public TimeSpan DeliveryTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long disposal waits for the calls in flight before it cancels them, and then for the group to
    /// record their results. The default is 5 seconds.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The failed attempts under one leader after which an effect is parked. The default is 10.</summary>
    public int MaxAttempts { get; init; } = 10;

    /// <summary>The delay before the first retry. It doubles each time, and jitter takes up to a quarter off. It also
    /// spaces the calls for different keys while they fail. The default is 100 ms.</summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest delay between retries. The default is 10 seconds.</summary>
    public TimeSpan MaxRetryDelay { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How often a parked effect is tried again, unless the sink rejected it. An outage that looks like
    /// failing effects therefore needs no operator. The default is one minute.</summary>
    public TimeSpan ParkedRetryInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>A key that is not parked, and whose first effect has waited this long, is reported in
    /// <see cref="OutboxDispatcher.Problems"/>. The default is 30 seconds.</summary>
    public TimeSpan OverdueAfter { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How many delivered effects are kept for a <see cref="SqlEffectSink"/> whose database is restored from a
    /// backup, up to 1,000,000. The default is 10,000.</summary>
    public int RetainedEffects { get; init; } = 10_000;

    /// <summary>The same in bytes, up to 512 MiB. The default is 16 MiB.</summary>
    public int RetainedBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>Receives failures, parked effects and restores of the sink.</summary>
    public ILogger? Logger { get; init; }

    /// <summary>The least number of deliveries between two horizons.</summary>
    internal int HorizonEvery { get; init; } = 1024;

    /// <summary>How long a cancelled call has to return before it is abandoned.</summary>
    internal TimeSpan Grace => DeliveryTimeout < TimeSpan.FromSeconds(1) ? DeliveryTimeout : TimeSpan.FromSeconds(1);

    internal TimeSpan Backoff(int failures) => TimeSpan.FromMilliseconds(double.Min(
        MaxRetryDelay.TotalMilliseconds, RetryDelay.TotalMilliseconds * double.Exp2(int.Min(failures - 1, 30))));

    internal void Validate()
    {
        RequireDuration(DeliveryTimeout, nameof(DeliveryTimeout));
        RequireDuration(DrainTimeout, nameof(DrainTimeout));
        RequireDuration(RetryDelay, nameof(RetryDelay));
        RequireDuration(MaxRetryDelay, nameof(MaxRetryDelay));
        RequireDuration(ParkedRetryInterval, nameof(ParkedRetryInterval));
        RequireDuration(OverdueAfter, nameof(OverdueAfter));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MaxAttempts);
        ArgumentOutOfRangeException.ThrowIfNegative(RetainedEffects);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(RetainedEffects, OutboxLimits.EffectsMax);
        ArgumentOutOfRangeException.ThrowIfNegative(RetainedBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(RetainedBytes, OutboxLimits.BytesMax);
    }

    private static void RequireDuration(TimeSpan value, string name)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(value, TimeSpan.FromMilliseconds(1), name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value, TimeSpan.FromDays(1), name);
    }
}
