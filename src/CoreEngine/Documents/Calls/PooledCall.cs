using System;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Threading;

#pragma warning disable CA2012 // This type stores each ValueTask and consumes it exactly once.

namespace CoreEngine.Documents;

/// <summary>What a <see cref="PooledCall{TStep, TFirst, TResult}"/> does after its first await.</summary>
internal interface ICallStep<TFirst, TResult>
{
    ValueTask<TResult> FinishAsync(in TFirst first);
}

/// <summary>Does <c>return await step.FinishAsync(await first)</c> without allocating.</summary>
/// <remarks>The runtime's pooled async methods keep only a few instances, and are recycled when a result is read too
/// early, which would give one call the result of another. Here misuse throws and the call stays usable. A dropped call
/// still finishes, and is left to the garbage collector.</remarks>
internal sealed class PooledCall<TStep, TFirst, TResult> : IValueTaskSource<TResult>
    where TStep : struct, ICallStep<TFirst, TResult>
{
    private const int Consumed = -1;

    private readonly Action _advance;
    private ManualResetValueTaskSourceCore<TResult> _core;
    private TStep _step;
    private ValueTask<TFirst> _first;
    private ValueTask<TResult> _rest;
    private object? _waiter;
    private bool _hasFirst;
    private int _isAwaited;

    /// <summary>The token that may take the result, as an unsigned number.</summary>
    private int _owner = Consumed;

    private PooledCall() => _advance = Advance;

    public TResult GetResult(short token)
    {
        if (GetStatus(token) == ValueTaskSourceStatus.Pending)
        {
            AwaitMisuse.ThrowPending();
        }

        int owner = unchecked((ushort)token);
        if (Interlocked.CompareExchange(ref _owner, Consumed, owner) != owner)
        {
            AwaitMisuse.ThrowConsumed();
        }

        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            (_step, _first, _rest, _waiter, _hasFirst, _isAwaited) = (default, default, default, null, false, 0);
            _core.Reset();
            CallPool<PooledCall<TStep, TFirst, TResult>>.Return(this);
        }
    }

    public ValueTaskSourceStatus GetStatus(short token) =>
        token == _core.Version ? _core.GetStatus(token) : ValueTaskSourceStatus.Faulted;

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        if (token != _core.Version || Interlocked.Exchange(ref _isAwaited, 1) != 0)
        {
            AwaitMisuse.Reject(continuation, state);
            return;
        }

        _waiter = state;
        _core.OnCompleted(continuation, state, token, flags);
    }

    internal static ValueTask<TResult> Start(ValueTask<TFirst> first, TStep step)
    {
        if (first.IsCompletedSuccessfully)
        {
            return step.FinishAsync(first.Result);
        }

        PooledCall<TStep, TFirst, TResult> call = CallPool<PooledCall<TStep, TFirst, TResult>>.Take() ?? new();
        short token = call._core.Version;
        (call._step, call._first, call._owner) = (step, first, unchecked((ushort)token));
        first.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(call._advance);
        return new ValueTask<TResult>(call, token);
    }

    private void Advance()
    {
        Prefetch.Object(this, 2 * Prefetch.MethodBytes);
        Prefetch.Object(_waiter, Prefetch.MethodBytes);
        TResult result;
        try
        {
            if (!_hasFirst)
            {
                _hasFirst = true;
                _rest = _step.FinishAsync(_first.GetAwaiter().GetResult());
                if (!_rest.IsCompleted)
                {
                    _rest.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(_advance);
                    return;
                }
            }

            result = _rest.GetAwaiter().GetResult();
        }
        catch (Exception error)
        {
            // As in an async method, the exception goes to the caller's task.
            _core.SetException(error);
            return;
        }

        _core.SetResult(result);
    }
}
