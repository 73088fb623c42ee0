using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Threading;

/// <summary>What other threads ask the shard's thread to do at the start of a turn. A cold path.</summary>
/// <remarks>Thread-safe, but for <see cref="Run"/> and <see cref="Close"/>, which are the shard's.</remarks>
/// <param name="ring">Wakes the shard. Closed after this.</param>
internal sealed class ShardRequests(IIoRing ring)
{
    private readonly ConcurrentQueue<(Action Request, Action? Lost)> _waiting = new();

    /// <summary>Nobody wakes a ring that is closed: its descriptor may be another file by then.</summary>
    private readonly Lock _gate = new();

    private bool _isClosed;

    internal bool IsEmpty => _waiting.IsEmpty;

    /// <param name="request">Runs in the next turn.</param>
    /// <param name="lost">Runs instead, on some thread, when the shard turns no more.</param>
    internal void Add(Action request, Action? lost)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                _waiting.Enqueue((request, lost));
                ring.Wake();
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

    /// <returns>True when there were any.</returns>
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

    /// <summary>There will be no more turn: whoever waits for one is told.</summary>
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
