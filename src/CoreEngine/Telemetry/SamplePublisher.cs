using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Telemetry;

/// <summary>Turns a shard's samples into spans and histogram values, which runs the application's listeners.</summary>
internal sealed class SamplePublisher(EngineOptions options, Meter meter, KeyValuePair<string, object?>[] tags)
    : IDisposable
{
    /// <summary>OpenTelemetry's default buckets suit milliseconds: the first one would end at five seconds.</summary>
    private static readonly InstrumentAdvice<double> Buckets = new()
    {
        HistogramBucketBoundaries =
            [0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    };

    private readonly ActivitySource _source = new(Engine.ActivitySourceName);

    /// <summary>Indexed by <see cref="Operation"/>.</summary>
    private readonly Histogram<double>[] _durations =
    [
        Create(meter, "coreengine.proposal.duration", "From a proposal call until its outcome is known; sampled."),
        Create(meter, "coreengine.read.duration", "From a read or query call until its result is known; sampled."),
        Create(meter, "coreengine.flush.duration", "From the start of a log write until it is durable; sampled."),
        Create(meter, "coreengine.commit.duration", "From a Raft leader's append until the commit; sampled."),
    ];

    private bool _hasThrown;

    /// <summary>Receives the sampled proposal latencies, in seconds.</summary>
    internal event Action<double>? ProposalTimed;

    internal bool IsTracing => _source.HasListeners();

    internal bool IsTiming(Operation operation) =>
        _durations[(int)operation].Enabled || (operation == Operation.Propose && ProposalTimed is not null);

    internal void Publish(Sample sample)
    {
        try
        {
            // The span is current while the latency is recorded, so exporters can attach it as an exemplar.
            using Activity? span = sample.Start.IsTraced ? StartSpan(sample) : null;
            if (sample.Start.IsTimed)
            {
                double seconds = (sample.EndNs - sample.Start.Ns) / 1e9;
                (sample.Operation == Operation.Propose ? ProposalTimed : null)?.Invoke(seconds);
                _durations[(int)sample.Operation].Record(seconds, tags);
            }
        }
        catch (Exception error)
        {
            // A metrics or tracing listener must not end the process: the error is logged once.
            Activity.Current = null;
            if (!_hasThrown)
            {
                _hasThrown = true;
                string message = $"a metrics or tracing listener threw (logged once): {error.Message}";
                options.Report(new LogLine(LogEvent.CallbackFailed, message, Error: error));
            }
        }
    }

    public void Dispose() => _source.Dispose();

    private static Histogram<double> Create(Meter meter, string name, string description) =>
        meter.CreateHistogram(name, "s", description, tags: null, Buckets);

    private Activity? StartSpan(in Sample sample)
    {
        bool isRead = sample.Operation == Operation.Read;
        DateTime start = Ambient.UtcNow.UtcDateTime.AddTicks((sample.Start.Ns - MonotonicClock.Now()) / 100);
        Activity? span = _source.StartActivity(
            isRead ? "coreengine.read" : "coreengine.propose",
            ActivityKind.Internal,
            sample.Start.Parent?.Context ?? default,
            startTime: start);
        _ = span?.SetEndTime(start.AddTicks((sample.EndNs - sample.Start.Ns) / 100));
        if (span is { IsAllDataRequested: true })
        {
            Describe(span, sample, isRead);
        }

        return span;
    }

    private void Describe(Activity span, in Sample sample, bool isRead)
    {
        _ = span.AddTag(tags[0].Key, tags[0].Value).AddTag("coreengine.group", sample.Group);
        _ = isRead
            ? span.AddTag("coreengine.read.level", Enum.GetName(sample.Level))
            : span.AddTag("coreengine.outcome", Enum.GetName(sample.Outcome));
        string? error = sample.Refusal != RefusalCode.None ? sample.Refusal.ToString()
            : !isRead && sample.Outcome == Outcome.Unknown ? nameof(Outcome.Unknown)
            : null;
        _ = error is null
            ? span.AddTag("coreengine.index", long.CreateSaturating(sample.Index))
            : span.AddTag("error.type", error).SetStatus(ActivityStatusCode.Error, error);
    }
}
