using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Threading;
using CoreEngine.IO;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Farm;

/// <summary>The counter, warnings and health of one service of a web farm. Thread-safe.</summary>
internal sealed class ServiceMonitor : IDisposable
{
    private const long WarningMs = 10_000;

    private readonly string _name;
    private readonly ILogger _logger;
    private readonly Meter _meter;
    private readonly Counter<long>? _counter;
    private readonly KeyValuePair<string, object?> _replica;
    private string? _warning;
    private long _warnsUntilMs;
    private volatile string? _outage;

    private ServiceMonitor(IServiceProvider services, string name, string? metric)
    {
        _name = name;
        _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
        string id = services.Client() is null ? $"{services.GetRequiredService<EngineOptions>().Replica}" : "none";
        _replica = new("replica.id", id);
        _meter = new Meter(Engine.MeterName, null, [new("replica", _replica.Value), new("service", name)]);
        _counter = metric is null ? null
            : _meter.CreateCounter<long>(metric, null, "Calls or messages, by their result.");
    }

    /// <summary>Why the service works without its group, or null.</summary>
    internal string? Outage => _outage;

    internal string? Problem => (_outage ?? RecentWarning) is { } text ? $"'{_name}' {text}" : null;

    private string? RecentWarning => Ambient.TickCount < Volatile.Read(ref _warnsUntilMs) ? _warning : null;

    /// <param name="metric">Null if the service counts by itself.</param>
    /// <returns>A function that resolves the monitor.</returns>
    internal static Func<IServiceProvider, ServiceMonitor> Register(IServiceCollection all, string name, string? metric)
    {
        all.AddKeyedSingleton((name, metric), (services, _) => new ServiceMonitor(services, name, metric));
        return services => services.GetRequiredKeyedService<ServiceMonitor>((name, metric));
    }

    public void Dispose() => _meter.Dispose();

    internal void Count(string result, int count = 1)
    {
        if (_counter is { Enabled: true })
        {
            _counter.Add(count, _replica, new("name", _name), new("result", result));
        }
    }

    /// <summary>Logs at most one warning in ten seconds, which health shows for as long.</summary>
    internal void Warn(string text, Exception? error = null, bool affectsHealth = true)
    {
        long until = Volatile.Read(ref _warnsUntilMs);
        long now = Ambient.TickCount;
        if (now >= until && Interlocked.CompareExchange(ref _warnsUntilMs, now + WarningMs, until) == until)
        {
            _warning = null;
            _logger.ServiceDegraded(error, _name, text);
        }

        if (affectsHealth)
        {
            _warning = text;
        }
    }

    /// <returns>False if an outage has begun already.</returns>
    internal bool TryBeginOutage(string text)
    {
        if (Interlocked.CompareExchange(ref _outage, text, null) is not null)
        {
            return false;
        }

        _logger.ServiceDegraded(null, _name, text);
        return true;
    }

    internal void EndOutage() => _outage = null;
}
