using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Threading;

/// <summary>Actions that other threads post to run on the shard's thread at the start of a turn. A cold path.</summary>
/// <remarks>Thread-safe, except that <see cref="Run"/> and <see cref="Close"/> are for the shard's thread.</remarks>
/// <param name="ring">Wakes the shard. It must be closed after this object.</param>
internal sealed class ShardRequests(IIoRing ring)
{
    private readonly ConcurrentQueue<(Action Request, Action? Lost)> _waiting = new();

    /// <summary>Prevents waking a closed ring, whose file descriptor may have been reused.</summary>
    private readonly Lock _gate = new();

    private bool _isClosed;

    internal bool IsEmpty => _waiting.IsEmpty;

    /// <param name="lost">Runs instead of the request, on any thread, if the shard has stopped.</param>
    /// <param name="wakes">False if the caller knows that the shard will be woken soon.</param>
    internal void Add(Action request, Action? lost, bool wakes = true)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                _waiting.Enqueue((request, lost));
                if (wakes)
                {
                    ring.Wake();
                }

                return;
            }
        }

        lost?.Invoke();
    }

    /// <summary>Computes a result in the next turn, or uses the fallback if the shard has stopped.</summary>
    internal Task<T> CallAsync<T>(Func<T> call, Func<T> fallback, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        Add(() => done.SetResult(call()), () => done.SetResult(fallback()));
        return done.Task.WaitAsync(cancellationToken);
    }

    /// <returns>True if any request ran.</returns>
    internal bool Run()
    {
        bool any = false;
        while (_waiting.TryDequeue(out (Action Request, Action? Lost) next))
        {
            any = true;
            next.Request();
        }

        return any;
    }

    /// <summary>After the last turn: runs the fallback of every waiting request.</summary>
    internal void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
        }

        while (_waiting.TryDequeue(out (Action Request, Action? Lost) next))
        {
            next.Lost?.Invoke();
        }
    }
}
