using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Threading;
using CoreEngine.IO;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The endpoint's metrics and log events.</summary>
internal sealed partial class RoomTelemetry : IDisposable
{
    private const int DropLogIntervalMs = 60_000;

    private readonly ILogger _logger;
    private readonly Meter _meter;
    private readonly Counter<long> _closes;
    private readonly Counter<long> _drops;
    private readonly KeyValuePair<string, object?> _replica;
    private long _nextDropLog;

    internal RoomTelemetry(ILoggerFactory loggers, uint replica, Func<int> rooms, Func<int> connections)
    {
        _logger = loggers.CreateLogger("CoreEngine.Yjs");
        _replica = new("replica.id", replica.ToString(CultureInfo.InvariantCulture));
        _meter = new Meter(Engine.MeterName, null, [new("replica", _replica.Value), new("endpoint", "yjs")]);
        _closes = _meter.CreateCounter<long>("coreengine.yjs.closes", null, "Connections that ended or were rejected.");
        _drops = _meter.CreateCounter<long>("coreengine.yjs.presence.dropped", null, "Presence updates above a limit.");
        _ = _meter.CreateObservableGauge(
            "coreengine.yjs.rooms", () => new Measurement<int>(rooms(), _replica), null, "Rooms with connections.");
        _ = _meter.CreateObservableGauge(
            "coreengine.yjs.connections", () => new Measurement<int>(connections(), _replica), null, "Connections.");
    }

    public void Dispose() => _meter.Dispose();

    internal void Closed(string room, CloseReason reason, string detail)
    {
        _closes.Add(1, _replica, new("reason", reason.ToString()));
        bool isRoutine = reason is CloseReason.ClientLeft or CloseReason.Stopping or CloseReason.RoomDeleted
            or CloseReason.Denied;
        LogClosed(isRoutine ? LogLevel.Debug : LogLevel.Warning, room, reason, detail);
    }

    internal void Rejected(int status, string detail)
    {
        _closes.Add(1, _replica, new("reason", status.ToString(CultureInfo.InvariantCulture)));
        LogRejected(status, detail);
    }

    internal void PresenceDropped(string room)
    {
        _drops.Add(1, _replica);
        long now = Ambient.TickCount;
        long due = Volatile.Read(ref _nextDropLog);
        if (now >= due && Interlocked.CompareExchange(ref _nextDropLog, now + DropLogIntervalMs, due) == due)
        {
            LogPresenceDropped(room);
        }
    }

    [LoggerMessage(5202, LogLevel.Warning, "Cannot compact room '{Room}', and will retry: {Detail}")]
    internal partial void CompactionFailed(string room, string detail);

    [LoggerMessage(5203, LogLevel.Error, "Room '{Room}' cannot be opened, read or written.")]
    internal partial void RoomFailed(Exception error, string room);

    [LoggerMessage(5205, LogLevel.Warning, "Dropped a second version of stored edits in room '{Room}'. "
        + "Do not reuse a Yjs client ID for other content.")]
    internal partial void RewriteDropped(string room);

    [LoggerMessage(5206, LogLevel.Error, "OnChange threw or timed out for room '{Room}'. The change is stored, and the "
        + "call will be repeated with the whole room.")]
    internal partial void CallbackFailed(Exception error, string room);

    [LoggerMessage(5207, LogLevel.Warning, "Authorize threw or timed out when it was asked again about a connection "
        + "to room '{Room}', so that connection is closed.")]
    internal partial void AuthorizeFailed(Exception error, string room);

    [LoggerMessage(EventId = 5200, Message = "Closed a connection to room '{Room}' ({Reason}): {Detail}")]
    private partial void LogClosed(LogLevel level, string room, CloseReason reason, string detail);

    [LoggerMessage(5201, LogLevel.Information, "Rejected a Yjs connection with status {Status}: {Detail}")]
    private partial void LogRejected(int status, string detail);

    [LoggerMessage(5204, LogLevel.Warning, "Dropped presence in room '{Room}': a state may have 64 KiB, and a room "
        + "512 KiB at each replica. Send links instead of images. This is logged at most once a minute.")]
    private partial void LogPresenceDropped(string room);
}
