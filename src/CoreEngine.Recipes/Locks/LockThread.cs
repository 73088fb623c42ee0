using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Locks;

/// <summary>The process's thread for renewals, expiry and blocking calls, which must not wait for the thread pool.
/// </summary>
/// <remarks>They share their code with asynchronous calls. It stays on this thread, if it started here, by awaiting
/// with <see cref="IsCurrent"/> and taking its timers from <see cref="Time"/>. No application code runs here.</remarks>
internal sealed class LockThread : TaskScheduler
{
    private static readonly PerProcess<LockThread> Shared = new(static () => new LockThread());
    private static readonly Timers OwnTime = new();

    private readonly ISleeper _sleeper = Ambient.CreateSleeper();

    /// <summary>Work by due time. Each call has at most a few items. It is also the lock.</summary>
    private readonly SortedDictionary<(TimeSpan Due, long Id), Action> _work = [];
    private long _lastId;

    private LockThread() => Ambient.StartThread("CoreEngine locks", Step);

    internal static bool IsCurrent => Current is LockThread;

    internal static TimeProvider Time => IsCurrent ? OwnTime : Ambient.Time;

    private static LockThread Instance => Shared.Value;

    internal static Task<T> Run<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, Instance);

    internal static Task Run(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, Instance);

    /// <summary>For a task that runs its continuations asynchronously, Task.WaitAsync would use the pool.</summary>
    internal static Task<T> WaitAsync<T>(Task<T> task, CancellationToken cancellationToken) => IsCurrent
        ? task.ContinueWith(static done => done, cancellationToken, TaskContinuationOptions.None, Instance).Unwrap()
        : task.WaitAsync(cancellationToken);

    protected override void QueueTask(Task task) => Add(TimeSpan.Zero, () => TryExecuteTask(task));

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private (TimeSpan, long) Add(TimeSpan delay, Action action)
    {
        lock (_work)
        {
            (TimeSpan, long) key = (Ambient.Time.GetElapsedTime(0) + delay, ++_lastId);
            _work.Add(key, action);
            _sleeper.Wake();
            return key;
        }
    }

    private bool Step()
    {
        Action? action = null;
        TimeSpan wait;
        lock (_work)
        {
            var first = _work.Keys.FirstOrDefault((Due: TimeSpan.MaxValue, Id: 0));
            wait = first.Due - Ambient.Time.GetElapsedTime(0);
            _ = wait <= TimeSpan.Zero && _work.Remove(first, out action);
        }

        if (action is null)
        {
            _sleeper.Sleep(long.Min(wait.Ticks, TimeSpan.TicksPerDay) * TimeSpan.NanosecondsPerTick);
        }

        action?.Invoke();
        return true;
    }

    /// <summary>Timers that fire once, for delays and token sources.</summary>
    private sealed class Timers : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            new Alarm(
                Instance, dueTime < TimeSpan.Zero ? default : Instance.Add(dueTime, () => Run(() => callback(state))));
    }

    private sealed class Alarm(LockThread owner, (TimeSpan, long) key) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException();

        public void Dispose()
        {
            lock (owner._work)
            {
                _ = owner._work.Remove(key);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
