using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Medallion.Threading;

namespace CoreEngine.Recipes.Locks;

/// <summary>Creates locks and semaphores in a group whose state machine is a <see cref="LockStateMachine"/>. All
/// members are thread-safe.</summary>
/// <remarks>Its locks share one session, which it opens on demand, renews, and closes when idle. It also expires the
/// sessions of providers that have died. One provider for each group and process is enough.</remarks>
[SuppressMessage("Usage", "CA2213", Justification = "They have no timer or wait handle, and calls outlive disposal.")]
public sealed class LockProvider : IDistributedLockProvider, IDistributedSemaphoreProvider, IAsyncDisposable
{
    /// <summary>Leaves an orchestrator's shutdown period enough time for the engine to close.</summary>
    private static readonly TimeSpan StopWaitMax = TimeSpan.FromSeconds(10);

    private readonly ILockTransport _transport;
    private readonly LockOptions _options;
    private readonly CancellationTokenSource _disposed = new();
    private readonly Lock _gate = new();
    private readonly Task _expiry = Task.CompletedTask;

    /// <summary>The latest session, or the attempt to open it. Guarded by the gate.</summary>
    private Task<LockSession>? _session;

    /// <summary>Creates a provider on this replica, which need not be the leader.</summary>
    /// <param name="group">The group. Dispose the provider before its engine.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The group has another state machine.</exception>
    public LockProvider(Group group, LockOptions? options = null)
        : this(new GroupLockTransport(group), options ?? new LockOptions())
    {
        ArgumentNullException.ThrowIfNull(group);
        _expiry = Local!.ExpireSessionsAsync(_options.Clock, _disposed.Token);
    }

    internal LockProvider(ILockTransport transport, LockOptions options) =>
        (_transport, _options) = (transport, options);

    /// <summary>What needs an operator's attention: a group that is near its limit of holders and waiters.</summary>
    public IReadOnlyList<string> Problems => Local?.Requests >= 0.9 * LockLimits.RequestsMax
        ? ["the lock table is nearly full. Find handles that are not disposed with ListAsync, or use several groups"]
        : [];

    /// <summary>Null for a client and for the command-line tool, which reach the table over the network.</summary>
    internal GroupLockTransport? Local => _transport as GroupLockTransport;

    /// <summary>Returns the lock with a name. This does not contact the group.</summary>
    /// <param name="name">Case-sensitive text of 1 to 256 UTF-8 bytes.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public ReplicatedLock CreateLock(string name) => CreateSemaphore(name, 1);

