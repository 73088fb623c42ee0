using System.Collections.Generic;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Diagnostics;

/// <summary>Writes log lines to an <see cref="ILogger"/>.</summary>
internal sealed class LoggerSink(ILoggerFactory factory, uint replica)
{
    private readonly ILogger _logger = factory.CreateLogger("CoreEngine");

    internal void Write(LogLine line)
    {
        LogLevel level = LogLevel.Debug + ((int)line.Event / 1000);
        if (!_logger.IsEnabled(level))
        {
            return;
        }

        var state = new State(line.Message) { new("Replica", replica) };
        if (line.Group is not null)
        {
            state.Add(new("Group", line.Group));
        }

        var id = new EventId((int)line.Event, line.Event.ToString());
        _logger.Log(level, id, state, line.Error, static (state, _) => state.ToString());
    }

    /// <summary>The message is not a template, because names in it may contain braces.</summary>
    private sealed class State(string message) : List<KeyValuePair<string, object?>>
    {
        public override string ToString() => message;
    }
}
