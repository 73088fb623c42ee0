using System;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Cli.Sockets;

/// <summary>Resumes the one task on a loop that awaits it, whatever that task waits for. Allocates nothing.</summary>
/// <remarks>Use it like a condition variable: check the condition, and await while it is false. A wake-up may have
/// another cause, and one that finds no waiter is forgotten.</remarks>
internal sealed class Wakeup(SocketLoop loop) : INotifyCompletion
{
    private Action? _waiter;

    /// <summary>This object is in the loop's queue, so further wake-ups need not add it.</summary>
    private bool _isPosted;

    public bool IsCompleted => false;

    public Wakeup GetAwaiter() => this;

    public void OnCompleted(Action continuation)
    {
        Invariant.Holds(loop.IsCurrent);
        Invariant.Holds(_waiter is null);
        _waiter = continuation;
    }

    public void GetResult() => Invariant.Holds(loop.IsCurrent);

    /// <summary>Any thread, after changing a condition.</summary>
    internal void Set()
    {
        if (!Interlocked.Exchange(ref _isPosted, true))
        {
            loop.Post(static wakeup => ((Wakeup)wakeup!).Resume(), this);
        }
    }

    private void Resume()
    {
        // The barrier keeps the waiter from reading its condition before the flag is clear.
        _ = Interlocked.Exchange(ref _isPosted, false);
        Action? waiter = _waiter;
        _waiter = null;
        waiter?.Invoke();
    }
}

/// <summary>Makes the end of a task a condition for a <see cref="Wakeup"/>. Watches one task at a time.</summary>
internal sealed class TaskWatch
{
    private readonly Action _ended;

    /// <summary>A task has yet to call back. Taking its result before that would race with its completion.</summary>
    private volatile bool _isWaiting;

    internal TaskWatch(Wakeup wakeup) => _ended = () =>
    {
        _isWaiting = false;
        wakeup.Set();
    };

    /// <summary>Whether the task's result can be taken. If not, the wake-up is set when it is worth asking again.
    /// </summary>
    internal bool HasEnded<T>(in ValueTask<T> task)
    {
        if (_isWaiting)
        {
            return false;
        }

        if (task.IsCompleted)
        {
            return true;
        }

        _isWaiting = true;
        task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(_ended);
        return false;
    }
}
