using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;

namespace CoreEngine.Documents;

/// <summary>The pooled awaitable that the application gets for a change.</summary>
/// <remarks>The runtime's pooled async methods are recycled when their result is read too early, which would give one
/// change the receipt of another. This wrapper throws instead and stays usable.</remarks>
internal sealed class PendingReceipt : IValueTaskSource<DocumentReceipt>
{
    private const int PooledMax = 1024;
    private static readonly ConcurrentQueue<PendingReceipt> Pool = new();

    private readonly Action _onCompleted;
    private ManualResetValueTaskSourceCore<bool> _signal;
    private ValueTask<DocumentReceipt> _inner;
    private int _isRented;

    private PendingReceipt() => _onCompleted = () => _signal.SetResult(true);

    public DocumentReceipt GetResult(short token)
    {
        if (_signal.GetStatus(token) == ValueTaskSourceStatus.Pending || Interlocked.Exchange(ref _isRented, 0) == 0)
        {
            throw new InvalidOperationException(
                "The receipt is not available. Await the ValueTask once, or call AsTask() to block on it.");
        }

        ValueTask<DocumentReceipt> inner = _inner;
        _inner = default;
        _signal.Reset();
        if (Pool.Count < PooledMax)
        {
            Pool.Enqueue(this);
        }

        return inner.GetAwaiter().GetResult();
    }

    public ValueTaskSourceStatus GetStatus(short token) =>
        _signal.GetStatus(token) == ValueTaskSourceStatus.Pending ? ValueTaskSourceStatus.Pending
        : _inner.IsCompletedSuccessfully ? ValueTaskSourceStatus.Succeeded
        : _inner.IsCanceled ? ValueTaskSourceStatus.Canceled
        : ValueTaskSourceStatus.Faulted;

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _signal.OnCompleted(continuation, state, token, flags);

    internal static ValueTask<DocumentReceipt> Wrap(ValueTask<DocumentReceipt> inner)
    {
        if (inner.IsCompleted)
        {
            return inner;
        }

        PendingReceipt pending = Pool.TryDequeue(out PendingReceipt? pooled) ? pooled : new PendingReceipt();
        (pending._inner, pending._isRented) = (inner, 1);
        inner.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(pending._onCompleted);
        return new ValueTask<DocumentReceipt>(pending, pending._signal.Version);
    }
}
