using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Diagnostics;

/// <summary>Delivers log lines to the application's sink, in order, on a thread of its own. A sink that blocks or
/// throws loses lines and never delays the engine.</summary>
internal sealed class HostLog : IDisposable
{
    internal const int LinesMax = 16 * 1024;

    private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(2);

    private readonly Action<string>? _sink;

    /// <summary>Also the lock. A line stays at the head while it is being delivered.</summary>
    private readonly Queue<string> _lines = new();
    private long _dropped;
    private bool _isClosed;

    internal HostLog(Action<string>? sink)
    {
        _sink = sink;
        _isClosed = sink is null;
        if (sink is not null)
        {
            new Thread(Run) { IsBackground = true, Name = "coreengine-log" }.Start();
        }
    }

    /// <summary>Any thread. Never waits for the sink.</summary>
    internal void Write(string line)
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
    private static string Escape(string line) => line.Any(NeedsEscape)
        ? string.Concat(line.Select(static c => c == '\n' ? "\\n" : NeedsEscape(c) ? $"\\u{(int)c:x4}" : $"{c}"))
        : line;

    private static bool NeedsEscape(char c) => char.IsControl(c) || c is '\u2028' or '\u2029';

    private void Run()
    {
        while (Peek() is { } line)
        {
            bool isDelivered = TryDeliver(line);
            lock (_lines)
            {
                _ = _lines.TryDequeue(out _);
                _dropped += isDelivered ? 0 : 1;
                if (isDelivered && _dropped > 0 && _lines.Count < LinesMax / 2)
                {
                    Write($"{_dropped} log lines were dropped because the log sink blocked or threw");
                    _dropped = 0;
                }

                Monitor.PulseAll(_lines);
            }
        }
    }

    private string? Peek()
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

    private bool TryDeliver(string line)
    {
        try
        {
            _sink!(Escape(line));
            return true;
        }
        catch (Exception)
        {
            // Counted, and reported once the sink works again.
            return false;
        }
    }
}
