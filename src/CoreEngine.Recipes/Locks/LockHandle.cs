using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Medallion.Threading;

namespace CoreEngine.Recipes.Locks;

/// <summary>A held lock, or one slot of a semaphore. Dispose it to release. All members are thread-safe.</summary>
/// <remarks>One that is never disposed stays held until its provider stops or its lease is lost.</remarks>
public sealed class LockHandle : IDistributedSynchronizationHandle
{
    private readonly LockSession _session;
    private readonly ulong _request;

    [SuppressMessage("Usage", "CA2213", Justification = "It has no timer, and its token stays usable after release.")]
    private readonly CancellationTokenSource _lost = new();
    private int _isReleased;

    internal LockHandle(LockSession session, ulong request, string name, long fencingToken) =>
        (_session, _request, Name, FencingToken) = (session, request, name, fencingToken);

    /// <summary>The name of the lock or semaphore.</summary>
    public string Name { get; }

    /// <summary>A positive number that is larger for every later grant in the group. Send it with each write to an
    /// external system, which must reject tokens below the largest that it has seen.</summary>
    public long FencingToken { get; }

    /// <summary>Cancelled when the lease can no longer be relied on, which is before anyone else can acquire in this
    /// holder's place. Releasing the handle does not cancel it.</summary>
    /// <remarks>A paused process notices late, so only <see cref="FencingToken"/> excludes two writers. The token is
    /// cancelled even if the thread pool is starved, but its callbacks and linked tokens need the pool.</remarks>
    public CancellationToken HandleLostToken
    {
        get
        {
            _ = _session.IsLive;
            return _lost.Token;
        }
    }

    /// <summary>Whether the handle is neither released nor lost. It reads the clock, so it is right even just after a
    /// pause.</summary>
    public bool IsHeld => Volatile.Read(ref _isReleased) == 0 && !HandleLostToken.IsCancellationRequested;

    /// <summary>DistributedLock requires the exception.</summary>
    CancellationToken IDistributedSynchronizationHandle.HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isReleased) != 0, this);
            return HandleLostToken;
        }
    }

    /// <inheritdoc cref="LockSession.TimeToStop"/>
    internal TimeSpan TimeToStop => _session.TimeToStop;

    /// <summary>Releases the lock, and blocks like <see cref="DisposeAsync"/>. It needs no pool thread.</summary>
    public void Dispose() => Ambient.Block(LockThread.Run(ReleaseAsync).Unwrap());

    /// <summary>Releases the lock. It completes when the release has committed or the lease is lost, and never throws.
    /// Further calls do nothing.</summary>
    public ValueTask DisposeAsync() => new(ReleaseAsync());

    internal void Lose() => _ = _lost.CancelAsync();

    private Task ReleaseAsync() =>
        Interlocked.Exchange(ref _isReleased, 1) == 0 ? _session.ReleaseAsync(_request) : Task.CompletedTask;
}