    /// <summary>Returns the semaphore with a name. Locks and semaphores share their names.</summary>
    /// <param name="name">Case-sensitive text of 1 to 256 UTF-8 bytes.</param>
    /// <param name="maxCount">The maximum number of holders. All concurrent users must pass the same number.</param>
    /// <exception cref="ArgumentException">The name is invalid, or the count is not positive.</exception>
    public ReplicatedLock CreateSemaphore(string name, int maxCount)
    {
        RequireName(name);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxCount);
        return new ReplicatedLock(this, name, maxCount);
    }

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(SafeName(name));

    IDistributedSemaphore IDistributedSemaphoreProvider.CreateSemaphore(string name, int maxCount) =>
        CreateSemaphore(SafeName(name), maxCount);

    /// <summary>Asks the group whether a fencing token belongs to a current holder of a lock or semaphore.</summary>
    /// <param name="name">The lock or semaphore.</param>
    /// <param name="fencingToken">The token, from any provider of the group.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>None if it did at some moment during the call; otherwise StaleToken, ForeignToken, or Unavailable if
    /// the group did not answer within ten seconds.</returns>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<LockRefusal> VerifyAsync(
        string name, long fencingToken, CancellationToken cancellationToken = default)
    {
        RequireName(name);
        var verify = new LockCommand(LockOperation.Verify, default, (ulong)long.Max(fencingToken, 0), name);
        return (await DecideAsync(verify, cancellationToken).ConfigureAwait(false)).Refusal;
    }

    /// <summary>Lists the holders and waiters of all providers of the group, by a linearizable read.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The requests by name. For each name, the holders come first and then the queue in order.</returns>
    /// <exception cref="LockRefusedException">The group has stopped, or refused for ten seconds.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<IReadOnlyList<LockRequest>> ListAsync(CancellationToken cancellationToken = default)
    {
        TimeSpan deadline = _options.Clock() + _options.AnswerTimeout;
        while (true)
        {
            ThrowIfStopped(cancellationToken);
            (LockRequest[]? all, LockReply failure) =
                await _transport.ListAsync(cancellationToken).ConfigureAwait(false);
            if (all is not null || failure.Status == LockStatus.Unavailable || _options.Clock() >= deadline)
            {
                return all ?? throw new LockRefusedException(failure with { Status = LockStatus.Unavailable });
            }

            await Ambient.Delay(LockRetries.Delay, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Takes a lock from its holder, and grants it at once to the next waiter.</summary>
    /// <param name="name">The lock or semaphore.</param>
    /// <param name="fencingToken">The holder's token, from <see cref="ListAsync"/>. No later holder is affected.
    /// </param>
    /// <param name="cancellationToken">Stops the wait, but the release may still commit.</param>
    /// <returns>None if the holder has lost the lock; otherwise as <see cref="VerifyAsync"/>. After Unavailable, the
    /// release may still commit.</returns>
    /// <remarks>The old holder's token is cancelled only afterwards, so only fencing excludes its writes.</remarks>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="LockRefusedException">The holders could not be listed. Nothing was released.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<LockRefusal> ForceReleaseAsync(
        string name, long fencingToken, CancellationToken cancellationToken = default)
    {
        RequireName(name);
        LockRequest? holder = (await ListAsync(cancellationToken).ConfigureAwait(false))
            .FirstOrDefault(it => it.IsHeld && it.FencingToken == fencingToken && it.Name == name);
        if (holder is null)
        {
            LockRefusal refusal = await VerifyAsync(name, fencingToken, cancellationToken).ConfigureAwait(false);
            return refusal == LockRefusal.None ? LockRefusal.ForeignToken : refusal;
        }

        var release = new LockCommand(LockOperation.Release, holder.Session, holder.Id);
        LockReply reply = await DecideAsync(release, cancellationToken).ConfigureAwait(false);
        return reply.Status == LockStatus.NoSession ? LockRefusal.None : reply.Refusal;
    }

    /// <summary>Disposes the provider and frees its locks. Holders' tokens are cancelled now, and the locks pass on
    /// when all handles are disposed or a tenth of the lease has passed.</summary>
    /// <param name="cancellationToken">Ends the wait for the holders, as do ten seconds. Their locks then become free
    /// when the lease expires.</param>
    public async Task StopAsync(CancellationToken cancellationToken = default)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Ambient.CancelAfter(timeout, StopWaitMax);
        await CloseAsync(timeout.Token).ConfigureAwait(false);
    }

    /// <summary>Ends all waits and closes the session. Handles that are still held are lost: their tokens are cancelled
    /// now, and their locks become free when the lease expires. <see cref="StopAsync"/> frees them sooner.</summary>
    public ValueTask DisposeAsync() => new(CloseAsync(new CancellationToken(canceled: true)));

    /// <returns>The handle, or null after the timeout.</returns>
    internal async ValueTask<LockHandle?> TryAcquireAsync(
        string name, int count, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ThrowIfStopped(cancellationToken);
        LockOperation operation = timeout == TimeSpan.Zero ? LockOperation.TryAcquire : LockOperation.Acquire;
        var command = new LockCommand(operation, default, 0, name, count);
        using var waiting = new CancellationTokenSource(timeout, LockThread.Time);
        using var limit = new CancellationTokenSource(LimitOf(timeout), LockThread.Time);
        using var call =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token, limit.Token);
        try
        {
            while (true)
            {
                call.Token.ThrowIfCancellationRequested();
                LockSession session =
                    await GetSessionAsync().WaitAsync(call.Token).ConfigureAwait(LockThread.IsCurrent);
                (LockReply reply, LockHandle? handle) =
                    await session.AcquireAsync(command, waiting.Token, call.Token).ConfigureAwait(LockThread.IsCurrent);
                if (handle is not null || reply.Status == LockStatus.Busy)
                {
                    return handle;
                }

                // After these, the request or its session has ended, and a new request joins the queue.
                if (reply.Status is not (LockStatus.Ok or LockStatus.Superseded or LockStatus.NoSession))
                {
                    throw new LockRefusedException(reply with { Detail = $"Cannot acquire '{name}'. {reply.Message}" });
                }
            }
        }
        catch (OperationCanceledException)
        {
            ThrowIfStopped(cancellationToken);
            throw new LockRefusedException(_transport.TimedOut());
        }
    }

    /// <summary>DistributedLock's providers accept any name.</summary>
    private static string SafeName(string name) => name is null || LockLimits.IsName(name)
        ? name!
        : $"sha256:{Convert.ToHexStringLower(SHA256.HashData([.. name.SelectMany(BitConverter.GetBytes)]))}";

    private static void RequireName(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (!LockLimits.IsName(name))
        {
            throw new ArgumentException(
                $"A lock name must be valid text of 1 to {LockLimits.NameBytesMax} UTF-8 bytes. Hash longer names.",
                nameof(name));
        }
    }

    private void ThrowIfStopped(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, this);
    }

    /// <summary>The margin lets a timeout in the queue fire first, which is not a failure of the group.</summary>
    private TimeSpan LimitOf(TimeSpan timeout) => timeout == Timeout.InfiniteTimeSpan
        ? timeout
        : new(long.Max(timeout.Ticks + TimeSpan.TicksPerSecond, _options.AnswerTimeout.Ticks));

    private async Task<LockReply> DecideAsync(LockCommand command, CancellationToken cancellationToken)
    {
        ThrowIfStopped(cancellationToken);
        using var call = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        Ambient.CancelAfter(call, LimitOf(TimeSpan.Zero));
        try
        {
            return (await _transport.DecideAsync(command, _options.Clock, call.Token).ConfigureAwait(false)).Reply;
        }
        catch (OperationCanceledException)
        {
            ThrowIfStopped(cancellationToken);
            return new LockReply(LockStatus.Unavailable);
        }
    }

    private async Task CloseAsync(CancellationToken holdersTimeout)
    {
        await _disposed.CancelAsync().ConfigureAwait(false);
        Task<LockSession>? last;
        lock (_gate)
        {
            (last, _session) = (_session, null);
        }

        await Task.WhenAny(last ?? Task.CompletedTask).ConfigureAwait(false);
        Task closing = last is { IsCompletedSuccessfully: true }
            ? (await last.ConfigureAwait(false)).CloseAsync(holdersTimeout)
            : Task.CompletedTask;
        await Task.WhenAll(closing, _expiry).ConfigureAwait(false);
    }

    /// <summary>Opens on the lock thread, because a blocking caller may share the attempt.</summary>
    private Task<LockSession> GetSessionAsync()
    {
        lock (_gate)
        {
            return _session is { } last && IsUsable(last) ? last : _session = LockThread.Run(OpenAsync).Unwrap();
        }

        static bool IsUsable(Task<LockSession> it) =>
            !it.IsCompleted || (it.IsCompletedSuccessfully && it.Result.IsLive);
    }

    /// <summary>An attempt whose reply is lost leaves an empty session, which expires.</summary>
    private async Task<LockSession> OpenAsync()
    {
        SessionKey key = SessionKey.New(_transport.Replica);
        var open = new LockCommand(LockOperation.Open, key, (ulong)_options.LeaseDuration.TotalMilliseconds);
        (LockReply reply, TimeSpan sentAt) =
            await _transport.DecideAsync(open, _options.Clock, _disposed.Token).ConfigureAwait(true);
        return reply.Status == LockStatus.Ok
            ? new LockSession(_transport, key with { Id = (ulong)reply.Value }, _options, sentAt)
            : throw new LockRefusedException(reply);
    }
}
