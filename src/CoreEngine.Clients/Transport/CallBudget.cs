using System;
using CoreEngine.Clients.Wire;

namespace CoreEngine.Clients.Transport;

/// <summary>The bytes of one call, from its first byte until the transport has sent its reply. Thread-safe.</summary>
internal sealed class CallBudget(ConnectionBudget connection) : IDisposable
{
    private (BudgetPool Pool, long Bytes) _request;
    private (BudgetPool Pool, long Bytes) _reply;
    private BudgetPool _reserve = BudgetPool.Small;

    /// <summary>A query can still run after its caller has left.</summary>
    private bool _isDisposed;

    internal ConnectionBudget Connection => connection;

    internal long ReplyBytes => _reply.Bytes;

    public void Dispose()
    {
        lock (connection.Replica.Gate)
        {
            Hold(ref _request, default, 0);
            Hold(ref _reply, default, 0);
            _isDisposed = true;
        }
    }

    /// <summary>Counts the request, in place of an earlier estimate.</summary>
    /// <param name="reserve">Where a small request or reply goes if the shared pool has no room.</param>
    internal bool TryHoldRequest(long bytes, BudgetPool reserve = BudgetPool.Small) =>
        TryHoldRequest(bytes, _reserve = reserve, otherwise: null);

    /// <summary>The same for a call that waits for a change. It could stay for good, so only its reply may use the
    /// reserve.</summary>
    internal bool TryHoldWatch(long bytes, BudgetPool reserve = BudgetPool.Small)
    {
        _reserve = reserve;
        return TryHoldRequest(bytes, BudgetPool.Shared, otherwise: null);
    }

    /// <summary>Counts bytes that cannot be declined, even if there is no room.</summary>
    internal void HoldRequest(long bytes) => TryHoldRequest(bytes, BudgetPool.Shared, otherwise: BudgetPool.Shared);

    internal bool HasRoomForResult(long bytes)
    {
        lock (connection.Replica.Gate)
        {
            return !_isDisposed && connection.Find(bytes, _reserve) is not null;
        }
    }

    /// <summary>Counts a query's result from when it is made, because one turn can run a thousand queries.</summary>
    internal bool TryHoldResult(long bytes) => TryHoldReply(bytes, mayDrop: true);

    /// <summary>Counts the reply in place of the result. It fails only for a read, which can be asked for again.
    /// </summary>
    internal bool TryHoldReply(Call call, int bytes) =>
        TryHoldReply(bytes, mayDrop: call.IsRead && bytes > ClientLimits.CallOverheadBytes);

    private bool TryHoldRequest(long bytes, BudgetPool reserve, BudgetPool? otherwise)
    {
        lock (connection.Replica.Gate)
        {
            Hold(ref _request, default, 0);
            BudgetPool? pool = connection.Find(bytes, reserve) ?? otherwise;
            Hold(ref _request, pool ?? default, pool is null ? 0 : bytes);
            return pool is not null;
        }
    }

    private bool TryHoldReply(long bytes, bool mayDrop)
    {
        lock (connection.Replica.Gate)
        {
            // A reply that must be kept fills the pool of its request, which then takes no further calls.
            BudgetPool? pool = _reply.Bytes > 0 ? _reply.Pool
                : connection.Find(bytes, _reserve) ?? (mayDrop ? null : _request.Pool);
            Hold(ref _reply, pool ?? default, pool is null ? 0 : bytes);
            return pool is not null;
        }
    }

    private void Hold(ref (BudgetPool Pool, long Bytes) held, BudgetPool pool, long bytes)
    {
        if (!_isDisposed)
        {
            connection.Add(held.Pool, -held.Bytes);
            connection.Add(pool, bytes);
            held = (pool, bytes);
        }
    }
}
