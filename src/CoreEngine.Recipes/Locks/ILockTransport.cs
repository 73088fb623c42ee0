using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Locks;

/// <summary>How a client reaches a lock table. Failures are replies; only cancellation throws.</summary>
internal interface ILockTransport
{
    /// <summary>Whether the table can no longer be reached this way.</summary>
    bool HasEnded => false;

    /// <summary>The holder's replica, or 0 for a client. Null if the holder would not notice a forced release.
    /// </summary>
    uint? Replica => null;

    /// <summary>Says why a call got no answer in time.</summary>
    LockReply TimedOut() => new(LockStatus.Unavailable);

    /// <summary>Makes one attempt to list the holders and waiters.</summary>
    /// <returns>The list; or null, and Unavailable with the cause if a retry cannot help.</returns>
    ValueTask<(LockRequest[]? All, LockReply Failure)> ListAsync(CancellationToken cancellationToken) =>
        throw new NotSupportedException("This transport cannot list locks.");

    /// <summary>Whether a request is known to have been released.</summary>
    bool WasReleased(SessionKey session, ulong request) => false;

    /// <summary>Changes whenever <see cref="WasReleased"/> may have become true for a granted request. Null if only
    /// asking can tell.</summary>
    long? ReleaseVersion(SessionKey session) => null;

    /// <summary>Makes one attempt to commit a command.</summary>
    ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken);

    /// <summary>Reserves what a queued request needs for all its watches. The caller disposes the slot.</summary>
    /// <returns>A refusal if the request cannot wait.</returns>
    (IDisposable? Slot, LockReply? Refusal) BeginWait() => default;

    /// <summary>Waits for the grant or end of a queued request. It may also return Queued, to be called again, or
    /// Unknown, to have the Acquire command repeated.</summary>
    ValueTask<LockReply> WatchAsync(SessionKey session, ulong request, CancellationToken cancellationToken);
}

/// <summary>Repeats commands whose outcome is unknown.</summary>
internal static class LockRetries
{
    internal static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(50);

    private const int AttemptMsMin = 1000;
    private const int AttemptMsMax = 16_000;

    /// <summary>Sends a command until it is decided. The first attempt starts before this returns.</summary>
    /// <returns>The reply, and the time before the attempt that got it.</returns>
    internal static async ValueTask<(LockReply Reply, TimeSpan SentAt)> DecideAsync(
        this ILockTransport transport, LockCommand command, Func<TimeSpan> clock, CancellationToken cancellationToken)
    {
        int attemptMs = AttemptMsMin;
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(attemptMs), LockThread.Time);
            using var attempt = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
            try
            {
                TimeSpan sentAt = clock();
                LockReply reply =
                    await transport.SendAsync(command, attempt.Token).ConfigureAwait(LockThread.IsCurrent);
                if (reply.Status != LockStatus.Unknown)
                {
                    return (reply, sentAt);
                }

                await Task.Delay(Delay, LockThread.Time, cancellationToken).ConfigureAwait(LockThread.IsCurrent);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // The command may be lost, or the group may be slow.
                attemptMs = int.Min(attemptMs * 2, AttemptMsMax);
            }
        }
    }
}
