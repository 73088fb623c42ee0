using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Runs async code on one thread in virtual time.</summary>
internal sealed class FakeScheduler
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);

    private readonly PriorityQueue<Action, (TimeSpan At, long Order)> _events = new();
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private long _order;
    private volatile bool _hasEscaped;

    internal TimeSpan Now { get; private set; }

    internal void Schedule(TimeSpan delay, Action action)
    {
        if (Environment.CurrentManagedThreadId != _thread)
        {
            _hasEscaped = true;
            return;
        }

        _events.Enqueue(action, (Now + delay, _order++));
    }

    internal Task DelayAsync(TimeSpan delay)
    {
        var done = new TaskCompletionSource();
        Schedule(delay, done.SetResult);
        return done.Task;
    }

    /// <summary>Runs events until the task has completed, and rethrows its exception.</summary>
    internal void Run(Func<Task> start)
    {
        // Continuations run inline only without a synchronization context.
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            Task task = start();
            TimeSpan end = Now + Limit;
            while (!task.IsCompleted && !_hasEscaped && Now < end && _events.TryDequeue(out Action? next, out var due))
            {
                Now = due.At;
                next();
            }

            Assert.False(_hasEscaped, "A continuation ran on another thread, so the run is not deterministic.");
            Assert.True(task.IsCompleted, $"The task has not completed at {Now} of virtual time.");
            task.GetAwaiter().GetResult();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }
}

/// <summary>One process's view of virtual time. Its timers never fire once the process is dead.</summary>
internal sealed class FakeClock(FakeScheduler scheduler) : TimeProvider
{
    internal static readonly DateTimeOffset Epoch = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    internal bool IsAlive { get; set; } = true;

    /// <summary>The error of the wall clock.</summary>
    internal TimeSpan Offset { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => scheduler.Now.Ticks;

    public override DateTimeOffset GetUtcNow() => Epoch + scheduler.Now + Offset;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Assert.Equal(Timeout.InfiniteTimeSpan, period);
        var timer = new OneShot();
        scheduler.Schedule(dueTime, () =>
        {
            if (IsAlive && !timer.IsDisposed)
            {
                callback(state);
            }
        });
        return timer;
    }

    private sealed class OneShot : ITimer
    {
        internal bool IsDisposed { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException();

        public void Dispose() => IsDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
