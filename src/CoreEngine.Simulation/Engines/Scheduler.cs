using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Engines;

/// <summary>Runs steps one at a time, in the order of virtual time.</summary>
/// <remarks>A step that blocks keeps its thread, and a new thread continues with the other steps. When the wait is
/// over, that thread hands back and ends. So only one thread runs at any moment, and the order depends on the seed
/// alone.</remarks>
internal sealed class Scheduler(IEnvironment environment, Prng random, Trace trace)
{
    /// <summary>Code treats a timestamp of zero as "never".</summary>
    internal const long StartNs = 1_000_000_000_000;

    private const long WorkDelayNsMax = 20_000;
    private const int BlockedSecondsMax = 60;

    [ThreadStatic]
    private static PoolCapture? _pool;

    private readonly PriorityQueue<Step, (long AtNs, long Order)> _steps = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Follows the end, from the pool's shared queue. Continuations that a step queues would be collected and
    /// never run.</summary>
    private readonly TaskCompletionSource _stopped = new();
    private long _order;
    private long _endNs;
    private Thread? _running;

    /// <summary>A blocked thread whose wait has ended. It takes over after the current step.</summary>
    private SemaphoreSlim? _successor;

    internal long NowNs { get; private set; } = StartNs;

    /// <summary>Gives the steps a <see cref="StepContext"/>, for an application's own code. That costs more steps,
    /// because continuations then never run inline.</summary>
    internal bool KeepsContext { get; set; }

    /// <summary>Runs steps until the task of <paramref name="main"/> has completed. Call it once.</summary>
    /// <param name="limit">Of virtual time.</param>
    internal async Task RunAsync(Func<Task> main, TimeSpan limit)
    {
        _endNs = NowNs + (limit.Ticks * TimeSpan.NanosecondsPerTick);
        _steps.Enqueue(new Step(() => _ = RunMainAsync(main)), (NowNs, _order++));
        StartThread();
        int blockedSeconds = 0;
        for (long seen = -1; !_ended.Task.IsCompleted; seen = Volatile.Read(ref _order))
        {
            await _stopped.Task.WaitAsync(TimeSpan.FromSeconds(1))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            bool isWaiting = _running?.ThreadState.HasFlag(ThreadState.WaitSleepJoin) == true;
            blockedSeconds = isWaiting && seen == Volatile.Read(ref _order) ? blockedSeconds + 1 : 0;
            if (blockedSeconds == BlockedSecondsMax)
            {
                Fail(new InvalidOperationException(
                    "The simulation's thread is blocked, so nothing else can run. Await tasks instead of calling "
                    + "Wait, Result or Thread.Sleep."));
            }
        }

        await _ended.Task.ConfigureAwait(false);
    }

    internal Step After(long delayNs, Action action)
    {
        var step = new Step(action);
        if (IsOwnThread())
        {
            _steps.Enqueue(step, (NowNs + long.Min(delayNs, long.MaxValue - NowNs), _order++));
        }

        return step;
    }

    /// <summary>Runs a step as a thread that was woken would: soon, and in no fixed order with others.</summary>
    internal Step Soon(Action action) => After(IsOwnThread() ? random.Between(1_000, WorkDelayNsMax) : 0, action);

    /// <summary>Stops the current step until the action that <paramref name="arrange"/> receives has run as a step.
    /// </summary>
    internal void Block(Action<Action> arrange)
    {
        using var turn = new SemaphoreSlim(0);
        arrange(() => _successor = turn);
        CollectWork();
        StartThread();
        turn.Wait();
        _running = Thread.CurrentThread;
    }

    /// <summary>Fails the run if the caller is not one of its threads.</summary>
    internal bool IsOwnThread()
    {
        bool isOwn = Ambient.Simulation == environment;
        if (!isOwn && !_ended.Task.IsCompleted)
        {
            Fail(new InvalidOperationException(
                "Work has left the simulation, so the seed cannot be replayed. Pass the host's TimeProvider to "
                + "Task.Delay, timers and timeouts, and replace threads, sockets and asynchronous file calls. It "
                + $"continued here:\n{Environment.StackTrace}"));
        }

        return isOwn;
    }

    private void Fail(Exception error) => _ended.TrySetException(error);

    private async Task RunMainAsync(Func<Task> main)
    {
        try
        {
            SynchronizationContext.SetSynchronizationContext(new StepContext(this));
            await main().ConfigureAwait(true);
            _ = _ended.TrySetResult();
        }
        catch (Exception error)
        {
            // The test's own failure, which the caller of RunAsync gets.
            Fail(error);
        }
    }

    private void StartThread() => new Thread(RunSteps) { IsBackground = true, Name = "simulation" }.UnsafeStart();

    private void RunSteps()
    {
        try
        {
            Ambient.Simulation = environment;
            _running = Thread.CurrentThread;
            _pool = new PoolCapture();
            ExecutionContext clean = ExecutionContext.Capture()!;
            StepContext? context = KeepsContext ? new StepContext(this) : null;
            while (_successor is null && !_ended.Task.IsCompleted)
            {
                SynchronizationContext.SetSynchronizationContext(context);
                TakeStep()();

                // As on the pool, nothing that one step sets may reach the next.
                ExecutionContext.Restore(clean);
                CollectWork();
            }

            _ = Interlocked.Exchange(ref _successor, null)?.Release();
        }
        catch (Exception error)
        {
            // The outermost frame of a thread. On the pool this would have ended the process.
            Fail(error);
        }

        if (_ended.Task.IsCompleted)
        {
            _ = ThreadPool.UnsafeQueueUserWorkItem(static it => it.TrySetResult(), _stopped, preferLocal: false);
        }
    }

    private Action TakeStep()
    {
        while (_steps.TryDequeue(out Step? step, out (long AtNs, long Order) due) && due.AtNs <= _endNs)
        {
            if (step.Action is { } action)
            {
                NowNs = due.AtNs;
                trace.Add(NowNs - StartNs, TraceKind.Turned, 0, (ulong)due.Order, 0);
                return action;
            }
        }

        throw new TimeoutException($"The test has not ended after {(_endNs - StartNs) / 1e9:0} simulated seconds.");
    }

    private void CollectWork()
    {
        while (_pool!.TryTake() is { } item)
        {
            _ = Soon(() => PoolCapture.Run(item));
        }
    }

    /// <summary>A step that has not run yet.</summary>
    internal sealed class Step(Action action)
    {
        internal Action? Action { get; private set; } = action;

        internal void Cancel() => Action = null;
    }
}
