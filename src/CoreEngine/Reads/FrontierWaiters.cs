using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Reads;

/// <summary>The callers that wait for a frontier to reach an index. Not on a hot path.</summary>
internal sealed class FrontierWaiters
{
    private const int WaitersMax = 4096;

    /// <summary>Also the lock, which keeps idle groups small.</summary>
    private readonly List<Waiter> _waiters = [];
    private FrontierValues _known;
    private Func<Exception>? _error;

    /// <summary>Any thread.</summary>
    internal Task WaitAsync(Frontier frontier, ulong index, CancellationToken cancellationToken)
    {
        lock (_waiters)
        {
            if (Of(_known, frontier) >= index)
            {
                return Task.CompletedTask;
            }

            if (_error is not null)
            {
                return Task.FromException(_error());
            }

            if (_waiters.Count >= WaitersMax)
            {
                throw new InvalidOperationException(
                    $"{WaitersMax} WaitAsync calls are already pending; retry when some have completed");
            }

            var waiter = new Waiter(frontier, index);
            _waiters.Add(waiter);
            return cancellationToken.CanBeCanceled ? WaitAsync(waiter, cancellationToken) : waiter.Completion.Task;
        }
    }

    /// <summary>The shard's thread, once per turn.</summary>
    internal void Advance(in FrontierValues values)
    {
        if (_known == values)
        {
            return;
        }

        lock (_waiters)
        {
            _known = values;
            for (int i = _waiters.Count - 1; i >= 0; i--)
            {
                if (Of(values, _waiters[i].Frontier) >= _waiters[i].Index)
                {
                    _waiters[i].Completion.TrySetResult();
                    _waiters.RemoveAt(i);
                }
            }
        }
    }

    /// <summary>Fails all current and later waits. Null allows waiting again after such a call.</summary>
    internal void Fail(Func<Exception>? error)
    {
        lock (_waiters)
        {
            _error = error;
            foreach (Waiter waiter in _waiters)
            {
                waiter.Completion.TrySetException(error!());
            }

            _waiters.Clear();
        }
    }

    /// <summary>Frees the waiter's slot if the wait is cancelled.</summary>
    private async Task WaitAsync(Waiter waiter, CancellationToken cancellationToken)
    {
        try
        {
            await waiter.Completion.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_waiters)
            {
                _waiters.Remove(waiter);
            }

            throw;
        }
    }

    private static ulong Of(in FrontierValues values, Frontier frontier) => frontier switch
    {
        Frontier.Appended => values.Appended,
        Frontier.Durable => values.Durable,
        Frontier.Applied => values.Applied,
        Frontier.Committed => values.Committed,
        Frontier.Trimmed => values.Trimmed,
        _ => throw new ArgumentOutOfRangeException(nameof(frontier), frontier, "no such boundary"),
    };

    private sealed record Waiter(Frontier Frontier, ulong Index)
    {
        internal TaskCompletionSource Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
