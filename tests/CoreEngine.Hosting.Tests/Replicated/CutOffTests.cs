using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Releases;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a live query or a following feed either is current or ends. Method: partitions in virtual time, with
/// the default timeouts.</summary>
public sealed class CutOffTests : IAsyncLifetime
{
    private InMemoryCluster _cluster = null!;
    private IReadOnlyDictionary<uint, Group> _groups = null!;

    private Group Leader => _groups.Values.Where(static it => it.Status.Role == "Leader").MaxBy(it => it.Status.Term)!;

    private Group Follower => _groups[(Leader.Replica % 3) + 1];

    public async ValueTask InitializeAsync()
    {
        _cluster = await InMemoryCluster.StartAsync();
        _groups = await _cluster.OpenGroupAsync("theatre", static () => new Theatre());
        await HoldAsync(1);
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task On_a_cut_off_replica_they_end_after_the_timeout_and_can_start_again_later(bool isLeader)
    {
        Group group = isLeader ? Leader : Follower;
        (Task<int[]> live, Task<FeedItem> feed) = AwaitSecondSeat(group);
        await Ambient.Delay(5000);
        _cluster.Partition(group.Replica);
        DateTimeOffset start = Ambient.UtcNow;
        Task late = group.As<Theatre>().WatchHeldAsync().FirstAsync().AsTask();

        await Ambient.Delay(9500);
        Assert.False(live.IsCompleted || feed.IsCompleted || late.IsCompleted);
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => live.Within(TimeSpan.FromSeconds(5)));
        Assert.Matches("live query 'Held' has ended.*NoLeader", error.Message);
        Assert.Equal(RefusalCode.NoLeader, (await Assert.ThrowsAsync<FeedException>(() => feed)).Refusal.Code);
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => late);
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 10, 13);

        // A feed that ended here would look complete.
        FeedException finite =
            await Assert.ThrowsAsync<FeedException>(() => group.ReadFeedAsync(follow: false).CountAsync().AsTask());
        Assert.True(finite.Refusal.IsTransient, finite.Message);

        _cluster.Heal();
        (live, feed) = AwaitSecondSeat(group);
        await AssertDeliveredAsync(live, feed);
    }

    [SimulatedFact]
    public async Task They_outlast_an_idle_group_an_election_and_a_short_partition()
    {
        Group group = Follower;
        (Task<int[]> live, Task<FeedItem> feed) = AwaitSecondSeat(group);
        await Ambient.Delay(30_000);
        foreach (uint replica in (uint[])[Leader.Replica, group.Replica, group.Replica])
        {
            _cluster.Partition(replica);
            await Ambient.Delay(7000);
            _cluster.Heal();
            await Ambient.Delay(4000);
        }

        await AssertDeliveredAsync(live, feed);
    }

    [SimulatedFact]
    public async Task A_hotstuff_feed_outlasts_an_idle_group_and_ends_when_it_is_cut_off()
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Memory, true, new());
        Task feed = service[4].ReadFeedAsync().CountAsync().AsTask();
        await Ambient.Delay(15_000);
        Assert.False(feed.IsCompleted);

        service.Partition(4);
        var error = await Assert.ThrowsAsync<FeedException>(() => feed.Within(TimeSpan.FromMinutes(1)));
        Assert.True(error.Refusal.IsTransient, error.Message);
    }

    [SimulatedFact]
    public async Task A_reader_that_returns_to_a_cut_off_replica_gets_no_outdated_result()
    {
        Group group = Follower;
        await using IAsyncEnumerator<int[]> live = group.As<Theatre>().WatchHeldAsync().GetAsyncEnumerator();
        Assert.True(await live.MoveNextAsync());
        await HoldAsync(2);
        await Ambient.Delay(1000);
        _cluster.Partition(group.Replica);
        await HoldAsync(3);
        await Ambient.Delay(30_000);

        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => live.MoveNextAsync().AsTask());
    }

    [SimulatedFact]
    public async Task All_readers_share_one_read_every_two_seconds_and_none_is_made_after_the_last()
    {
        Group group = Leader;
        var readers = Enumerable.Range(0, 50).Select(_ => AwaitSecondSeat(group)).ToList();
        await Ambient.Delay(1000);
        Assert.InRange(await CountRoundsAsync(), 9, 10);

        await AssertDeliveredAsync(readers[0].Live, readers[0].Feed);
        await Task.WhenAll(readers.SelectMany(static it => (Task[])[it.Live, it.Feed]));
        await Ambient.Delay(3000);
        Assert.Equal(0, await CountRoundsAsync());

        async Task<long> CountRoundsAsync()
        {
            long before = group.Runtime.Context.Shard.Counters.ReadRounds;
            await Ambient.Delay(20_000);
            return group.Runtime.Context.Shard.Counters.ReadRounds - before;
        }
    }

    private static (Task<int[]> Live, Task<FeedItem> Feed) AwaitSecondSeat(Group group) => (
        group.As<Theatre>().WatchHeldAsync().FirstAsync(static held => held.Length > 1).AsTask(),
        group.ReadFeedAsync().Skip(1).FirstAsync().AsTask());

    private async Task AssertDeliveredAsync(Task<int[]> live, Task<FeedItem> feed)
    {
        await HoldAsync(2);
        Assert.Equal([1, 2], (await live).ToList());
        Assert.True(Theatre.Methods.Hold.TryRead((await feed).Command.Span, out var call) && call.Seat == 2);
    }

    private async Task HoldAsync(int seat)
    {
        var key = IdempotencyKey.Of($"{seat}", TimeSpan.FromHours(1));
        await UntilAsync(async () => Leader is { } leader
            && (await leader.As<Theatre>().HoldAsync(seat, 1e6, key)).Status == CommandStatus.Applied);
    }
}
