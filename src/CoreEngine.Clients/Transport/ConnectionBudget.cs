using System.Threading;

namespace CoreEngine.Clients.Transport;

/// <summary>One connection's share of each pool. Thread-safe, except where it needs the replica's lock.</summary>
/// <remarks>A connection gets more only while it holds less than is free (Choudhury and Hahne's dynamic threshold). So
/// n greedy connections each get one part in n + 1, and the last part stays for the others.</remarks>
internal sealed class ConnectionBudget(ReplicaBudget replica)
{
    private readonly long[] _used = new long[ReplicaBudget.Pools];
    private int _watches;

    internal ReplicaBudget Replica => replica;

    internal long SharedBytes => Volatile.Read(ref _used[(int)BudgetPool.Shared]);

    /// <summary>Counts a unary call that waits for a change. <see cref="EndWatch"/> follows, whatever the result.
    /// </summary>
    internal bool BeginWatch() => Interlocked.Increment(ref _watches) <= ClientLimits.WatchesMax;

    internal void EndWatch() => Interlocked.Decrement(ref _watches);

    /// <summary>Finds room for a message. The caller holds the replica's lock.</summary>
    /// <param name="reserve">Where it may go if it is small.</param>
    internal BudgetPool? Find(long bytes, BudgetPool reserve) =>
        HasRoom(BudgetPool.Shared) ? BudgetPool.Shared
        : bytes <= ClientLimits.SmallBytesMax && HasRoom(reserve) ? reserve
        : null;

    /// <summary>The caller holds the replica's lock.</summary>
    internal void Add(BudgetPool pool, long bytes)
    {
        _used[(int)pool] += bytes;
        replica.Add(pool, bytes);
    }

    private bool HasRoom(BudgetPool pool) => _used[(int)pool] < long.Min(
        replica.Free(pool),
        pool == BudgetPool.Shared ? ClientLimits.ConnectionBytesMax : ClientLimits.ConnectionReserveBytesMax);
}
