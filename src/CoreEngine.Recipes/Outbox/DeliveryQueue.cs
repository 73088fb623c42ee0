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
    private readonly int _batchSizeMax = batchSizeMax;
    private TimeSpan _troubledUntil;
    private bool _takesNewest;

    internal LinkedList<T> Keys { get; } = new();

    /// <summary>While calls fail, every other one takes the newest key, which then need not wait for a backlog of
    /// failing ones.</summary>
    internal LinkedListNode<T>? Next => _takesNewest ? Keys.Last : Keys.First;

    internal int BatchSize { get; private set; } = batchSizeMax;

    internal int Calls { get; private set; }

    internal TimeSpan OpensAt { get; private set; } = TimeSpan.MinValue;

    /// <summary>The failures here since the sink's latest success.</summary>
    internal int Failures { get; set; }

    /// <summary>Calls may hang after a failure, so they leave a quarter of the slots to the other queues.</summary>
    internal bool HasSlot(int allCalls, TimeSpan now) =>
        Calls == 0 || now >= _troubledUntil || allCalls < concurrency - (concurrency / 4);

    internal void Start(TimeSpan now)
    {
        TimeSpan full = now - (_token * (TokensPerSlot * concurrency));
        OpensAt = (OpensAt > full ? OpensAt : full) + _token;
        _takesNewest = !_takesNewest && now < _troubledUntil;
        Calls++;
    }

    /// <summary>Grows the batch towards what takes half of the timeout.</summary>
    internal void Succeed(int effects, TimeSpan elapsed)
    {
        Calls--;
        OpensAt -= _token * TokensPerSuccess;
        double fitting = effects * double.Min(2, options.DeliveryTimeout / 2 / elapsed);
        BatchSize = int.Clamp((int)fitting, BatchSize, _batchSizeMax);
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
