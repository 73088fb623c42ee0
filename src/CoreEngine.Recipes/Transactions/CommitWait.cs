using System;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Delays a result until its timestamp is in the past on every replica's clock (Spanner, 4.1.2).</summary>
/// <param name="time">This replica's clocks.</param>
/// <param name="maxError">How far any replica's wall clock may be from true time.</param>
internal sealed class CommitWait(TimeProvider time, TimeSpan maxError)
{
    /// <summary>How far two clocks can differ, and one millisecond for the counter of a timestamp.</summary>
    private readonly TimeSpan _margin = TimeSpan.FromMilliseconds(Math.Ceiling(2 * maxError.TotalMilliseconds) + 1);

    /// <summary>Whether the replicas' clocks are known to exceed the bound.</summary>
    internal Func<bool> IsDisproved { get; set; } = static () => false;

    /// <summary>Whether a group's clock is further ahead than the bound allows.</summary>
    internal bool IsBeyondBound(ulong clock) => clock > HybridTime.Of(time.GetUtcNow() + _margin);

    /// <returns>False if the timestamp is too far ahead to wait for, or the wait proves nothing.</returns>
    internal async ValueTask<bool> TryWaitOutAsync(ulong timestamp, StoreCall call)
    {
        // A wait that the bound explains is never cut short, because external consistency depends on it.
        TimeSpan limit = call.Left + (2 * _margin);
        long start = time.GetTimestamp();
        while (true)
        {
            long leftMs = HybridTime.MillisecondsOf(timestamp) - (time.GetUtcNow() - _margin).ToUnixTimeMilliseconds();
            if (leftMs <= 0)
            {
                return !IsDisproved();
            }

            if (leftMs > (limit - time.GetElapsedTime(start)).TotalMilliseconds)
            {
                // A later snapshot must still meet the commit's intents in the groups whose clocks are right.
                await Task.Delay(_margin, time, call.Cancellation).ConfigureAwait(false);
                return false;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(leftMs), time, call.Cancellation).ConfigureAwait(false);
        }
    }
}
