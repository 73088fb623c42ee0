using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Calls an application's sink, which may throw, block or ignore its cancellation.</summary>
internal sealed class SinkCaller
{
    private const int ConcurrencyMax = 256;
    private const int AbandonedMax = 256;

    private readonly IEffectSink _sink;
    private readonly OutboxOptions _options;
    private readonly Queue<Task> _starting = new();
    private int _idleThreads;
    private int _abandoned;

    internal SinkCaller(IEffectSink sink, OutboxOptions options)
    {
        (_sink, _options, BatchSize, Concurrency) = (sink, options, sink.MaxBatchSize, sink.MaxConcurrency);
        UsesProofs = sink.UsesProofs;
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

    /// <summary>The most calls in flight, including late ones. A declared concurrency is never exceeded.</summary>
    internal int CallsMax => _sink is HttpEffectSink { HasDefaultConcurrency: true } ? ConcurrencyMax : Concurrency;

    internal bool UsesProofs { get; }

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

        var cancellation = new CancellationTokenSource();
        Task<DeliveryResult> call = _sink is HttpEffectSink { RunsApplicationCode: false }
            ? InvokeAsync(batch, cancellation.Token)
            : Ambient.IsSimulated ? Task.Run(() => InvokeAsync(batch, cancellation.Token))
            : Start(new(() => InvokeAsync(batch, cancellation.Token)));
        await EndOf(call.WaitAsync(_options.DeliveryTimeout, Ambient.Time, cancellationToken));
        if (call.IsCompleted)
        {
            return (await call.ConfigureAwait(false), null);
        }

        // The sink's cancellation callbacks may block or throw too.
        _ = cancellation.CancelAsync().ContinueWith(static task => task.Exception, TaskScheduler.Default);
        await EndOf(call.WaitAsync(_options.Grace, Ambient.Time, CancellationToken.None));
        string late = $"The sink did not finish within {_options.DeliveryTimeout}";
        if (call.IsCompleted)
        {
            DeliveryResult result = await call.ConfigureAwait(false);
            return (result with { Reason = $"{late}. {result.Reason}" }, null);
        }

        _ = CountAbandonedAsync(call);
        return (new(DeliveryStatus.Failed, $"{late} and ignored its cancellation."), call);
    }

    private static ConfiguredTaskAwaitable EndOf(Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Uses an idle thread or a new one, because a sink that blocks must not take the pool's threads from the
    /// engine's callers.</summary>
    private Task<DeliveryResult> Start(Task<Task<DeliveryResult>> call)
    {
        lock (_starting)
        {
            if (_starting.Count >= _idleThreads)
            {
#pragma warning disable RS0030 // A simulation calls the sink on its own workers.
                new Thread(Work) { IsBackground = true, Name = "Outbox sink" }.Start();
#pragma warning restore RS0030
                _idleThreads++;
            }

            _starting.Enqueue(call);
            Monitor.Pulse(_starting);
        }

        return call.Unwrap();
    }

    private void Work()
    {
        for (int returned = 0; Take(returned) is { } call; returned = 1)
        {
            call.RunSynchronously(TaskScheduler.Default);
        }
    }

    /// <summary>Null after five idle seconds. A new thread is already counted as idle.</summary>
    private Task? Take(int returnedThreads)
    {
        lock (_starting)
        {
            _idleThreads += returnedThreads;
            for (bool isWoken = true; isWoken && _starting.Count == 0;)
            {
#pragma warning disable RS0030 // On a thread that no simulation starts.
                isWoken = Monitor.Wait(_starting, TimeSpan.FromSeconds(5));
#pragma warning restore RS0030
            }

            _idleThreads--;
            return _starting.TryDequeue(out Task? call) ? call : null;
        }
    }

    private async Task<DeliveryResult> InvokeAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        try
        {
            return await _sink.DeliverAsync(batch, cancellationToken).ConfigureAwait(false);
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
        await EndOf(call);
        _ = Interlocked.Decrement(ref _abandoned);
    }
}
