using System;
using System.Collections.Generic;
using System.Threading;

namespace CoreEngine.Telemetry;

/// <summary>Hands samples to the thread pool in batches, so that the application's listeners delay neither the shard
/// nor its callers. Samples are dropped while a listener is too slow.</summary>
/// <remarks>Thread-safe. The timer runs only while there is work, and one batch is published at a time.</remarks>
internal sealed class SampleQueue : IDisposable
{
    internal const int SamplesMax = 16 * 1024;

    private const int IntervalMs = 20;
    private const int CloseTimeoutMs = 1000;

    private readonly Lock _gate = new();
    private readonly Action<Sample> _publish;
    private readonly Timer _timer;
    private List<Sample> _filling = [];
    private List<Sample> _publishing = [];
    private volatile bool _isScheduled;
    private bool _isClosed;

    internal SampleQueue(Action<Sample> publish)
    {
        _publish = publish;

        // The span that is current while the engine opens must not become the parent of later spans.
        using (ExecutionContext.SuppressFlow())
        {
            _timer = new Timer(_ => PublishBatch(), null, Timeout.Infinite, Timeout.Infinite);
        }
    }

    internal AdaptiveRate ProposalRate { get; } = new();

    internal AdaptiveRate ReadRate { get; } = new();

    internal long Dropped { get; private set; }

    internal void CountSelected(AdaptiveRate rate)
    {
        lock (_gate)
        {
            rate.CountSelected();
            Schedule();
        }
    }

    internal void Add(in Sample sample)
    {
        lock (_gate)
        {
            if (_isClosed || _filling.Count == SamplesMax)
            {
                Dropped++;
                return;
            }

            _filling.Add(sample);
            Schedule();
        }
    }

    /// <summary>Waits up to a second for the queued samples to be published.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isClosed = true;
        }

        _ = SpinWait.SpinUntil(() => !_isScheduled, CloseTimeoutMs);
        _timer.Dispose();
    }

    private void Schedule()
    {
        if (!_isScheduled)
        {
            _isScheduled = _timer.Change(IntervalMs, Timeout.Infinite);
        }
    }

    private void PublishBatch()
    {
        lock (_gate)
        {
            (_filling, _publishing) = (_publishing, _filling);
            ProposalRate.EndInterval();
            ReadRate.EndInterval();
        }

        _publishing.ForEach(_publish);
        _publishing.Clear();
        lock (_gate)
        {
            bool hasWork = _filling.Count > 0 || (!_isClosed && (ProposalRate.IsReduced || ReadRate.IsReduced));
            _isScheduled = hasWork && _timer.Change(IntervalMs, Timeout.Infinite);
        }
    }
}
