using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Xunit;
using static CoreEngine.TestSupport.Threads;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>Locks while the thread pool runs nothing. No other test may run meanwhile.</summary>
[CollectionDefinition(nameof(LockStarvationTests), DisableParallelization = true)]
[Collection(nameof(LockStarvationTests))]
public sealed class LockStarvationTests
{
    [Fact]
    public async Task Blocking_calls_renewals_and_expiry_need_no_pool_thread()
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        _ = await cluster.AcquireAsync(3, "dead");
        await cluster.UntilRequestsAsync(1, 1);
        await cluster.UntilRequestsAsync(2, 1);

        await WithoutPoolAsync(() =>
        {
            using LockHandle bystander = cluster[1].CreateLock("b").Acquire(LockCluster.Limit);
            LockHandle held = cluster[1].CreateLock("a").Acquire(LockCluster.Limit);
            ReplicatedLock other = cluster[2].CreateLock("a");
            Assert.Null(other.TryAcquire());
            Assert.Throws<TimeoutException>(() => other.Acquire(TimeSpan.FromMilliseconds(20)));
            Task<LockHandle> next = OnThread(() => other.Acquire(LockCluster.Limit));
            Task<LockHandle> heir = OnThread(() => cluster[1].CreateLock("dead").Acquire(LockCluster.Limit));

            held.Dispose();
            Until(() => next.IsCompleted);

            // Replica 3's clock stands still, so it never renews.
            for (int renewal = 0; renewal < 8 || !heir.IsCompleted; renewal++)
            {
                Assert.InRange(renewal, 0, 200);
                Renew(cluster.Clocks[1], bystander);
            }

            Assert.All([next.Result, heir.Result], handle => Assert.True(handle.FencingToken > held.FencingToken));
            Assert.True(heir.Result.IsHeld && bystander.IsHeld);
        });
    }

    /// <summary>A renewal that meets an election is repeated only if the clock moves on by the retry delay.</summary>
    private static void Renew(ManualClock clock, LockHandle handle)
    {
        clock.Advance(0.2);
        TimeSpan stopAt = clock.Now() + (ManualClock.Lease * 0.85);
        for (int seconds = 0; !SpinWait.SpinUntil(() => clock.Now() + handle.TimeToStop >= stopAt, 1000); seconds++)
        {
            Assert.InRange(seconds, 0, LockCluster.Limit.TotalSeconds);
            clock.Advance(LockRetries.Delay / ManualClock.Lease);
        }
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, LockCluster.Limit));
}
