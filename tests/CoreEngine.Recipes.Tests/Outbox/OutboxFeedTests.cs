using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

public class OutboxFeedTests
{
    [SimulatedFact]
    public async Task The_feed_gives_the_applications_commands_and_after_trimming_its_state()
    {
        var trimming = new GroupOptions { Snapshots = new SnapshotOptions { KeptLogBytes = 0 } };
        await using OutboxCluster cluster = await OutboxCluster.StartAsync(options: _ => trimming);
        Group group = cluster.Groups[1].Group;
        cluster.Dispatch(new DelegateSink(static _ => DeliveryResult.Applied));
        await cluster.SendAsync("a1", "b1", "a2");
        _ = await cluster.DrainAsync();
        _ = await group.ProposeAsync("not a command"u8);

        List<FeedItem> items = await group.ReadFeedAsync(follow: false).ToListAsync();
        var json = new PlainJson<Mail>();
        Assert.True(items.Count > 4, "the feed has no acknowledgement");
        Assert.Equal(
            [new("a", "a1"), new("b", "b1"), new Mail("a", "a2")],
            items.Select(item => OutboxFeed.TryGetCommand(item.Command, out ReadOnlyMemory<byte> command)
                ? json.Deserialize(command.Span)
                : null).OfType<Mail>());

        Assert.True((await group.SnapshotAsync()).IsTaken);
        await UntilAsync(() => group.Frontiers.Trimmed > 1);
        await using IAsyncEnumerator<FeedItem> feed = group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        Assert.Equal(
            ["a1", "b1", "a2"], await OutboxFeed.ReadStateAsync(feed.Current.Snapshot!, static () => new Mailer()));
    }

    [SimulatedFact]
    public async Task A_groups_own_state_machine_is_refused()
    {
        await using OutboxCluster cluster = await OutboxCluster.StartAsync();
        _ = await Assert.ThrowsAsync<ArgumentException>(
            "createMachine",
            () => OutboxFeed.ReadStateAsync(PipeReader.Create(Stream.Null), () => cluster.Groups[1].Machine));
    }

    [SimulatedFact]
    public Task A_foreign_snapshot_is_refused() => Assert.ThrowsAsync<InvalidDataException>(
        static () => OutboxFeed.ReadStateAsync(PipeReader.Create(new MemoryStream([1])), static () => new Mailer()));
}
