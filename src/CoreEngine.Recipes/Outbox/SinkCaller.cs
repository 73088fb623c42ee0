using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Calls an application's sink, which may throw, block or ignore its cancellation.</summary>
internal sealed class SinkCaller
{
    private const int ConcurrencyMax = 256;
    private const int AbandonedMax = 256;

    private readonly IEffectSink _sink;
    private readonly OutboxOptions _options;
    private int _abandoned;

    internal SinkCaller(IEffectSink sink, OutboxOptions options)
    {
        (_sink, _options, BatchSize, Concurrency) = (sink, options, sink.MaxBatchSize, sink.MaxConcurrency);
        if (BatchSize is < 1 or > EffectBatch.EffectsMax || Concurrency is < 1 or > ConcurrencyMax)
        {
            throw new ArgumentException(
                $"The sink's MaxBatchSize is {BatchSize} and its MaxConcurrency {Concurrency}. They must be from 1 to "
                + $"{EffectBatch.EffectsMax} and from 1 to {ConcurrencyMax}.",
                nameof(sink));
        }
    }

    internal int BatchSize { get; }

    internal int Concurrency { get; }

    /// <summary>Never throws, and returns at most the grace period after the timeout or cancellation.</summary>
    /// <returns>The result, and the call if it is still running.</returns>
    [SuppressMessage("Reliability", "CA2000", Justification = "no timer, and an abandoned call still uses the token")]
    internal async Task<(DeliveryResult Result, Task? Abandoned)> CallAsync(
        EffectBatch batch, CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _abandoned) >= AbandonedMax)
        {
            return (new(DeliveryStatus.Unavailable, $"{AbandonedMax} cancelled calls have not returned."), null);
        }

        // A new thread, because a sink that blocks must not take the pool's threads from the engine's callers.
        var cancellation = new CancellationTokenSource();
        Task<DeliveryResult> call = Task.Factory.StartNew(
            () => InvokeAsync(batch, cancellation.Token),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default).Unwrap();
        await EndOf(call.WaitAsync(_options.DeliveryTimeout, cancellationToken)).ConfigureAwait(false);
        if (!call.IsCompleted)
        {
            // The sink's cancellation callbacks may block or throw too.
            _ = EndOf(cancellation.CancelAsync());
            await EndOf(call.WaitAsync(_options.Grace, CancellationToken.None)).ConfigureAwait(false);
        }

        if (call.IsCompleted)
        {
            return (await call.ConfigureAwait(false), null);
        }

        _ = CountAbandonedAsync(call);
        string reason = $"The sink did not return within {_options.DeliveryTimeout} and ignored its cancellation.";
        return (new(DeliveryStatus.Failed, reason), call);
    }

    private static async Task EndOf(Task task) => await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<DeliveryResult> InvokeAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        try
        {
            return await _sink.DeliverAsync(batch, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return new(DeliveryStatus.Failed, $"The sink did not finish within {_options.DeliveryTimeout}.");
        }
        catch (Exception error)
        {
            // The application's sink: the error fails one delivery.
            return DeliveryResult.Of(DeliveryStatus.Failed, error);
        }
    }

    private async Task CountAbandonedAsync(Task call)
    {
        _ = Interlocked.Increment(ref _abandoned);
        await EndOf(call).ConfigureAwait(false);
        _ = Interlocked.Decrement(ref _abandoned);
    }
}
