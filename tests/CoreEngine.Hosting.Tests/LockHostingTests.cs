using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class LockHostingTests
{
    [SimulatedFact]
    public async Task One_line_provides_locks_whose_tokens_rise_across_a_restart()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddLocks());
        await cluster.StartAllAsync();
        IDistributedLockProvider locks = cluster[1].GetRequiredService<IDistributedLockProvider>();
        Assert.Same(locks, cluster[1].GetRequiredService<IDistributedSemaphoreProvider>());
        var first = (LockHandle)await locks.AcquireLockAsync("a");
        Assert.Null(await locks.TryAcquireLockAsync("a"));
        await first.DisposeAsync();
        IDistributedSynchronizationHandle held = await locks.AcquireLockAsync("b");

        await cluster.StopAsync(1);
        Assert.True(held.HandleLostToken.IsCancellationRequested);
        await cluster.StartAllAsync();

        LockProvider restarted = cluster[1].GetRequiredService<LockProvider>();
        await using LockHandle next = await restarted.CreateLock("a").AcquireAsync();
        Assert.True(next.FencingToken > first.FencingToken);
    }

    [SimulatedFact]
    public async Task A_lock_that_is_still_held_is_freed_before_the_engine_closes()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddLocks());
        await cluster.StartAllAsync();
        LockHandle held = await cluster[1].GetRequiredService<LockProvider>().CreateLock("a").AcquireAsync();

        await cluster.StopAsync(1);
        await cluster.StartAllAsync();

        Assert.Empty(await cluster[1].GetRequiredService<LockProvider>().ListAsync());
        Assert.True(held.HandleLostToken.IsCancellationRequested);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_dead_holder_expires_although_nobody_resolves_the_provider()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddLocks());
        await cluster.StartAllAsync();
        Group group = cluster[1].GetRequiredService<Group>();
        var dead = new LockProvider(group, new LockOptions { LeaseDuration = TimeSpan.FromSeconds(2) });
        LockHandle held = await dead.CreateLock("a").AcquireAsync();
        await dead.DisposeAsync();

        // A provider of the test's own would expire the session if it lived for a whole lease.
        await Polling.UntilAsync(async () =>
        {
            await using var observer = new LockProvider(group);
            return (await observer.ListAsync()).Count == 0;
        });

        Assert.False(held.IsHeld);
    }

    [SimulatedFact]
    public async Task An_earlier_provider_stays_registered_and_two_groups_need_a_key()
    {
        await using var one = new HostCluster(1, static engine =>
        {
            engine.Services.AddSingleton<IDistributedLockProvider>(new Earlier());
            engine.AddLocks();
        });
        await using var two = new HostCluster(1, static engine => engine.AddLocks("a").AddLocks("b"));
        await one.StartAllAsync();
        await two.StartAllAsync();

        Assert.IsType<LockProvider>(one[1].GetRequiredService<IDistributedLockProvider>());
        Assert.IsType<Earlier>(one[1].GetServices<IDistributedLockProvider>().First());
        Assert.Throws<InvalidOperationException>(two[1].GetRequiredService<IDistributedLockProvider>);
        Assert.IsType<LockProvider>(two[1].GetRequiredKeyedService<IDistributedLockProvider>("a"));
    }

    private sealed class Earlier : IDistributedLockProvider
    {
        public IDistributedLock CreateLock(string name) => throw new NotSupportedException();
    }
}
