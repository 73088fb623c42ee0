using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Locks;

/// <summary>The process's thread for renewals, expiry and blocking calls, which must not wait for the thread pool.
/// </summary>
/// <remarks>They share their code with asynchronous calls. It stays on this thread, if it started here, by awaiting
/// with <see cref="IsCurrent"/> and taking its timers from <see cref="Time"/>. No application code runs here.</remarks>
internal sealed class LockThread : TaskScheduler
{
    private static readonly LockThread Instance = new();
    private static readonly Timers OwnTime = new();

    /// <summary>Work by due time. Each call has at most a few items. It is also the monitor.</summary>
    private readonly SortedDictionary<(TimeSpan Due, long Id), Action> _work = [];
    private long _lastId;

    private LockThread() => new Thread(Loop) { IsBackground = true, Name = "CoreEngine locks" }.UnsafeStart();

    internal static bool IsCurrent => Current is LockThread;

    internal static TimeProvider Time => IsCurrent ? OwnTime : TimeProvider.System;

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
            (TimeSpan, long) key = (Stopwatch.GetElapsedTime(0) + delay, ++_lastId);
            _work.Add(key, action);
            Monitor.Pulse(_work);
            return key;
        }
    }

    private void Loop()
    {
        while (true)
        {
            Take()();
        }
    }

    private Action Take()
    {
        lock (_work)
        {
            while (true)
            {
                var first = _work.Keys.FirstOrDefault((Due: TimeSpan.MaxValue, Id: 0));
                double waitMs = Math.Ceiling((first.Due - Stopwatch.GetElapsedTime(0)).TotalMilliseconds);
                if (waitMs <= 0 && _work.Remove(first, out Action? action))
                {
                    return action;
                }

                _ = Monitor.Wait(_work, (int)double.Min(waitMs, int.MaxValue));
            }
        }
    }

    /// <summary>Timers that fire once, for delays and token sources.</summary>
    private sealed class Timers : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            new Alarm(dueTime < TimeSpan.Zero ? default : Instance.Add(dueTime, () => Run(() => callback(state))));
    }

    private sealed class Alarm((TimeSpan, long) key) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException();

        public void Dispose()
        {
            lock (Instance._work)
            {
                _ = Instance._work.Remove(key);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
