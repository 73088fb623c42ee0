using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Telemetry;

/// <summary>Hands samples to the thread pool in batches, so that the application's listeners delay neither the shard
/// nor its callers. Samples are dropped while a listener is too slow.</summary>
/// <remarks>Thread-safe. The timer runs only while there is work, and one batch is published at a time.</remarks>
internal sealed class SampleQueue : IDisposable
{
    internal const int SamplesMax = 16 * 1024;

    private const int IntervalMs = 20;

    /// <summary>A few samples wait this long, or a light load would wake the pool once more for every call.</summary>
    private const int LongIntervalMs = 500;
    private const int FewSamples = 16;
    private const int CloseTimeoutMs = 1000;

    private readonly Lock _gate = new();
    private readonly Action<Sample> _publish;
    private readonly ITimer _timer;
    private List<Sample> _filling = [];
    private List<Sample> _publishing = [];
    private volatile bool _isScheduled;
    private bool _isClosed;
    private bool _isIntervalLong;
    private bool _isPublishing;

    internal SampleQueue(Action<Sample> publish)
    {
        _publish = publish;

        // The span that is current while the engine opens must not become the parent of later spans.
        using (ExecutionContext.SuppressFlow())
        {
            _timer = Ambient.Time.CreateTimer(
                _ => PublishBatch(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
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
            Hurry();
        }

        _ = Ambient.SpinUntil(() => !_isScheduled, CloseTimeoutMs);
        _timer.Dispose();
    }

    private void Schedule()
    {
        if (!_isScheduled)
        {
            _isScheduled = TryFireIn(LongIntervalMs);
            _isIntervalLong = true;
        }
        else if (_filling.Count >= FewSamples)
        {
            Hurry();
        }
    }

    private void Hurry()
    {
        if (_isIntervalLong)
        {
            _isIntervalLong = false;
            _ = TryFireIn(IntervalMs);
        }
    }

    private bool TryFireIn(int milliseconds) =>
        _timer.Change(TimeSpan.FromMilliseconds(milliseconds), Timeout.InfiniteTimeSpan);

    private void PublishBatch()
    {
        lock (_gate)
        {
            // The timer fires twice if it was hurried just as it fired.
            if (_isPublishing)
            {
                return;
            }

            _isPublishing = true;
            _isIntervalLong = false;
            (_filling, _publishing) = (_publishing, _filling);
            ProposalRate.EndInterval();
            ReadRate.EndInterval();
        }

        _publishing.ForEach(_publish);
        _publishing.Clear();
        lock (_gate)
        {
            _isPublishing = false;
            bool hasWork = _filling.Count > 0 || (!_isClosed && (ProposalRate.IsReduced || ReadRate.IsReduced));
            _isScheduled = hasWork && TryFireIn(IntervalMs);
        }
    }
}
