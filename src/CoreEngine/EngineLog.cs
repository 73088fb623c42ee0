using System;
using CoreEngine.Context;
using CoreEngine.IO;

namespace CoreEngine;

/// <summary>One line of the diagnostic log.</summary>
internal sealed record LogLine(LogEvent Event, string Message, string? Group = null, Exception? Error = null);

/// <summary>Writes to the diagnostic log from any thread, without waiting for the application's sinks.</summary>
internal static class EngineLog
{
    internal static void Report(this EngineOptions options, LogEvent kind, string message) =>
        options.Report(new LogLine(kind, message));

    internal static void Report(this GroupContext group, LogEvent kind, string message) =>
        group.EngineOptions.Report(new LogLine(kind, $"group {group.Id} '{group.Name}': {message}", group.Name));

    internal static void ReportStop(this GroupContext group, EngineFault fault) =>
        group.EngineOptions.Report(new LogLine(
            fault.IsOrderly ? LogEvent.GroupClosed : LogEvent.GroupFaulted,
            $"group {group.Id} '{group.Name}' stopped: {fault.Reason}",
            group.Name,
            fault.Cause));

    internal static void Report(this EngineOptions options, LogLine line)
    {
        if (options.LogQueue is { } queue)
        {
            queue(line);
        }
        else
        {
            options.Log?.Invoke(line.Message);
        }
    }
}
