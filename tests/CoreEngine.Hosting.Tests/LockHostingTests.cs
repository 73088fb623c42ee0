using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class LockHostingTests
{
    [Fact]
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
}
