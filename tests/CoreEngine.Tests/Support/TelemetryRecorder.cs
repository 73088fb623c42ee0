using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Linq;

namespace CoreEngine.Tests.Support;

/// <summary>Collects the spans and metrics of every engine in the process.</summary>
internal sealed class TelemetryRecorder : IDisposable
{
    private readonly MeterListener _meters = new();
    private readonly ActivityListener _activities;
    private readonly List<(string Name, long Value, string[] Tags)> _observed = [];

    internal TelemetryRecorder(Action? onSpan = null)
    {
        _activities = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == Engine.ActivitySourceName,
            Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStarted = _ => onSpan?.Invoke(),
            ActivityStopped = Spans.Enqueue,
        };
        ActivitySource.AddActivityListener(_activities);
        _meters.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Meter.Name == Engine.MeterName)
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        _meters.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
            _observed.Add((instrument.Name, value, [.. tags.ToArray().Select(tag => $"{tag.Key}={tag.Value}")])));
        _meters.SetMeasurementEventCallback<double>(
            (instrument, value, _, _) => Durations.Enqueue((instrument.Name, value)));
        _meters.Start();
    }

    internal ConcurrentQueue<Activity> Spans { get; } = [];

    internal ConcurrentQueue<(string Name, double Seconds)> Durations { get; } = [];

    /// <summary>The current sum of the series that have all the tags, each written as <c>key=value</c>.</summary>
    internal long Value(string name, params string[] tags)
    {
        _observed.Clear();
        _meters.RecordObservableInstruments();
        return _observed.Where(item => item.Name == $"coreengine.{name}" && !tags.Except(item.Tags).Any())
            .Sum(static item => item.Value);
    }

    public void Dispose()
    {
        _meters.Dispose();
        _activities.Dispose();
    }
}
