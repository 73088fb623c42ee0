using System;
using System.Collections.Immutable;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Threading;

/// <summary>Runs all of an engine's periodic checks in one wake-up of one thread. Thread-safe.</summary>
/// <remarks>A timer for each would wake the application's thread pool, which then spins. A check must not block.
/// </remarks>
/// <param name="report">Receives what a check throws, at most once a minute. The check keeps running.</param>
internal sealed class Housekeeping(Action<Exception> report)
{
    internal const int PeriodMs = 500;

    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ISleeper _sleeper = Ambient.CreateSleeper();
    private ImmutableArray<Action> _checks = [];
    private long _reportsAtNs;
    private bool _hasSlept;

    internal bool IsStopped => _stopped.Task.IsCompleted;

    internal void Start() => Ambient.StartThread("coreengine-watch", Step);

    internal void Stop()
    {
        _ = _stopped.TrySetResult();
        _sleeper.Wake();
    }

    internal void Add(Action check) => ImmutableInterlocked.Update(ref _checks, all => all.Add(check));

    /// <summary>Checks a condition in each period, and continues on the thread pool once it holds.</summary>
    /// <returns>False if the engine has stopped.</returns>
    internal async Task<bool> UntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        var met = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void Check()
        {
            if (!met.Task.IsCompleted && condition())
            {
                _ = met.TrySetResult();
            }
        }

        Add(Check);
        try
        {
            _ = await Task.WhenAny(met.Task, _stopped.Task).WaitAsync(cancellationToken).ConfigureAwait(false);
            return !_stopped.Task.IsCompleted;
        }
        finally
        {
            _ = ImmutableInterlocked.Update(ref _checks, all => all.Remove(Check));
            _ = met.TrySetResult();
        }
    }

    private bool Step()
    {
        if (_stopped.Task.IsCompleted)
        {
            return false;
        }

        foreach (Action check in _hasSlept ? _checks : [])
        {
            try
            {
                Run(check);
            }
            catch (OutOfMemoryException)
            {
                // Not even the report fits. That must not end the process, and the next period tries again.
            }
        }

        _hasSlept = true;
        _sleeper.Sleep(PeriodMs * 1_000_000L);
        return true;
    }

    private void Run(Action check)
    {
        try
        {
            check();
        }
        catch (Exception error)
        {
            // A background thread: the error is logged, and the other checks still run.
            if (MonotonicClock.Now() >= _reportsAtNs)
            {
                _reportsAtNs = MonotonicClock.Now() + 60_000_000_000;
                report(error);
            }
        }
    }
}
