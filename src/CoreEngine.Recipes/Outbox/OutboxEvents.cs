using System;
using CoreEngine.IO;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Logs for a dispatcher, and remembers its latest failure.</summary>
internal sealed class OutboxEvents(string group, ILogger? logger)
{
    private const int FailureIntervalMs = 5000;

    private volatile string? _lastFailure;
    private long _quietUntil;

    internal string? LastFailure => _lastFailure;

    /// <summary>An outage fails many calls, so only some are logged.</summary>
    internal void Failed(string reason, Exception? error = null)
    {
        _lastFailure = reason;
        if (Ambient.TickCount >= _quietUntil)
        {
            _quietUntil = Ambient.TickCount + FailureIntervalMs;
            Log(LogLevel.Warning, new(5100, "DeliveryFailed"), $"cannot deliver. {reason}", error);
        }
    }

    internal void Parked(string id, string reason) =>
        Log(LogLevel.Error, new(5101, "EffectParked"), $"parked effect {id}, which blocks its key. {reason}");

    internal void Restored() => Log(
        LogLevel.Warning, new(5102, "SinkRestored"), "found that its sink has lost effects, and sends them again.");

    internal void Lost(LostEffects lost) => Log(
        LogLevel.Error,
        new(5103, "EffectsLost"),
        $"no longer has up to {lost.MaxCount} effects that its sink has lost, between {lost.FirstId} and "
        + $"{lost.LastId}. Repair them from the group's state, and consider raising OutboxOptions.RetainedEffects.");

    internal void Crashed(Exception error) =>
        Log(LogLevel.Error, new(5104, "DispatcherFailed"), $"restarts its dispatcher after an error. {error}");

    internal void Purging(string key, int count) => Log(
        LogLevel.Warning, new(5110, "PurgingKey"), $"is asked to purge {count} effects of {OutboxMonitor.Quote(key)}.");

    private void Log(LogLevel level, EventId id, string text, Exception? cause = null)
    {
        try
        {
            if (logger?.IsEnabled(level) == true)
            {
                logger.Log(level, id, cause, "The outbox of group '{Group}' {Text}", group, text);
            }
        }
        catch (Exception error)
        {
            // The application's logger must not stop deliveries; kept as the last failure.
            _lastFailure = $"The logger threw {error.GetType().Name}. The outbox {text}";
        }
    }
}
