using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's permission to buffer a large command or reply.</summary>
/// <remarks>For one task at a time.</remarks>
/// <param name="permits">Shared by all connections.</param>
/// <param name="abort">Closes the connection if its client stalls while no permit is left for others.</param>
internal sealed class TransferPermit(SemaphoreSlim permits, Action abort) : IDisposable
{
    private Timer? _timer;

    internal bool IsHeld { get; private set; }

    /// <summary>Takes a permit if that needs no waiting.</summary>
    internal bool TryAcquire() => IsHeld = IsHeld || permits.Wait(0);

    internal async ValueTask AcquireAsync()
    {
        if (!IsHeld)
        {
            await permits.WaitAsync();
            IsHeld = true;
        }
    }

    /// <summary>Wraps a socket operation, so that a stalled client cannot keep the permit from others.</summary>
    internal ValueTask<T> WatchAsync<T>(ValueTask<T> operation) =>
        IsHeld && !operation.IsCompleted ? WatchPendingAsync(operation) : operation;

    internal void Release()
    {
        if (IsHeld)
        {
            IsHeld = false;
            permits.Release();
        }
    }

    public void Dispose()
    {
        Release();
        _timer?.Dispose();
    }

    private async ValueTask<T> WatchPendingAsync<T>(ValueTask<T> operation)
    {
        _timer ??= new Timer(OnStall);
        _timer.Change(ServerLimits.StallTimeout, ServerLimits.StallTimeout);
        T result = await operation;
        _timer.Change(Timeout.Infinite, Timeout.Infinite);
        return result;
    }

    private void OnStall(object? state)
    {
        if (permits.CurrentCount == 0)
        {
            abort();
        }
    }
}
