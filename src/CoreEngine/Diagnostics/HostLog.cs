using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Diagnostics;

/// <summary>Delivers log lines to the application's sinks, in order, on a thread of its own. A sink that blocks or
/// throws loses lines and never delays the engine.</summary>
internal sealed class HostLog : IDisposable
{
    internal const int LinesMax = 16 * 1024;

    private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(2);

    private readonly List<Action<LogLine>> _sinks = [];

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
            // Without the caller's execution context, whose logging scopes and span would be attached to every line.
            new Thread(Run) { IsBackground = true, Name = "coreengine-log" }.UnsafeStart();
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
                Monitor.PulseAll(_lines);
            }
        }
    }

    /// <summary>Waits until the queue is empty, for two seconds at most.</summary>
    internal void Flush()
    {
        long start = MonotonicClock.Now();
        lock (_lines)
        {
            for (TimeSpan left = FlushTimeout; _lines.Count > 0 && left > TimeSpan.Zero;)
            {
                _ = Monitor.Wait(_lines, left);
                left = FlushTimeout - TimeSpan.FromTicks((MonotonicClock.Now() - start) / 100);
            }
        }
    }

    /// <summary>Flushes, discards the rest and lets the thread end.</summary>
    public void Dispose()
    {
        Flush();
        lock (_lines)
        {
            _isClosed = true;
            _lines.Clear();
            Monitor.PulseAll(_lines);
        }
    }

    /// <summary>Names and exception messages must not forge log lines or control a terminal.</summary>
    internal static string Escape(string line) => line.Any(NeedsEscape)
        ? string.Concat(line.Select(static c => c == '\n' ? "\\n" : NeedsEscape(c) ? $"\\u{(int)c:x4}" : $"{c}"))
        : line;

    private static bool NeedsEscape(char c) => char.IsControl(c) || c is '\u2028' or '\u2029';

    private void Run()
    {
        while (Peek() is { } line)
        {
            LogLine escaped = line with { Message = Escape(line.Message) };
            bool isDelivered = _sinks.Count(sink => TryDeliver(sink, escaped)) == _sinks.Count;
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

                Monitor.PulseAll(_lines);
            }
        }
    }

    private LogLine? Peek()
    {
        lock (_lines)
        {
            while (_lines.Count == 0 && !_isClosed)
            {
                _ = Monitor.Wait(_lines);
            }

            return _isClosed ? null : _lines.Peek();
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
