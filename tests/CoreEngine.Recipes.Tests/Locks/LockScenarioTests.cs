using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>Locks on real engines.</summary>
public sealed class LockScenarioTests
{
    [SimulatedTheory]
    [InlineData(false, "old holder")]
    [InlineData(true, "new holder")]
    public async Task Compose_LK01_A_paused_holder_overwrites_a_file_unless_it_is_fenced(bool isFenced, string kept)
    {
        string path = Path.GetTempFileName();
        try
        {
            bool[] accepted = await WriteAcrossAPauseAsync(async (token, text) =>
            {
                string[] stored = await File.ReadAllLinesAsync(path);
                bool isAccepted = !isFenced || !long.TryParse(stored.FirstOrDefault(), out long last) || token >= last;
                await File.WriteAllLinesAsync(path, isAccepted ? [$"{token}", text] : stored);
                return isAccepted;
            });

            Assert.Equal([true, true, !isFenced], accepted);
            Assert.Equal(kept, (await File.ReadAllLinesAsync(path))[1]);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [SimulatedFact]
    public async Task Compose_LK02_The_locks_of_a_dead_session_pass_to_the_next_waiters()
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        LockHandle[] dead = [await cluster.AcquireAsync(1, "a"), await cluster.AcquireAsync(1, "b")];
        Task<LockHandle[]> waiting = Task.WhenAll(cluster.AcquireAsync(2, "a"), cluster.AcquireAsync(2, "b"));
        await cluster.UntilRequestsAsync(2, 4);

        await cluster.Engines[1].DisposeAsync();
        await UntilAsync(() =>
        {
            cluster.Clocks[2].Advance(0.02);
            return waiting.IsCompleted;
        });

        Assert.True(cluster.Clocks[2].Now() >= ManualClock.Lease);
        Assert.All(await waiting, handle => Assert.True(handle.FencingToken > dead[1].FencingToken));
        Assert.Equal(LockRefusal.StaleToken, await cluster[3].VerifyAsync("a", dead[0].FencingToken));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Compose_LK03_A_partitioned_holder_stops_before_another_acquires(bool isOnLeader)
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        uint leader = await cluster.Groups[1].WaitForLeaderAsync();
        uint cutOff = isOnLeader ? leader : (leader % 3) + 1;
        uint other = (cutOff % 3) + 1;
        CancellationToken lost = (await cluster.AcquireAsync(cutOff)).HandleLostToken;
        cluster.Engines.Partition(cutOff);

        // The holder's clock stops short of the lease, and nothing but its own thread looks at it.
        cluster.Clocks[cutOff].Advance(0.8);
        Assert.True(await Task.Run(() => lost.WaitHandle.WaitOne(TimeSpan.FromSeconds(10))), "still held");

        await using LockHandle next = await cluster.TakeOverAsync(other);
        Assert.True(cluster.Clocks[other].Now() >= ManualClock.Lease);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Compose_LK04_A_thousand_waiters_are_served_in_order()
    {
        const int Waiters = 1000;
        await using LockCluster cluster = await LockCluster.StartAsync();
        LockHandle first = await cluster.AcquireAsync(1);
        List<(int Waiter, long Token)> served = [];
        List<Task> waiters = [];
        for (int i = 0; i < Waiters; i++)
        {
            // Each is in the queue before the next one asks.
            uint replica = (uint)(i % 3) + 1;
            waiters.Add(ServeAsync(i, cluster[replica].CreateLock("a").AcquireAsync()));
            Group group = cluster.Groups[replica];
            while (await group.QueryAsync(static (ILockHost host, int _) => host.Locks.Requests, 0, Read.Local)
                is var seen && seen.Value < i + 2)
            {
                await group.WaitAsync(Model.Frontier.Applied, seen.Point.Index + 1).Within(LockCluster.Limit);
            }
        }

        await first.DisposeAsync();
        await Task.WhenAll(waiters).Within(LockCluster.Limit * 3);

        Assert.Equal(Enumerable.Range(0, Waiters), served.Select(static grant => grant.Waiter));
        Assert.All(served.Zip(served.Skip(1)), static pair => Assert.True(pair.First.Token < pair.Second.Token));

        async Task ServeAsync(int waiter, ValueTask<LockHandle> wait)
        {
            await using LockHandle handle = await wait;
            served.Add((waiter, handle.FencingToken));
        }
    }

    [SimulatedTheory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Compose_LK06_A_leader_change_during_a_handover_grants_once_and_in_order(int step)
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        uint leader = await cluster.Groups[1].WaitForLeaderAsync();
        (uint holder, uint waiter) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);
        LockHandle first = await cluster.AcquireAsync(holder);
        Task<LockHandle> second = cluster.AcquireAsync(waiter);
        await cluster.UntilRequestsAsync(waiter, 2);
        Task<LockHandle> third = cluster.AcquireAsync(holder);
        await cluster.UntilRequestsAsync(holder, 3);

        // The leader is cut off before the release is sent, while it is in flight, or after it has committed.
        cluster.Engines.Partition(step == 0 ? [leader] : []);
        Task release = first.DisposeAsync().AsTask();
        await (step == 2 ? release : Task.CompletedTask);
        cluster.Engines.Partition(leader);
        await release.Within(LockCluster.Limit);

        LockHandle next = await second;
        Assert.Equal(LockRefusal.None, await cluster[holder].VerifyAsync("a", next.FencingToken));
        Assert.False(third.IsCompleted);
        await next.DisposeAsync();
        Assert.InRange(next.FencingToken, first.FencingToken + 1, (await third).FencingToken - 1);
    }

    [SimulatedFact]
    public async Task A_lock_stays_held_for_a_lease_after_every_replica_has_restarted()
    {
        await using LockCluster before = await LockCluster.StartAsync();
        long held = (await before.AcquireAsync(1)).FencingToken;

        await using LockCluster after = await before.RestartAllAsync();
        await after.UntilRequestsAsync(2, 1);
        await using LockHandle next = await after.TakeOverAsync(2);
        Assert.True(after.Clocks[2].Now() >= ManualClock.Lease);
        Assert.True(next.FencingToken > held);
    }

    [SimulatedFact]
    public async Task A_hotstuff_group_hands_a_lock_over_and_expires_a_dead_holder()
    {
        await using LockCluster cluster = await LockCluster.StartHotStuffAsync();
        LockHandle first = await cluster.AcquireAsync(1);
        Task<LockHandle> waiting = cluster.AcquireAsync(2);
        await cluster.UntilRequestsAsync(2, 2);
        Assert.False(waiting.IsCompleted);
        await first.DisposeAsync();
        LockHandle second = await waiting;

        await cluster.Engines[2].DisposeAsync();
        await using LockHandle third = await cluster.TakeOverAsync(3);
        Assert.True(first.FencingToken < second.FencingToken && second.FencingToken < third.FencingToken);
        Assert.Equal(LockRefusal.StaleToken, await cluster[4].VerifyAsync("a", second.FencingToken));
    }

    [SimulatedFact]
    public async Task A_waiter_learns_of_its_grant_from_a_snapshot()
    {
        GroupOptions options = GroupOptions.Raft();
        await using LockCluster cluster =
            await LockCluster.StartAsync(options with { Snapshots = options.Snapshots with { KeptLogBytes = 0 } });
        LockHandle first = await cluster.AcquireAsync(1);
        Task<LockHandle> second = cluster.AcquireAsync(3);
        await cluster.UntilRequestsAsync(3, 2);
        cluster.Engines.Partition(3);
        await first.DisposeAsync();
        ulong released = cluster.Groups[1].Frontiers.Applied;
        await UntilAsync(async () =>
        {
            _ = await cluster.Groups[1].ProposeAsync(new byte[1]);
            _ = await cluster.Groups[1].SnapshotAsync();
            _ = await cluster.Groups[2].SnapshotAsync();
            return cluster.Groups[1].Frontiers.Trimmed > released && cluster.Groups[2].Frontiers.Trimmed > released;
        });

        cluster.Engines.Heal();

        Assert.Equal(LockRefusal.None, await cluster[1].VerifyAsync("a", (await second).FencingToken));
    }

    /// <summary>A holder writes and is paused with its clock, its successor writes, and it writes again.</summary>
    /// <returns>Whether each of the three writes was accepted.</returns>
    internal static async Task<bool[]> WriteAcrossAPauseAsync(Func<long, string, Task<bool>> write)
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        LockHandle paused = await cluster.AcquireAsync(1);
        bool before = await write(paused.FencingToken, "before the pause");
        Assert.True(paused.IsHeld);

        LockHandle next = await cluster.TakeOverAsync(2);
        bool during = await write(next.FencingToken, "new holder");

        cluster.Clocks[1].Advance(2);
        Assert.False(paused.IsHeld);
        Assert.True(paused.HandleLostToken.IsCancellationRequested);
        return [before, during, await write(paused.FencingToken, "old holder")];
    }
}
