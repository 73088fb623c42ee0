using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>When a value was made, which decides whether a later change has outdated it.</summary>
/// <param name="Index">The state of that time. A snapshot replaces it.</param>
/// <param name="Position">Its position then.</param>
/// <param name="Tags">The value's tags.</param>
/// <param name="Ticket">Orders the calls of this process.</param>
internal readonly record struct ValueOrigin(HybridIndex Index, long Position, string[] Tags, long Ticket)
{
    internal bool IsCurrent(string key, HybridIndex now) => now == Index && !now.MayHaveChanged(key, Tags, Position);
}

/// <summary>One call of a factory, which concurrent misses share. It is cancelled when all of them are.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and the factory may keep its token")]
internal sealed class FactoryRun(ValueOrigin origin)
{
    private readonly CancellationTokenSource _abandoned = new();
    private readonly Lock _gate = new();
    private int _callers = 1;

    internal ValueOrigin Origin => origin;

    /// <summary>False if it began without a quorum, when changes may have bypassed the log.</summary>
    internal bool IsTracked { get; init; }

    internal CancellationToken Token => _abandoned.Token;

    internal TaskCompletionSource<HybridItem> Result { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    internal bool Serves(string key, in ValueOrigin call, bool isFresh) =>
        origin.Ticket > call.Ticket || (isFresh && IsTracked && origin.IsCurrent(key, call.Index));

    internal bool TryJoin()
    {
        lock (_gate)
        {
            if (_callers == 0)
            {
                return false;
            }

            _callers++;
            return true;
        }
    }

    internal async Task<HybridItem> WaitAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await Result.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            Leave();
            throw;
        }
    }

    private void Leave()
    {
        lock (_gate)
        {
            _callers--;
            if (_callers == 0)
            {
                _ = _abandoned.CancelAsync();
            }
        }
    }
}
