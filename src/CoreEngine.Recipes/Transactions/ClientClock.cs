using System;
using System.Threading;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A client's hybrid clock: its wall clock, or the newest commit that it has seen if that is later.</summary>
internal sealed class ClientClock(TimeProvider time)
{
    private ulong _observed;

    /// <summary>The timestamp of the newest commit that this client made or read.</summary>
    internal ulong Observed => Volatile.Read(ref _observed);

    internal ulong Wall => HybridTime.Of(time.GetUtcNow());

    internal ulong Now => ulong.Max(Wall, Observed);

    internal void Observe(ulong timestamp)
    {
        for (ulong seen = Observed; seen < timestamp; seen = Observed)
        {
            Interlocked.CompareExchange(ref _observed, timestamp, seen);
        }
    }
}
