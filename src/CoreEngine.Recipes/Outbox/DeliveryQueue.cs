using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Ready keys whose latest calls went alike, with their own batch size and failure budget.</summary>
/// <remarks>The budget is a token bucket, kept as the time from which it has a token. It gains one per retry delay. A
/// call takes one, and a success returns it with four more.</remarks>
internal sealed class DeliveryQueue<T>(OutboxOptions options, int batchSizeMax, int concurrency)
{
    private const int TokensPerSlot = 4;
    private const int TokensPerSuccess = 5;

    private readonly TimeSpan _token = options.Backoff(1);
    private TimeSpan _troubledUntil;
    private bool _takesNewest;

    /// <summary>The shortest call since the latest one with a single effect: at least a call's fixed cost.</summary>
    private TimeSpan _shortest;

    internal LinkedList<T> Keys { get; } = new();

    /// <summary>While calls fail or hang, every other one takes the newest key, which then need not wait for a backlog
    /// of failing ones.</summary>
    internal LinkedListNode<T>? Next => _takesNewest ? Keys.Last : Keys.First;

    internal int BatchSize { get; private set; } = 1;

    internal int Calls { get; private set; }

    internal TimeSpan OpensAt { get; private set; } = TimeSpan.MinValue;

    /// <summary>The failures here since the sink's latest success.</summary>
    internal int Failures { get; set; }

    /// <summary>A late call has succeeded, so until then late calls are taken as queued at the sink.</summary>
    internal TimeSpan SlowUntil { get; set; }

    /// <summary>Calls may hang after a failure, so they leave a quarter of the slots to the other queues.</summary>
    internal bool HasSlot(int allCalls, TimeSpan now) =>
        Calls == 0 || now >= _troubledUntil || allCalls < concurrency - (concurrency / 4);

    internal void Start(TimeSpan now, bool mayHang)
    {
        TimeSpan full = now - (_token * (TokensPerSlot * concurrency));
        OpensAt = (OpensAt > full ? OpensAt : full) + _token;
        _takesNewest = !_takesNewest && (mayHang || now < _troubledUntil);
        Calls++;
    }

    /// <summary>Sizes the batch, by at most doubling it, to take half of a drain or of the timeout. It may take twice
    /// as long as a single effect, so that a sink with a high cost per call still gets batches.</summary>
    internal void Succeed(int effects, TimeSpan elapsed)
    {
        Calls--;
        OpensAt -= _token * TokensPerSuccess;
        _shortest = effects == 1 || elapsed < _shortest ? elapsed : _shortest;
        double timeout = options.DeliveryTimeout.TotalSeconds;
        double target = double.Clamp(
            2 * _shortest.TotalSeconds, double.Min(options.DrainTimeout.TotalSeconds, timeout) / 2, timeout * 0.75);

        // Rounding up a little lets a batch of one grow although its calls vary.
        double fitting = (effects * target / elapsed.TotalSeconds) + 0.25;
        BatchSize = int.Clamp((int)double.Min(fitting, int.Max(BatchSize, 2 * effects)), 1, batchSizeMax);
    }

    /// <param name="weight">The share of a pause that the failure costs.</param>
    internal void Fail(int effects, TimeSpan elapsed, double weight, TimeSpan now)
    {
        Calls--;
        Failures = int.Min(Failures + 1, 32);
        _troubledUntil = now + (2 * options.DeliveryTimeout);

        // While nothing succeeds the pause doubles, until each slot makes one call a second.
        double pause = double.Min(options.Backoff(Failures).TotalSeconds, 1.0 / concurrency);
        OpensAt += (TimeSpan.FromSeconds(double.Max(pause, _token.TotalSeconds)) * weight) - _token;
        if (effects > 1)
        {
            BatchSize = int.Max(1, effects / (elapsed >= options.DeliveryTimeout ? 4 : 2));
        }
    }
}
