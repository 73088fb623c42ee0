using System.Threading;

namespace CoreEngine.Clients.Transport;

/// <summary>A part of the memory that a replica has for its clients.</summary>
internal enum BudgetPool
{
    /// <summary>For any call or reply.</summary>
    Shared,

    /// <summary>For small ones that find no room in <see cref="Shared"/>.</summary>
    Small,

    /// <summary>The same for lock calls, so that no other call can make a holder miss its renewal.</summary>
    Urgent,
}

/// <summary>The bytes that a replica holds for all its clients. Thread-safe.</summary>
internal sealed class ReplicaBudget(long sharedBytes)
{
    internal const int Pools = (int)BudgetPool.Urgent + 1;

    private readonly long[] _used = new long[Pools];
    private long _total;

    /// <summary>Guards this budget and all its parts.</summary>
    internal Lock Gate { get; } = new();

    /// <summary>Zero if no call runs and no reply waits.</summary>
    internal long Used => Volatile.Read(ref _total);

    /// <summary>Fair shares leave a remainder, so the shared pool is seldom quite full.</summary>
    internal bool IsNearlyFull => Free(BudgetPool.Shared) < sharedBytes / 8;

    /// <summary>Negative after a message that was larger than the remainder.</summary>
    internal long Free(BudgetPool pool) =>
        (pool == BudgetPool.Shared ? sharedBytes : ClientLimits.ReserveBytes) - Volatile.Read(ref _used[(int)pool]);

    /// <summary>The caller holds <see cref="Gate"/>.</summary>
    internal void Add(BudgetPool pool, long bytes)
    {
        _used[(int)pool] += bytes;
        _total += bytes;
    }
}
