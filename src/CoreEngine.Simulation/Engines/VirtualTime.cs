using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Simulation.Engines;

/// <summary>The clock and the timers of a simulation.</summary>
internal sealed class VirtualTime(Scheduler scheduler) : TimeProvider
{
    private static readonly DateTimeOffset Epoch = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    public override long GetTimestamp() => scheduler.NowNs / TimeSpan.NanosecondsPerTick;

    public override DateTimeOffset GetUtcNow() =>
        Epoch.AddTicks((scheduler.NowNs - Scheduler.StartNs) / TimeSpan.NanosecondsPerTick)
        + VirtualThread.CurrentClockError;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Alarm(scheduler, callback, state);
        _ = timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Alarm(Scheduler scheduler, TimerCallback callback, object? state) : ITimer
    {
        /// <summary>A timer that fired at once would let a loop of zero delays stop the clock.</summary>
        private const long DelayNsMin = 1_000;

        [SuppressMessage("Usage", "CA2213", Justification = "its disposal does nothing")]
        private readonly ExecutionContext? _context = ExecutionContext.Capture();
        private Scheduler.Step? _next;
        private TimeSpan _period;
        private bool _isDisposed;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _next?.Cancel();
            _period = period;
            _next = _isDisposed || dueTime == Timeout.InfiniteTimeSpan
                ? null
                : scheduler.After(long.Max(DelayNsMin, dueTime.Ticks * TimeSpan.NanosecondsPerTick), Fire);
            return !_isDisposed;
        }

        public void Dispose()
        {
            _isDisposed = true;
            _next?.Cancel();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }

        private void Fire()
        {
            if (_period > TimeSpan.Zero)
            {
                _ = Change(_period, _period);
            }

            if (_context is not null)
            {
                ExecutionContext.Restore(_context);
            }

            callback(state);
        }
    }
}
