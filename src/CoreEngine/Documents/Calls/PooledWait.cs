using System;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Documents;

/// <summary>How a wait for copies or for a state ended.</summary>
/// <param name="Holders">The replicas known to have the change, including this one.</param>
internal readonly record struct WaitResult(int Holders, Refusal Refusal);

/// <summary>A reusable wait and its awaitable. Only the engine awaits it, exactly once.</summary>
/// <remarks>A cancelled one is not reused, because the shard holds it until it times out.</remarks>
internal sealed class PooledWait : IValueTaskSource<WaitResult>, IThreadPoolWorkItem, IResumable
{
    private const int Pending = 0;
    private const int Completed = 1;
    private const int Cancelled = 2;

    private ManualResetValueTaskSourceCore<WaitResult> _core;
    private CancellationTokenRegistration _registration;
    private int _state;

    private PooledWait() => Wait = new DocumentWaits.Wait(this);

    internal DocumentWaits.Wait Wait { get; }

    /// <summary>The wait has ended: resumes the caller.</summary>
    public void Execute()
    {
        if (Interlocked.CompareExchange(ref _state, Completed, Pending) == Pending)
        {
            _core.SetResult(new WaitResult(Wait.Holders, Wait.Refusal));
        }
    }

    void IResumable.Resume() => Execute();

    void IResumable.PrefetchState()
    {
        // The continuation is a pooled call, which prefetches its own caller.
    }

    public WaitResult GetResult(short token)
    {
        WaitResult result = _core.GetResult(token);

        // Waits for a cancellation callback that has lost the race, so that it cannot hit the next use.
        _registration.Dispose();
        _registration = default;
        _state = Pending;
        _core.Reset();
        Wait.Reset();
        CallPool<PooledWait>.Return(this);
        return result;
    }

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    internal static PooledWait Rent() => CallPool<PooledWait>.Take() ?? new PooledWait();

    /// <summary>Call before the wait is started.</summary>
    internal ValueTask<WaitResult> AwaitAsync(CancellationToken cancellationToken)
    {
        _registration = cancellationToken.UnsafeRegister(
            static (wait, token) => ((PooledWait)wait!).Cancel(token), this);
        return new ValueTask<WaitResult>(this, _core.Version);
    }

    private void Cancel(CancellationToken token)
    {
        if (Interlocked.CompareExchange(ref _state, Cancelled, Pending) == Pending)
        {
            // The caller must not continue inside somebody's call of Cancel.
            _core.RunContinuationsAsynchronously = true;
            _core.SetException(new OperationCanceledException("The wait for other replicas was cancelled.", token));
        }
    }
}
