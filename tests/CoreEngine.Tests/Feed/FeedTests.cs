using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Feed;

// Goal: the change feed of a real engine shows what the state machine saw, and refuses what it cannot show. Method:
// projections built through the public API are compared with the replicas' own state machines.
public sealed class FeedTests
{
    private static readonly SnapshotOptions Retained = new() { RetainFor = TimeSpan.FromHours(1) };

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Compose_CF05_A_rebuilt_projection_equals_the_live_one(bool isInline)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        var options = new GroupOptions { Snapshots = Retained };
        IReadOnlyDictionary<uint, Group> groups =
            await cluster.OpenGroupAsync("test", () => new Projection { InlineSafe = isInline }, options);
        var live = new Projection();
        Task following = FollowAsync(groups[3], live, commands: 24);
        await WriteAsync(groups[1], 0, 12);
        _ = await Projection.LiveAsync(groups[2]);
        Assert.True((await groups[2].SnapshotAsync()).IsTaken);
        await WriteAsync(groups[1], 6, 24);
        await following;

        Group restarted = await (await cluster.RestartAsync(2)).OpenGroupAsync("test", new Projection(), options);
        Projection rebuilt = await new Projection().CatchUpAsync(restarted);
        Assert.Equal(live.Lines, rebuilt.Lines);
        Assert.Equal((24, live.Position, 0), (rebuilt.Lines.Length, rebuilt.Position, rebuilt.Snapshots));
    }

    [Fact]
    public async Task A_hotstuff_feed_resumes_on_other_replicas_and_after_a_restart()
    {
        await using var cluster = new SignedCluster { Machine = static () => new Projection(), Snapshots = Retained };
        await cluster.StartAsync(1, 2, 3, 4);
        await WriteAsync(cluster[1], 0, 4);
        Projection moving = await new Projection().CatchUpAsync(cluster[2]);
        _ = await cluster.RetryAsync(() => cluster[1].SnapshotAsync(), static result => result.IsTaken);
        await WriteAsync(cluster[3], 2, 6);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        _ = await moving.CatchUpAsync(cluster[1]);
        Assert.Equal(6, (await new Projection().CatchUpAsync(cluster[1])).Lines.Length);
    }

    [SimulatedFact]
    public async Task A_snapshot_stays_readable_when_it_is_replaced_and_may_be_skipped()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("test", static () => new Projection()))[1];
        for (ulong i = 0; i < 8; i++)
        {
            _ = await Projection.CommitAsync(group, RecordingMachine.Command(i, 200_000), i);
        }

        SnapshotResult first = await group.SnapshotAsync();
        await using IAsyncEnumerator<FeedItem> reading = group.ReadFeedAsync().GetAsyncEnumerator();
        await using IAsyncEnumerator<FeedItem> skipping = group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await reading.MoveNextAsync() && await skipping.MoveNextAsync());
        Assert.NotNull(reading.Current.Snapshot);
        Assert.Equal((first.Index, 0), (reading.Current.Index, reading.Current.Command.Length));
        Receipt receipt = await Projection.CommitAsync(group, [1], 8);
        Assert.True(await skipping.MoveNextAsync());
        Assert.Equal((receipt.Coordinate, receipt.Stamp), (skipping.Current.Coordinate, skipping.Current.Stamp));
        Assert.True((await group.SnapshotAsync()).Index > first.Index);

        var projection = new Projection();
        await projection.TakeAsync(reading.Current);
        Assert.Equal(8, projection.Lines.Length);
        _ = await projection.CatchUpAsync(group);
    }

    [SimulatedFact]
    public async Task Positions_of_another_group_cluster_or_history_and_future_ones_are_refused()
    {
        var id = new ClusterId(3, 4);
        (FeedPosition formatted, FeedPosition foreign) = (await PositionInAsync(id), await PositionInAsync(new(5, 6)));
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1, o => o with { Cluster = id });
        Group group = (await cluster.OpenGroupAsync("test", static () => new Projection()))[1];
        await WriteAsync(group, 0, 2);
        FeedPosition own = (await new Projection().CatchUpAsync(group)).Position;

        Assert.Equal(own with { History = formatted.History, Term = formatted.Term }, formatted);
        FeedPosition[] positions =
        [
            formatted, formatted with { Term = own.Term }, formatted with { History = 0 }, foreign,
            own with { Group = 2 }, own with { Term = 9 }, new FeedPosition(0, 0, 1),
        ];
        foreach (FeedPosition position in positions)
        {
            Assert.Equal(RefusalCode.ForeignFeedPosition, await RefusalAsync(group, position));
        }

        Assert.Equal(RefusalCode.FutureFeedPosition, await RefusalAsync(group, own with { Index = ulong.MaxValue }));

        static async Task<FeedPosition> PositionInAsync(ClusterId id)
        {
            await using InMemoryCluster other = await InMemoryCluster.StartAsync(1, o => o with { Cluster = id });
            Group group = (await other.OpenGroupAsync("test", static () => new Projection()))[1];
            await WriteAsync(group, 0, 2);
            return (await new Projection().CatchUpAsync(group)).Position;
        }
    }

    [SimulatedFact]
    public async Task A_waiting_consumer_ends_when_it_is_cancelled_or_the_engine_closes()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("test", static () => new Projection()))[1];
        using var stop = new CancellationTokenSource();
        await using IAsyncEnumerator<FeedItem> cancelled = group.ReadFeedAsync().GetAsyncEnumerator(stop.Token);
        await using IAsyncEnumerator<FeedItem> closed = group.ReadFeedAsync().GetAsyncEnumerator();
        await WriteAsync(group, 0, 1);
        Assert.True(await cancelled.MoveNextAsync() && await closed.MoveNextAsync());
        (Task first, Task second) = (cancelled.MoveNextAsync().AsTask(), closed.MoveNextAsync().AsTask());

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first.Within(Cluster.Patience));
        await cluster[1].DisposeAsync();
        FeedException error = await Assert.ThrowsAsync<FeedException>(() => second.Within(Cluster.Patience));
        Assert.Equal(RefusalCode.Closing, error.Refusal.Code);
        Assert.Equal(RefusalCode.Closing, await RefusalAsync(group, default));
    }

    [Theory]
    [InlineData("")]
    [InlineData("1-2-3")]
    [InlineData("1-2-3-4")]
    [InlineData("1-2-3-000000000000000g")]
    [InlineData("1-2--3-0000000000000000")]
    [InlineData("1-2-+3-0000000000000000")]
    [InlineData("4294967296-2-3-0000000000000000")]
    public void A_malformed_position_is_not_parsed(string text) => Assert.False(FeedPosition.TryParse(text, out _));

    [Fact]
    public void Suppressed_entries_beyond_the_limit_become_unknown()
    {
        var suppressed = new IndexRuns();
        const ulong Last = (2 * IndexRuns.RunsMax) + 2;
        for (ulong index = 2; index <= Last; index += 2)
        {
            suppressed.Add(index, trimmed: 0);
        }

        Assert.Equal((ulong)IndexRuns.RunsMax, suppressed.KnownAfter);
        ulong[] runs = suppressed.Within(Last - 3, Last);
        Assert.Equal([Last - 2, Last - 1, Last, Last + 1], runs);
        Assert.True(IndexRuns.Contains(runs, Last - 2) && !IndexRuns.Contains(runs, Last - 1));
    }

    /// <summary>Commits empty, small, compressible and large commands, each twice under its key.</summary>
    private static async Task WriteAsync(Group group, int from, int to)
    {
        for (int i = from; i < to; i++)
        {
            byte[] command = (i % 4) switch
            {
                0 => RecordingMachine.Command((ulong)i),
                1 => [.. Enumerable.Repeat((byte)i, 100_000)],
                2 => RecordingMachine.Command((ulong)i, 200_000),
                _ => [],
            };
            _ = await Projection.CommitAsync(group, command, (ulong)i);
            Assert.True((await Projection.CommitAsync(group, command, (ulong)i)).IsRepeat);
        }
    }

    private static async Task FollowAsync(Group group, Projection projection, int commands)
    {
        using var timeout = new CancellationTokenSource(3 * Cluster.Patience);
        await foreach (FeedItem item in group.ReadFeedAsync().WithCancellation(timeout.Token))
        {
            await projection.TakeAsync(item);
            if (projection.Lines.Length == commands)
            {
                return;
            }
        }
    }

    private static async Task<RefusalCode> RefusalAsync(Group group, FeedPosition position)
    {
        await using IAsyncEnumerator<FeedItem> items = group.ReadFeedAsync(position, false).GetAsyncEnumerator();
        return (await Assert.ThrowsAsync<FeedException>(() => items.MoveNextAsync().AsTask())).Refusal.Code;
    }
}
