using System;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using Medallion.Threading;

namespace CoreEngine.Recipes.Locks;

/// <summary>Creates locks and semaphores in a group whose state machine is a <see cref="LockStateMachine"/>. All
/// members are thread-safe.</summary>
/// <remarks>Its locks share one session, which it opens on demand, renews, and closes when idle. It also expires the
/// sessions of providers that have died. One provider for each group and process is enough.</remarks>
[SuppressMessage("Usage", "CA2213", Justification = "They have no timer or wait handle, and calls outlive disposal.")]
public sealed class LockProvider : IDistributedLockProvider, IDistributedSemaphoreProvider, IAsyncDisposable
{
    private readonly ILockTransport _transport;
    private readonly LockOptions _options;
    private readonly CancellationTokenSource _disposed = new();
    private readonly SemaphoreSlim _opening = new(1);
    private readonly Task _expiry = Task.CompletedTask;
    private volatile LockSession? _session;

    /// <summary>Creates a provider on this replica, which need not be the leader.</summary>
    /// <param name="group">The group. Dispose the provider before its engine.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The group has another state machine.</exception>
    public LockProvider(Group group, LockOptions? options = null)
        : this(new GroupLockTransport(group), options ?? new LockOptions())
    {
        ArgumentNullException.ThrowIfNull(group);

        // Throws at once for another type of state machine.
        _ = group.QueryAsync(static (LockStateMachine _, bool unused) => unused, false, Read.Local).AsTask();
        _expiry = ((GroupLockTransport)_transport).ExpireSessionsAsync(_options.Clock, _disposed.Token);
    }

    internal LockProvider(ILockTransport transport, LockOptions options) =>
        (_transport, _options) = (transport, options);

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

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);

    IDistributedSemaphore IDistributedSemaphoreProvider.CreateSemaphore(string name, int maxCount) =>
        CreateSemaphore(name, maxCount);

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
        ThrowIfStopped(cancellationToken);
        using CancellationTokenSource call = StartCall(TimeSpan.Zero, cancellationToken);
        var verify = new LockCommand(LockOperation.Verify, default, (ulong)long.Max(fencingToken, 0), name);
        try
        {
            return (await _transport.DecideAsync(verify, _options.Clock, call.Token).ConfigureAwait(false))
                .Reply.Refusal;
        }
        catch (OperationCanceledException)
        {
            ThrowIfStopped(cancellationToken);
            return LockRefusal.Unavailable;
        }
    }

    /// <summary>Ends all waits and closes the session. Handles that are still held are lost: their tokens are cancelled
    /// now, and their locks become free when the lease expires.</summary>
    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync().ConfigureAwait(false);
        await _opening.WaitAsync().ConfigureAwait(false);
        LockSession? session = _session;
        _session = null;
        _opening.Release();
        await Task.WhenAll(session?.CloseAsync() ?? Task.CompletedTask, _expiry).ConfigureAwait(false);
    }

    /// <returns>The handle, or null after the timeout.</returns>
    internal async ValueTask<LockHandle?> TryAcquireAsync(
        string name, int count, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ThrowIfStopped(cancellationToken);
        LockOperation operation = timeout == TimeSpan.Zero ? LockOperation.TryAcquire : LockOperation.Acquire;
        var command = new LockCommand(operation, default, 0, name, count);
        using var waiting = new CancellationTokenSource(timeout);
        using CancellationTokenSource call = StartCall(timeout, cancellationToken);
        try
        {
            while (true)
            {
                call.Token.ThrowIfCancellationRequested();
                LockSession session = await GetSessionAsync(call.Token).ConfigureAwait(false);
                (LockReply reply, LockHandle? handle) =
                    await session.AcquireAsync(command, waiting.Token, call.Token).ConfigureAwait(false);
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
            throw new LockRefusedException(new LockReply(LockStatus.Unavailable));
        }
    }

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
    private CancellationTokenSource StartCall(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var call = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            TimeSpan withMargin = timeout + TimeSpan.FromSeconds(1);
            call.CancelAfter(withMargin > _options.AnswerTimeout ? withMargin : _options.AnswerTimeout);
        }

        return call;
    }

    private async ValueTask<LockSession> GetSessionAsync(CancellationToken cancellationToken)
    {
        if (_session is { IsLive: true } live)
        {
            return live;
        }

        await _opening.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return _session is { IsLive: true } opened
                ? opened
                : _session = await OpenAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _opening.Release();
        }
    }

    /// <summary>An attempt whose reply is lost leaves an empty session, which expires.</summary>
    private async Task<LockSession> OpenAsync(CancellationToken cancellationToken)
    {
        var key = new SessionKey(0, BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))));
        var open = new LockCommand(LockOperation.Open, key, (ulong)_options.LeaseDuration.TotalMilliseconds);
        (LockReply reply, TimeSpan sentAt) =
            await _transport.DecideAsync(open, _options.Clock, cancellationToken).ConfigureAwait(false);
        return reply.Status == LockStatus.Ok
            ? new LockSession(_transport, key with { Id = (ulong)reply.Value }, _options, sentAt)
            : throw new LockRefusedException(reply);
    }
}
