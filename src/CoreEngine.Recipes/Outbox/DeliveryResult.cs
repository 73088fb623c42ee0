using System;
using System.Text.Json.Serialization;

namespace CoreEngine.Recipes.Outbox;

/// <summary>What a sink did with a batch, and so what the dispatcher does next.</summary>
public enum DeliveryStatus
{
    /// <summary>The attempt failed. The effect is retried with backoff, and parked after
    /// <see cref="OutboxOptions.MaxAttempts"/>.</summary>
    Failed = 0,

    /// <summary>Every effect was applied, now or earlier.</summary>
    Applied = 1,

    /// <summary>The effect can never succeed. It is parked until an operator retries or discards it.</summary>
    Rejected = 2,

    /// <summary>The sink is down or overloaded. The effects are retried with backoff. It counts as a failed attempt
    /// only if other effects succeed meanwhile and <see cref="DeliveryResult.RetryAfter"/> is not set.</summary>
    Unavailable = 3,

    /// <summary>The sink has seen a larger fencing token. It is treated as <see cref="Unavailable"/>.</summary>
    Fenced = 4,

    /// <summary>A certificate is forged or of another group. It is treated as <see cref="Unavailable"/>.</summary>
    Untrusted = 5,
}

/// <summary>A sink's result.</summary>
/// <param name="Status">What happened.</param>
/// <param name="Reason">The cause of a failure. Its first 256 characters are logged, and replicated with a parked
/// effect.</param>
public readonly record struct DeliveryResult(DeliveryStatus Status, string? Reason = null) : IJsonOnSerializing
{
    /// <summary>Every effect was applied, now or earlier.</summary>
    public static DeliveryResult Applied => new(DeliveryStatus.Applied);

    /// <summary>The index in the batch of the effect that failed. If it is null, the dispatcher finds that effect by
    /// delivering each one alone.</summary>
    public int? FailedIndex { get; init; }

    /// <summary>The least time before the next attempt for the keys of this batch, up to an hour.</summary>
    public TimeSpan RetryAfter { get; init; }

    /// <summary>The number of effects that the sink has ever applied, or 0 if it does not count.</summary>
    internal long SinkCount { get; init; }

    /// <summary>The connection string of the database that <see cref="SinkCount"/> is from.</summary>
    internal string? Database { get; init; }

    /// <summary>Set if <see cref="SinkCount"/> is lower than expected: the oldest effect that may be missing.</summary>
    internal EffectPosition? RestoredTo { get; init; }

    /// <summary><see cref="RetryAfter"/> within its limits.</summary>
    internal TimeSpan Hold => new(long.Clamp(RetryAfter.Ticks, 0, TimeSpan.TicksPerHour));

    /// <summary>How little a failure says about other keys, from 0 to 1. It is 1 if no request was made.</summary>
    internal double Discount { get; init; }

    /// <summary>The exception behind the reason, for the log.</summary>
    internal Exception? Error { get; init; }

    /// <summary>The reason as one short line of valid text.</summary>
    internal string ShortReason
    {
        get
        {
            string text = string.IsNullOrWhiteSpace(Reason) ? $"The sink returned {Status}." : Reason;
            return Effect.WellFormed(text[..int.Min(text.Length, Parking.ReasonCharsMax)].ReplaceLineEndings(" "));
        }
    }

    /// <summary>Returns this result if every effect was applied.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public DeliveryResult EnsureSuccess() =>
        Status == DeliveryStatus.Applied ? this : throw new InvalidOperationException($"{Status}: {Reason}", Error);

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();

    internal static DeliveryResult Of(DeliveryStatus status, Exception error) =>
        new(status, Describe(error)) { Error = error };

    /// <summary>The outer message is shortened, so that the root cause fits into a short reason.</summary>
    private static string Describe(Exception error)
    {
        string text = $"{error.GetType().Name}: {error.Message}";
        Exception root = error.GetBaseException();
        return root == error ? text
            : $"{text[..int.Min(text.Length, Parking.ReasonCharsMax / 2)]} -> {root.GetType().Name}: {root.Message}";
    }
}
