using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>When a value was made, which decides whether a later change has outdated it.</summary>
/// <param name="Watch">Null on a client, and for a write that holds whatever has changed.</param>
/// <param name="Tags">The value's tags.</param>
/// <param name="Ticket">Orders the calls of this process.</param>
/// <param name="Miss">Takes the place of the watch on a client.</param>
internal readonly record struct ValueOrigin(ChangeWatch? Watch, string[] Tags, long Ticket, HybridMiss? Miss = null);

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

    internal bool Serves(long ticket, IHybridStore store, in HybridLookup lookup) =>
        origin.Ticket > ticket || (lookup.IsFresh && IsTracked && store.IsCurrent(origin, lookup));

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
