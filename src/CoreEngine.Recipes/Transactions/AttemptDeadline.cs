using System;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Ends one attempt at a time as Unknown if it takes too long. After that it must not be reused.</summary>
/// <remarks>The timer keeps running between attempts, and is renewed for the one in flight when it fires. Attempts
/// therefore neither allocate nor take the lock of the timer queue.</remarks>
internal sealed class AttemptDeadline : IValueTaskSource<GroupReply>
{
    private readonly Lock _gate = new();
    private readonly Action _onReply;
    private ManualResetValueTaskSourceCore<GroupReply> _result;
    private ConfiguredValueTaskAwaitable<GroupReply>.ConfiguredValueTaskAwaiter _attempt;
    private (ITimer? Handle, TimeProvider? Time, TimeSpan Delay) _timer;
    private long _start;
    private TimeSpan _limit;
    private bool _isWaiting;

    internal AttemptDeadline() => _onReply = OnReply;

    public GroupReply GetResult(short token)
    {
        GroupReply reply = _result.GetResult(token);
        _result.Reset();
        return reply;
    }

    public ValueTaskSourceStatus GetStatus(short token) => _result.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _result.OnCompleted(continuation, state, token, flags);

    internal ValueTask<GroupReply> WaitAsync(
        ValueTask<GroupReply> attempt, TimeProvider time, long start, TimeSpan limit)
    {
        if (attempt.IsCompletedSuccessfully)
        {
            return attempt;
        }

        lock (_gate)
        {
            (_start, _limit, _isWaiting) = (start, limit, true);
            if (_timer.Time != time || _timer.Delay > limit)
            {
                StartTimer(time, limit);
            }
        }

        _attempt = attempt.ConfigureAwait(false).GetAwaiter();
        _attempt.UnsafeOnCompleted(_onReply);
        return new(this, _result.Version);
    }

    /// <summary>Call it when no attempt follows, or the timer keeps this object alive until it fires.</summary>
    internal void StopTimer()
    {
        lock (_gate)
        {
            _timer.Handle?.Dispose();
            _timer = default;
        }
    }

    private void StartTimer(TimeProvider time, TimeSpan delay)
    {
        StopTimer();
        using (ExecutionContext.SuppressFlow())
        {
            _timer = (time.CreateTimer(OnTimer, time, delay, Timeout.InfiniteTimeSpan), time, delay);
        }
    }

    private void OnTimer(object? owner)
    {
        lock (_gate)
        {
            if (_timer.Time is not { } time || time != owner)
            {
                return;
            }

            TimeSpan left = _limit - time.GetElapsedTime(_start);
            if (_isWaiting && left.TotalMilliseconds >= 1)
            {
                StartTimer(time, left);
                return;
            }

            StopTimer();
            if (!TryEnd())
            {
                return;
            }
        }

        _result.SetResult(new GroupReply(GroupOutcome.Unknown));
    }

    private void OnReply()
    {
        bool isInTime = TryEnd();
        GroupReply reply;
        try
        {
            reply = _attempt.GetResult();
        }
        catch (Exception error) when (isInTime)
        {
            // The caller awaits this object in place of the attempt, so it gets the exception.
            StopTimer();
            _result.SetException(error);
            return;
        }
        catch (Exception) when (!isInTime)
        {
            // The caller was told Unknown, and may have cancelled its token since.
            return;
        }

        _attempt = default;
        if (isInTime)
        {
            _result.SetResult(reply);
        }
    }

    private bool TryEnd() => Interlocked.Exchange(ref _isWaiting, false);
}
