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
    private bool _isWatching;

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

    /// <summary>Marks the start or the end of a wait for the client, so that a stalled one cannot keep the permit from
    /// others. Repeating a start does not prolong the wait.</summary>
    internal void Watch(bool isWaiting)
    {
        if (_isWatching != (isWaiting && IsHeld))
        {
            _isWatching = !_isWatching;
            TimeSpan period = _isWatching ? ServerLimits.StallTimeout : Timeout.InfiniteTimeSpan;
            (_timer ??= new Timer(OnStall)).Change(period, period);
        }
    }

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

    private void OnStall(object? state)
    {
        if (permits.CurrentCount == 0)
        {
            abort();
        }
    }
}
