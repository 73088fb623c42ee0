using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Sockets;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's part of a <see cref="TransferBudget"/>.</summary>
/// <remarks>Loop's thread only, except for <see cref="TryHold"/>.</remarks>
internal sealed class TransferShare(TransferBudget budget, ClientPipe pipe, Wakeup wakeup) : IDisposable
{
    /// <summary>A client has stalled if it moves fewer bytes than this during so many checks.</summary>
    private const int ProgressBytesMin = 64 * 1024;
    private const int StalledChecks = 2000 / TransferBudget.CheckMs;

    private long _progressBytes;
    private int _checks;

    /// <summary>Changed only by the budget, under its lock.</summary>
    internal long Bytes { get; set; }

    /// <summary>The connection has ended, so a query that is still running gets no bytes.</summary>
    internal bool IsClosed { get; private set; }

    /// <summary>Any thread: makes the share cover this many bytes, if that needs no waiting.</summary>
    /// <param name="isOptional">The bytes only make a batch larger, so they are taken only while the budget is ample.
    /// </param>
    internal bool TryHold(long bytes, bool isOptional = false) => bytes <= ServerLimits.KeptBytesMax
        || (isOptional ? budget.TryHoldSpare(this, bytes) : budget.TryHold(this, bytes, waits: false));

    internal ValueTask HoldAsync(long bytes) =>
        bytes <= ServerLimits.KeptBytesMax || budget.TryHold(this, bytes, waits: true) ? default : WaitAsync(bytes);

    /// <summary>Holds only the bytes that are needed now, while the budget is ample. After that it holds the whole
    /// transfer's, or the budget would fill with parts that all wait for more.</summary>
    internal ValueTask GrowAsync(long bytes, long wholeBytes) =>
        TryHold(bytes, isOptional: true) ? default : HoldAsync(wholeBytes);

    internal void Release()
    {
        if (Bytes > 0)
        {
            _checks = 0;
            budget.Release(this);
        }
    }

    internal void Wake() => wakeup.Set();

    /// <summary>Called at intervals while another connection waits for the budget.</summary>
    internal void CloseIfStalled()
    {
        long movedBytes = pipe.MovedBytes;
        if (!pipe.IsWaitingForClient || movedBytes - _progressBytes >= ProgressBytesMin)
        {
            (_progressBytes, _checks) = (movedBytes, 0);
        }
        else if (++_checks == StalledChecks)
        {
            pipe.CloseStalled();
        }
    }

    public void Dispose()
    {
        IsClosed = true;
        budget.Release(this);
    }

    private async ValueTask WaitAsync(long bytes)
    {
        using var timer = new Timer(_ => Wake(), null, TransferBudget.CheckMs, TransferBudget.CheckMs / 4);
        while (Bytes < bytes)
        {
            budget.CloseStalled();
            await wakeup;
        }
    }
}
