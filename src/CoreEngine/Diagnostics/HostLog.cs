using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Diagnostics;

/// <summary>Delivers log lines to the application's sinks, in order, on a thread of its own. A sink that blocks or
/// throws loses lines and never delays the engine.</summary>
internal sealed class HostLog : IDisposable
{
    internal const int LinesMax = 16 * 1024;

    private const int FlushTimeoutMs = 2000;

    private readonly List<Action<LogLine>> _sinks = [];
    private readonly ISleeper _sleeper = Ambient.CreateSleeper();

    /// <summary>Also the lock. A line stays at the head while it is being delivered.</summary>
    private readonly Queue<LogLine> _lines = new();
    private long _dropped;
    private bool _isClosed;

    internal HostLog(Action<string>? sink, LoggerSink? logger = null)
    {
        if (logger is not null)
        {
            _sinks.Add(logger.Write);
        }

        if (sink is not null)
        {
            _sinks.Add(line => sink(line.Message));
        }

        _isClosed = _sinks.Count == 0;
        if (!_isClosed)
        {
            Ambient.StartThread("coreengine-log", Step);
        }
    }

    /// <summary>Queues text that has no event ID.</summary>
    internal void Write(string line) => Write(new LogLine(default, line));

    /// <summary>Any thread. Never waits for the sink.</summary>
    internal void Write(LogLine line)
    {
        lock (_lines)
        {
            if (_lines.Count >= LinesMax)
            {
                _dropped++;
            }
            else if (!_isClosed)
            {
                _lines.Enqueue(line);
                _sleeper.Wake();
            }
        }
    }

    /// <summary>Waits until the queue is empty, for two seconds at most.</summary>
    internal void Flush() => _ = Ambient.SpinUntil(() => Peek() is null, FlushTimeoutMs);

    /// <summary>Flushes, discards the rest and lets the thread end.</summary>
    public void Dispose()
    {
        Flush();
        lock (_lines)
        {
            _isClosed = true;
            _lines.Clear();
            _sleeper.Wake();
        }
    }

    /// <summary>Names and exception messages must not forge log lines or control a terminal.</summary>
    internal static string Escape(string line) => line.Any(NeedsEscape)
        ? string.Concat(line.Select(static c => c == '\n' ? "\\n" : NeedsEscape(c) ? $"\\u{(int)c:x4}" : $"{c}"))
        : line;

    private static bool NeedsEscape(char c) => char.IsControl(c) || c is '\u2028' or '\u2029';

    private bool Step()
    {
        if (Peek() is { } line)
        {
            Deliver(line with { Message = Escape(line.Message) });
            return true;
        }

        if (Volatile.Read(ref _isClosed))
        {
            return false;
        }

        _sleeper.Sleep(-1);
        return true;
    }

    private LogLine? Peek()
    {
        lock (_lines)
        {
            return _lines.Count == 0 ? null : _lines.Peek();
        }
    }

    private void Deliver(LogLine line)
    {
        bool isDelivered = _sinks.Count(sink => TryDeliver(sink, line)) == _sinks.Count;
        lock (_lines)
        {
            _ = _lines.TryDequeue(out _);
            _dropped += isDelivered ? 0 : 1;
            if (isDelivered && _dropped > 0 && _lines.Count < LinesMax / 2)
            {
                string message = $"{_dropped} log lines were dropped because the log sink blocked or threw";
                Write(new LogLine(LogEvent.LogLinesDropped, message));
                _dropped = 0;
            }
        }
    }

    private static bool TryDeliver(Action<LogLine> sink, LogLine line)
    {
        try
        {
            sink(line);
            return true;
        }
        catch (Exception)
        {
            // Counted, and reported once the sink works again.
            return false;
        }
    }
}
