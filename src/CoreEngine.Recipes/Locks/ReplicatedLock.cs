using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Medallion.Threading;

namespace CoreEngine.Recipes.Locks;

/// <summary>A named semaphore, or a lock if its count is 1. All members are thread-safe.</summary>
/// <remarks>Waiters are served in the order in which their requests commit. It is not reentrant.</remarks>
public sealed class ReplicatedLock : IDistributedLock, IDistributedSemaphore
{
    private readonly LockProvider _provider;

    internal ReplicatedLock(LockProvider provider, string name, int maxCount) =>
        (_provider, Name, MaxCount) = (provider, name, maxCount);

    /// <summary>The name.</summary>
    public string Name { get; }

    /// <summary>The maximum number of holders.</summary>
    public int MaxCount { get; }

    /// <summary>Acquires it if that is possible within a timeout.</summary>
    /// <param name="timeout">How long to wait in the queue, up to <see cref="int.MaxValue"/> milliseconds or
    /// <see cref="Timeout.InfiniteTimeSpan"/>. The default is not to wait. If the group does not answer, the call fails
    /// a second after the timeout, but not before ten seconds.</param>
    /// <param name="cancellationToken">Stops the wait and leaves the queue.</param>
    /// <returns>The handle, or null after the timeout.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The timeout is out of range.</exception>
    /// <exception cref="LockRefusedException">The count differs, a limit is reached or the group is unavailable.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The provider was disposed.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<LockHandle?> TryAcquireAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _provider.TryAcquireAsync(Name, MaxCount, Check(timeout), cancellationToken);

    /// <summary>Waits in the queue and acquires it.</summary>
    /// <param name="timeout">How long to wait. The default is forever, also while the group has no quorum.</param>
    /// <param name="cancellationToken">Stops the wait and leaves the queue.</param>
    /// <returns>The handle.</returns>
    /// <exception cref="TimeoutException">The timeout has passed.</exception>
    /// <inheritdoc cref="TryAcquireAsync" path="/exception"/>
    public async ValueTask<LockHandle> AcquireAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await TryAcquireAsync(Check(timeout), cancellationToken).ConfigureAwait(LockThread.IsCurrent)
        ?? throw new TimeoutException($"'{Name}' was not acquired within {timeout}, because others hold it.");

    /// <inheritdoc cref="TryAcquireAsync"/>
    /// <remarks>It blocks the calling thread, and needs no pool thread.</remarks>
    public LockHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        Ambient.Block(LockThread.Run(() => TryAcquireAsync(timeout, cancellationToken).AsTask()).Unwrap());

    /// <inheritdoc cref="AcquireAsync"/>
    /// <remarks>It blocks the calling thread, and needs no pool thread.</remarks>
    public LockHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Ambient.Block(LockThread.Run(() => AcquireAsync(timeout, cancellationToken).AsTask()).Unwrap());

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(
        TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        WidenAsync(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        WidenAsync(AcquireAsync(Check(timeout), cancellationToken)!)!;

    IDistributedSynchronizationHandle? IDistributedSemaphore.TryAcquire(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedSemaphore.Acquire(
        TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedSemaphore.TryAcquireAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        WidenAsync(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedSemaphore.AcquireAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        WidenAsync(AcquireAsync(Check(timeout), cancellationToken)!)!;

    private static TimeSpan Check(TimeSpan? timeout) => timeout is null || timeout == Timeout.InfiniteTimeSpan
        ? Timeout.InfiniteTimeSpan
        : timeout.Value.TotalMilliseconds is >= 0 and <= int.MaxValue ? timeout.Value
        : throw new ArgumentOutOfRangeException(
            nameof(timeout), timeout, $"The timeout must be infinite, or 0 to {int.MaxValue} milliseconds.");

    private static async ValueTask<IDistributedSynchronizationHandle?> WidenAsync(ValueTask<LockHandle?> acquiring) =>
        await acquiring.ConfigureAwait(false);
}
