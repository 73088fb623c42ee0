// Goal: a group in which nothing happens costs no more memory than its budget, and thousands that start at once are
// led soon; both are lost unnoticed otherwise, a field at a time. Method: three engines in one process, hundreds of
// groups each, all at rest; the heap before and after, collected.
using System;
using System.Globalization;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Runs alone, because a busy machine misses heartbeats and so wakes idle groups.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class HeapReaders
{
    internal const string Name = nameof(HeapReaders);
}

[Collection(HeapReaders.Name)]
public sealed class IdleGroupTests
{
    private const int Groups = 300;
    private const int Rounds = 2;
    private const int BytesMax = 8 * 1024;
    private const int SampleErrorBytes = 32 * 1024;
    private const long HeartbeatNs = 50_000_000;

    /// <summary>Measures in a new process: this one may free the memory of earlier tests at any time.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_group_at_rest_holds_at_most_eight_kibibytes()
    {
        string output = await Program.RunAsync(nameof(MeasureAsync));
        long[] perGroup = [.. output.Split(',').Select(static text => long.Parse(text, CultureInfo.InvariantCulture))];
        Assert.True(perGroup.Min() is > 0 and <= BytesMax, $"bytes per group: {output}");
    }

    /// <summary>Returns the bytes per group of each round.</summary>
    internal static async Task<long[]> MeasureAsync()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, static options => options with
        {
            CloseTimeout = TimeSpan.Zero,
            QuiesceAfter = TimeSpan.FromMilliseconds(200),
        });

        // The first ones bring what the shards keep for all: the others show what one group costs. A buffer of a shard
        // may still grow once, where the disk is slow, and then it grows in one of the two rounds.
        Group[] some = await OpenAsync(cluster, 2, Groups);
        var groups = new Group[Rounds][];
        long[] perGroup = new long[Rounds];
        for (int round = 0; round < Rounds; round++)
        {
            long before = await BytesAtRestAsync(some);
            groups[round] = await OpenAsync(cluster, 2 + (Groups * (round + 1)), Groups);
            some = [.. some, .. groups[round]];
            perGroup[round] = (await BytesAtRestAsync(some) - before) / groups[round].Length;
            Assert.Equal(Groups, groups[round].Count(static group => group.Status.Role == "Leader"));
        }

        GC.KeepAlive(some);
        GC.KeepAlive(groups);
        return perGroup;
    }

    [Fact]
    public async Task Heartbeats_allocate_nothing_on_the_shard_thread()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        EngineLoop loop = cluster.Engine(await cluster.LeaderAsync()).Host.Loop;
        using var pace = new PeriodicTimer(TimeSpan.FromTicks(6 * HeartbeatNs / 100));

        // Early rounds may include one-time work, such as the group going idle.
        long least = long.MaxValue;
        for (int round = 0; round < 20 && least > 0; round++)
        {
            long before = await AllocatedAsync();
            await pace.WaitForNextTickAsync();
            least = long.Min(least, await AllocatedAsync() - before);
        }

        Assert.Equal(0, least);

        Task<long> AllocatedAsync()
        {
            var bytes = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
            loop.Post(() => bytes.SetResult(GC.GetAllocatedBytesForCurrentThread()));
            return bytes.Task;
        }
    }

    [SimulatedFact]
    public async Task A_group_that_stops_at_rest_is_led_elsewhere_though_its_node_lives_on()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { QuiesceAfter = TimeSpan.FromMilliseconds(200) });
        uint leader = await cluster.LeaderAsync();
        Group[] all = [cluster.Group(1), cluster.Group(2), cluster.Group(3)];
        await RestAsync(all);
        leader = cluster.Group(1).Status.Leader;
        EngineLoop loop = cluster.Engine(leader).Host.Loop;
        loop.Post(() => loop.Fail(cluster.Runtime(leader), new EngineFault("stopped by the test", null)));

        // Nobody proposes, reads or looks: the others must be told.
        await UntilAsync(
            () => all[leader - 1].Fault is not null && all.Any(static group => IsLed(group)),
            timeout: Cluster.Patience);

        // A replica that has not heard of the new leader yet would hand it to the old one, and never know.
        uint next = (uint)Array.FindIndex(all, IsLed) + 1;
        Assert.NotEqual(leader, next);
        await cluster.CommitAsync(9, replica: next);
    }

    [Fact]
    public void Few_groups_campaign_at_once_and_of_thousands_not_more_than_the_shard_can_lead()
    {
        var pace = new CampaignPace(HeartbeatNs);
        long now = HeartbeatNs;
        pace.Begin(now);
        Assert.Equal(CampaignPace.BurstMax, Taken(pace, 0, now));
        now += 10 * CampaignPace.PeriodNs;
        Assert.Equal(10, Taken(pace, 0, now));

        // One that leads enough already goes slowly, and never stops for good.
        now += 10 * CampaignPace.PeriodNs;
        Assert.Equal(0, Taken(pace, CampaignPace.FullRateMax, now));
        now += 3 * CampaignPace.SlowPeriodNs;
        Assert.Equal(3, Taken(pace, CampaignPace.FullRateMax, now));
        Assert.True(pace.Held > 0);
    }

    [Fact]
    public void A_shard_whose_turns_are_long_campaigns_slowly_and_one_that_slept_does_not()
    {
        var pace = new CampaignPace(HeartbeatNs);
        long now = HeartbeatNs;
        pace.Begin(now);
        pace.End(continues: false);
        now += 10 * HeartbeatNs;
        pace.Begin(now);
        Assert.False(pace.IsOverloaded);
        pace.End(continues: true);
        now += HeartbeatNs / 2;
        pace.Begin(now);
        Assert.False(pace.IsOverloaded);
        pace.End(continues: true);
        now += 2 * HeartbeatNs;
        pace.Begin(now);
        Assert.True(pace.IsOverloaded);
        Assert.Equal(CampaignPace.SlowBurstMax, Taken(pace, 0, now));
        pace.End(continues: true);
        now += 5 * HeartbeatNs;
        pace.End(continues: false);
        pace.Begin(now);
        Assert.False(pace.IsOverloaded);
    }

    private static Task<Group[]> OpenAsync(Cluster cluster, int first, int count) => Task.WhenAll(
        from replica in Enumerable.Range(1, 3)
        from number in Enumerable.Range(first, count)
        select cluster.Engine((uint)replica).OpenGroupAsync(
            string.Create(CultureInfo.InvariantCulture, $"group-{number}"),
            new StatelessMachine(),
            GroupOptions.Raft() with { Group = (uint)number }).AsTask());

    private static bool IsLed(Group group) => group.Fault is null && group.Status.Role == "Leader";

    private static int Taken(CampaignPace pace, int ledAwake, long now)
    {
        int taken = 0;
        while (pace.TryTake(ledAwake, now))
        {
            taken++;
        }

        return taken;
    }

    /// <summary>A missed heartbeat wakes idle groups, which then hold buffers. They may be at rest again before a slow
    /// sample returns, so a sample counts only if the next one agrees.</summary>
    private static async Task<long> BytesAtRestAsync(Group[] groups)
    {
        using var patience = CancelledAfter(Cluster.Patience);
        long previous = 0;
        while (true)
        {
            await RestAsync(groups);
            long bytes = LiveBytes();
            bool isAtRest = groups.All(static group => group.Runtime.Schedule.IsQuiescent);
            if (isAtRest && long.Abs(bytes - previous) <= SampleErrorBytes)
            {
                return bytes;
            }

            previous = isAtRest ? bytes : 0;
            patience.Token.ThrowIfCancellationRequested();
        }
    }

    private static long LiveBytes()
    {
        GC.Collect();
        GC.WaitForPendingFinalizers();
        return GC.GetTotalMemory(forceFullCollection: true);
    }

    private static Task RestAsync(Group[] groups) =>
        UntilAsync(() => groups.All(static group => group.Runtime.Driver.IsQuiescent), timeout: Cluster.Patience);
}
