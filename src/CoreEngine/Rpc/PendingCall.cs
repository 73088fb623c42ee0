using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Rpc;

/// <summary>A call that waits for its reply. It decides the race between sending the request and abandoning it.
/// Thread-safe.</summary>
internal sealed class PendingCall
{
    private const int Queued = 0;
    private const int Sent = 1;
    private const int Withdrawn = 2;

    private readonly TaskCompletionSource<CallResult> _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _state;

    /// <returns>False if the request must not be sent.</returns>
    internal bool TryMarkSent() => Interlocked.CompareExchange(ref _state, Sent, Queued) != Withdrawn;

    internal void Complete(CallResult result) => _done.TrySetResult(result);

    /// <summary>Ends the call with this status if the request has not been sent, and as Unknown otherwise.</summary>
    internal void Abort(CallStatus ifNotSent, string cause) => Complete(TryWithdraw()
        ? CallResult.Failure(ifNotSent, $"{cause} before the request was sent")
        : CallResult.Failure(CallStatus.Unknown, $"{cause} before a reply arrived"));

    internal async Task<CallResult> WaitAsync(int timeoutMs, CancellationToken cancellationToken)
    {
        try
        {
            return await _done.Task.WaitAsync(TimeSpan.FromMilliseconds(timeoutMs), Ambient.Time, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            Abort(CallStatus.Overloaded, $"the timeout of {timeoutMs} ms passed");
            return await _done.Task.ConfigureAwait(false);
        }
        finally
        {
            _ = TryWithdraw();
        }
    }

    private bool TryWithdraw() => Interlocked.CompareExchange(ref _state, Withdrawn, Queued) != Sent;
}
