using System;
using System.Threading;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A client's hybrid clock: its wall clock, or the latest group clock that it has seen if that is later.
/// </summary>
internal sealed class ClientClock(TimeProvider time)
{
    private ulong _observed;
    private ulong _groups;

    /// <summary>The timestamp of the newest commit that this client made or read.</summary>
    internal ulong Observed => Volatile.Read(ref _observed);

    /// <summary>The highest clock that a group has reported. It is not below <see cref="Observed"/>.</summary>
    internal ulong Groups => Volatile.Read(ref _groups);

    /// <summary>The wall clock when this client was created.</summary>
    internal ulong Start { get; } = HybridTime.Of(time.GetUtcNow());

    internal ulong Wall => HybridTime.Of(time.GetUtcNow());

    internal ulong Now => ulong.Max(Wall, Groups);

    internal void Observe(ulong timestamp) => Raise(ref _observed, timestamp);

    internal void ObserveGroup(ulong clock) => Raise(ref _groups, clock);

    private static void Raise(ref ulong field, ulong value)
    {
        for (ulong seen = Volatile.Read(ref field); seen < value; seen = Volatile.Read(ref field))
        {
            Interlocked.CompareExchange(ref field, value, seen);
        }
    }
}
