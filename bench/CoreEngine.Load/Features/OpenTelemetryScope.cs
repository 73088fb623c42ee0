using System;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace CoreEngine.Load.Features;

/// <summary>Runs the OpenTelemetry SDK on the engine's metrics and spans, with exporters that only count.</summary>
internal sealed class OpenTelemetryScope : IDisposable
{
    /// <summary>Short enough for one collection in every round of a benchmark.</summary>
    private const int CollectEveryMs = 150;

    private readonly MeterProvider _metrics;
    private readonly TracerProvider _traces;

    [SuppressMessage("Reliability", "CA2000", Justification = "the providers own their readers and exporters")]
    internal OpenTelemetryScope(Action<long> metricsExported, Action<long> spansExported)
    {
        _metrics = Sdk.CreateMeterProviderBuilder().AddMeter(Engine.MeterName)
            .AddReader(new PeriodicExportingMetricReader(new Counter<Metric>(metricsExported), CollectEveryMs)).Build();
        _traces = Sdk.CreateTracerProviderBuilder().AddSource(Engine.ActivitySourceName)
            .AddProcessor(new BatchActivityExportProcessor(new Counter<Activity>(spansExported))).Build();

        // Building the providers allocates megabytes, which an application pays for only once.
        GC.Collect();
    }

    public void Dispose()
    {
        _traces.Dispose();
        _metrics.Dispose();
    }

    private sealed class Counter<T>(Action<long> exported) : BaseExporter<T>
        where T : class
    {
        public override ExportResult Export(in Batch<T> batch)
        {
            exported(batch.Count);
            return ExportResult.Success;
        }
    }
}
