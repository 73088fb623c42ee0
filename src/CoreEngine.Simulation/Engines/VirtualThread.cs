using System;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Simulation.Engines;

/// <summary>A background thread of the product, whose steps the scheduler runs.</summary>
internal sealed class VirtualThread(Scheduler scheduler, Func<bool> step)
{
    /// <summary>Stands for the time that an engine takes to open. Histories that begin within 8 ms share an ID.
    /// </summary>
    private const long StartNs = 10_000_000;

    [ThreadStatic]
    private static VirtualThread? _current;

    private readonly Func<TimeSpan>? _clockError = ClockError.Value;

    /// <summary>What the current step has asked to sleep on, or null.</summary>
    private Sleeper? _sleeper;
    private long _timeoutNs;
    private Scheduler.Step? _timeout;

    /// <summary>The error of the wall clock on threads that the caller starts from now on, such as an engine's.
    /// </summary>
    internal static AsyncLocal<Func<TimeSpan>?> ClockError { get; } = new();

    internal static TimeSpan CurrentClockError => _current?._clockError?.Invoke() ?? TimeSpan.Zero;

    internal void Start() => scheduler.After(StartNs, RunStep);

    private void RunStep()
    {
        // A real thread has no context, and the engine resumes blocking callers inline because of that.
        SynchronizationContext.SetSynchronizationContext(null);
        _sleeper?.Leave();
        (_current, _sleeper) = (this, null);
        bool continues = step();
        _current = null;
        if (!continues)
        {
            return;
        }

        if (_sleeper?.TryEnter(this) != true)
        {
            _ = scheduler.Soon(RunStep);
            return;
        }

        _timeout = _timeoutNs < 0 ? null : scheduler.After(long.Max(_timeoutNs, 1_000), RunStep);
    }

    private void Wake()
    {
        _timeout?.Cancel();
        _ = scheduler.Soon(RunStep);
    }

    /// <summary>Delays the next step of the thread that calls it.</summary>
    internal sealed class Sleeper(Scheduler scheduler) : ISleeper
    {
        private VirtualThread? _sleeping;
        private bool _isWoken;

        public void Sleep(long timeoutNs) => _ = TrySleep(timeoutNs);

        /// <returns>False if the caller really blocks: it is in no thread's step, or has already slept in this one.
        /// </returns>
        internal bool TrySleep(long timeoutNs)
        {
            if (_current is not { } thread)
            {
                return false;
            }

            bool isFirst = thread._sleeper != this;
            (thread._sleeper, thread._timeoutNs) = (isFirst ? this : null, timeoutNs);
            return isFirst;
        }

        public void Wake()
        {
            if (scheduler.IsOwnThread())
            {
                _isWoken = true;
                _sleeping?.Wake();
                _sleeping = null;
            }
        }

        /// <returns>False if a wake-up has come first.</returns>
        internal bool TryEnter(VirtualThread thread)
        {
            _sleeping = _isWoken ? null : thread;
            return !_isWoken;
        }

        internal void Leave() => (_sleeping, _isWoken) = (null, false);
    }
}
