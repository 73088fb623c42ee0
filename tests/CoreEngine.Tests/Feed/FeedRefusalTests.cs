using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Feed;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Feed;

// Goal: a feed that cannot continue without a gap, or has too many consumers, says so and harms nothing else.
public sealed class FeedRefusalTests : IDisposable
{
    private const int CommandBytes = 128 * 1024;
    private const int ConsumersMax = 4096;

    private readonly ScratchDirectory _scratch = new();

    private string Data => _scratch.Sub("data");

    public void Dispose() => _scratch.Dispose();

    [SimulatedFact]
    public async Task A_consumer_cannot_continue_after_part_of_a_snapshot()
    {
        await using Engine engine = await OpenAsync();
        var options = new GroupOptions { Snapshots = new SnapshotOptions { KeptLogBytes = 0 } };
        Group group = await engine.OpenGroupAsync("test", new Projection(), options);
        await WriteAsync(group);
        Assert.True((await group.SnapshotAsync()).IsTaken);
        await UntilAsync(() => group.Frontiers.Trimmed > 1);
        await CorruptAsync(Directory.GetFiles(Data, "snap-*").Single(), 20 * CommandBytes);

        await using IAsyncEnumerator<FeedItem> feed = group.ReadFeedAsync(follow: false).GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        await RefusedAsync(RefusalCode.FeedSnapshotLost, feed.Current.Snapshot!.CopyToAsync(Stream.Null));
        await RefusedAsync(RefusalCode.FeedSnapshotLost, feed.MoveNextAsync().AsTask());

        _ = await Projection.CommitAsync(group, RecordingMachine.Command(0), 0);
        Assert.True((await group.SnapshotAsync()).IsTaken);
        Assert.Equal(1, (await new Projection().CatchUpAsync(group)).Snapshots);
    }

    [SimulatedFact]
    public async Task A_corrupt_entry_ends_the_feed_of_a_machine_without_snapshots()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new StatelessMachine(), new GroupOptions());
        await WriteAsync(group);
        string oldest = LogFormat.SegmentName(engine.Host.Loop.Shard.Log.Segments.Oldest.Sequence);
        await CorruptAsync(Path.Combine(Data, oldest), 4 * CommandBytes);

        await RefusedAsync(RefusalCode.FeedUnreadable, group.ReadFeedAsync(follow: false).CountAsync().AsTask());
        Assert.Equal(Outcome.Committed, (await group.ProposeAsync(RecordingMachine.Command(0))).Outcome);
    }

    [SimulatedFact]
    public async Task One_consumer_too_many_is_refused_and_the_others_are_served()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), new GroupOptions());
        Receipt first = await Projection.CommitAsync(group, RecordingMachine.Command(1), 1);
        var after = new FeedPosition(group.Number, 0, first.Coordinate.Index);
        using var timeout = CancelledAfter(Cluster.Patience);
        List<Task<FeedItem>> consumers =
        [
            .. Enumerable.Range(0, ConsumersMax + 1)
                .Select(_ => group.ReadFeedAsync(after, follow: true, timeout.Token).FirstAsync().AsTask()),
        ];

        Task<FeedItem> refused = await Task.WhenAny(consumers);
        await RefusedAsync(RefusalCode.TooManyFeedConsumers, refused);
        Receipt second = await Projection.CommitAsync(group, RecordingMachine.Command(2), 2);
        FeedItem[] served = await Task.WhenAll(consumers.Except([refused]));
        Assert.Equal(ConsumersMax, served.Count(item => item.Index == second.Coordinate.Index));
    }

    [Fact]
    public async Task A_busy_consumer_keeps_its_place_and_a_dropped_one_loses_it()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), new GroupOptions());
        _ = await Projection.CommitAsync(group, RecordingMachine.Command(1), 1);
        IAsyncEnumerable<FeedItem> feed = group.ReadFeedAsync();
        await using IAsyncEnumerator<FeedItem> first = feed.GetAsyncEnumerator();
        Assert.True(await first.MoveNextAsync());
        IAsyncEnumerator<FeedItem>[] others =
            [.. Enumerable.Range(1, ConsumersMax - 1).Select(_ => feed.GetAsyncEnumerator())];
        _ = await Task.WhenAll(others.Select(static other => other.MoveNextAsync().AsTask()));

        await RefusedAsync(RefusalCode.TooManyFeedConsumers, feed.FirstAsync().AsTask());
        ValueTask<bool> next = first.MoveNextAsync();
        _ = await Projection.CommitAsync(group, RecordingMachine.Command(2), 2);
        Assert.True(await next);

        Array.Clear(others);
        await UntilAsync(() =>
        {
            GC.Collect();
            return GroupFeed.Of(group.Runtime)!.Measure().Consumers < ConsumersMax;
        });
        Assert.Equal(RecordingMachine.Command(1), (await feed.FirstAsync()).Command.ToArray());
    }

    [SimulatedFact]
    public async Task The_lag_is_that_of_the_slowest_consumer()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), new GroupOptions());
        for (ulong key = 1; key <= 5; key++)
        {
            Assert.Equal(Outcome.Committed, (await group.ProposeAsync(RecordingMachine.Command(key))).Outcome);
        }

        await using IAsyncEnumerator<FeedItem> fast = group.ReadFeedAsync().GetAsyncEnumerator();
        await using (IAsyncEnumerator<FeedItem> slow = group.ReadFeedAsync().GetAsyncEnumerator())
        {
            Assert.True(await slow.MoveNextAsync() && await fast.MoveNextAsync() && await fast.MoveNextAsync());
            await UntilAsync(() => GroupFeed.Of(group.Runtime)!.Measure() == (2, 4));
        }

        Assert.Equal((1, 3), GroupFeed.Of(group.Runtime)!.Measure());
    }

    private static async Task RefusedAsync(RefusalCode expected, Task call) => Assert.Equal(
        expected, (await Assert.ThrowsAsync<FeedException>(() => call.Within(Cluster.Patience))).Refusal.Code);

    private static async Task WriteAsync(Group group)
    {
        for (ulong key = 1; key <= 24; key++)
        {
            _ = await Projection.CommitAsync(group, RecordingMachine.Command(key, CommandBytes), key);
        }
    }

    private static async Task CorruptAsync(string path, long offset)
    {
        using var file = File.OpenHandle(
            path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, FileOptions.WriteThrough);
        await RandomAccess.WriteAsync(file, new byte[100], offset);
    }

    private ValueTask<Engine> OpenAsync()
    {
        HostProcess.Format(Data);
        return Engine.OpenAsync(HostProcess.Options(Data) with { ScrubBytesPerSecond = 0 });
    }
}
