using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Load.Width;

/// <summary>Locks against raw proposals, and many held locks against one.</summary>
internal static class LockRows
{
    /// <summary>A round of held locks must include renewals of their lease.</summary>
    private const int IdleRounds = 8;

    internal static IEnumerable<WidthRow> All =>
    [
        new("lock/embedded/1-in-flight", Figure.Cpu, stage => CyclesAsync(stage, 1)),
        new("lock/embedded/64-in-flight", Figure.Cpu, stage => CyclesAsync(stage, 64)),
        new("lock/embedded/idle-10k-held", Figure.Cpu, HeldAsync, 1.5),
        new("lock/embedded/leader-to-leader", Figure.Time, stage => HandoversAsync(stage, 0, 0), 2),
        new("lock/embedded/leader-to-follower", Figure.Time, stage => HandoversAsync(stage, 0, 1), 2),
        new("lock/embedded/follower-to-leader", Figure.Time, stage => HandoversAsync(stage, 1, 0), 2),
        new("lock/embedded/follower-to-follower", Figure.Time, stage => HandoversAsync(stage, 1, 2), 2),
    ];

    /// <summary>Each caller acquires and releases a lock of its own.</summary>
    internal static Side Cycles(Stage stage, string name, int callers, LockProvider provider)
    {
        ReplicatedLock[] locks = [.. Enumerable.Range(0, callers).Select(caller => provider.CreateLock($"{caller}"))];
        return stage.Calls(name, callers, CycleAsync, static token => token > 0);

        async ValueTask<long> CycleAsync(int caller)
        {
            await using LockHandle held = await locks[caller].AcquireAsync();
            return held.FencingToken;
        }
    }

    /// <summary>With the options of <c>AddLocks</c>.</summary>
    private static Task<Group[]> GroupsAsync(Stage stage) => stage.OnceAsync("locks", () => stage.GroupsAsync(
        static _ => new LockStateMachine(), static _ => GroupOptions.Raft() with { NotifyFollowersEagerly = true }));

    private static async Task<Side[]> CyclesAsync(Stage stage, int callers)
    {
        var provider = stage.Own(new LockProvider((await GroupsAsync(stage))[0]));
        return [Cycles(stage, Side.Ours, callers, provider), await stage.RawAsync(callers, new byte[16])];
    }

    private static async Task<Side[]> HeldAsync(Stage stage)
    {
        Group leader = (await GroupsAsync(stage))[0];
        return [new(Side.Ours, () => IdleAsync(10_000)), new("one held", () => IdleAsync(1))];

        // The operation is one second.
        async Task<Throughput> IdleAsync(int count)
        {
            await using var provider = new LockProvider(leader);
            List<LockHandle> held = [];
            foreach (int[] names in Enumerable.Range(0, count).Chunk(256))
            {
                held.AddRange(
                    await Task.WhenAll(names.Select(it => provider.CreateLock($"{it}").AcquireAsync().AsTask())));
            }

            var pause = TimeSpan.FromSeconds(IdleRounds * stage.Seconds);
            Throughput idle = await Stage.Work("", 1, () => Task.Delay(pause, stage.Stop)).Measure();
            Stage.Require(held.TrueForAll(static it => it.IsHeld), "a lost lock");
            return new(1, idle.CpuUs * idle.Rate, idle.Bytes * idle.Rate);
        }
    }

    /// <summary>The median time from the call that releases a lock until the next waiter runs.</summary>
    private static async Task<Side[]> HandoversAsync(Stage stage, int from, int to)
    {
        Group[] groups = await GroupsAsync(stage);
        var holder = stage.Own(new LockProvider(groups[from]));
        var waiter = stage.Own(new LockProvider(groups[to]));
        return [new(Side.Ours, () => MedianAsync(HandOverAsync)), new("a proposal", () => MedianAsync(ProposeAsync))];

        async Task<Throughput> MedianAsync(Func<ValueTask<double>> time)
        {
            List<double> seconds = [];
            for (var round = Stopwatch.StartNew(); round.Elapsed.TotalSeconds < stage.Seconds;)
            {
                seconds.Add(await time());
            }

            return Throughput.OfTime(new Series(seconds).Median);
        }

        async ValueTask<double> ProposeAsync()
        {
            long start = Stopwatch.GetTimestamp();
            Receipt receipt = await groups[from].ProposeAsync(new byte[16], stage.Stop);
            Stage.Require(receipt.Outcome == Outcome.Committed, receipt);
            return Stopwatch.GetElapsedTime(start).TotalSeconds;
        }

        async ValueTask<double> HandOverAsync()
        {
            LockHandle held = await holder.CreateLock("turn").AcquireAsync(null, stage.Stop);
            ValueTask<LockHandle> next = waiter.CreateLock("turn").AcquireAsync(null, stage.Stop);

            // This commits after the waiter's request, so the waiter is queued before the clock starts.
            _ = await waiter.VerifyAsync("turn", held.FencingToken, stage.Stop);
            long start = Stopwatch.GetTimestamp();
            ValueTask release = held.DisposeAsync();
            await using LockHandle granted = await next;
            double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            await release;
            return seconds;
        }
    }
}
