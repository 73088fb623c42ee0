using System;
using System.Collections.Generic;
using System.Threading;

namespace CoreEngine.IO.Transport;

/// <summary>Limits log lines that remote parties can trigger: a short burst per kind, then one a minute.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LogThrottle(Action<LogEvent, string> log, TimeProvider time)
{
    /// <summary>Lines of one kind that are written without delay.</summary>
    internal const int Burst = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly long _start = time.GetTimestamp();

    /// <summary>Per kind: when a whole burst is available again, and the lines dropped since the last one.</summary>
    private readonly Dictionary<string, (TimeSpan RefilledAt, long Dropped)> _kinds = [];

    /// <summary>Writes the line, or counts it if its kind is over the limit.</summary>
    /// <param name="kind">One of a small fixed set; never text from outside.</param>
    internal void Write(LogEvent id, string kind, string line)
    {
        long dropped;
        lock (_gate)
        {
            TimeSpan now = time.GetElapsedTime(_start);
            (TimeSpan refilledAt, dropped) = _kinds.GetValueOrDefault(kind);
            if (refilledAt - now > (Burst - 1) * Interval)
            {
                _kinds[kind] = (refilledAt, dropped + 1);
                return;
            }

            _kinds[kind] = ((refilledAt > now ? refilledAt : now) + Interval, 0);
        }

        log(id, dropped == 0 ? line : $"{line} ({dropped} similar messages were suppressed)");
    }
}
