using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Lifecycle.Steps;

namespace CoreEngine.Tests.Lifecycle;

public class DeleteTests
{
    [SimulatedFact]
    public async Task Deletion_frees_the_disk_beside_a_closed_group_and_outlives_its_segment()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Engine engine = cluster.Engine(1);
        await CommitAsync(cluster.Group(1), 1);
        await engine.CloseGroupAsync(1).Soon();
        Group large = await FillAsync(2);
        string snapshot = Assert.Single(Files("snap-*"));
        byte[] saved = await File.ReadAllBytesAsync(snapshot);
        Assert.InRange(Files("seg-*").Length, 16, int.MaxValue);

        await Task.WhenAll(engine.DeleteGroupAsync(2), engine.CloseGroupAsync(2), engine.DeleteGroupAsync(2)).Soon();
        Assert.Null(await large.Stopped.Soon());
        Assert.Empty(Files("snap-*"));
        await UntilAsync(() => Files("seg-*").Length <= 12);

        string[] withTombstone = Files("seg-*");
        _ = await FillAsync(3);
        await engine.DeleteGroupAsync(3).Soon();
        await UntilAsync(() => !Files("seg-*").Intersect(withTombstone).Any());
        await AssertAppliedAsync(await OpenAsync(engine), 1);

        // As if the process had crashed between the tombstone and the deletion of the snapshot.
        await cluster.StopAsync(1);
        await File.WriteAllBytesAsync(snapshot, saved);
        await cluster.StartAsync(1);
        await UntilAsync(() => !File.Exists(snapshot));
        await Assert.ThrowsAsync<EngineOpenException>(() => OpenAsync(cluster.Engine(1), 2));
        Assert.Equal([new StoredGroup(1, "test", true)], await cluster.Engine(1).ListGroupsAsync().Soon());
        await AssertAppliedAsync(cluster.Group(1), 1);

        string[] Files(string pattern) => Directory.GetFiles(cluster.Directory(1), pattern);

        async Task<Group> FillAsync(uint id)
        {
            var options = new GroupOptions { Group = id, Snapshots = new() { LogBytes = 0 } };
            Group group = await engine.OpenGroupAsync($"test{id}", new RecordingMachine(), options);
            for (ulong head = 1; head <= 36; head++)
            {
                await CommitAsync(group, head, 480_000);
                Assert.True(head > 1 || (await group.SnapshotAsync()).IsTaken);
            }

            return group;
        }
    }

    [Fact]
    public async Task A_closed_group_does_not_keep_its_state_machine_in_memory()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        WeakReference machine = await UseAndCloseAsync(cluster[1]);
        using var timeout = CancelledAfter(Cluster.Patience);
        while (machine.IsAlive)
        {
            await Ambient.Delay(500, timeout.Token);
            GC.Collect();
        }

        await AssertAppliedAsync(await OpenAsync(cluster[1]), 1);

        static async Task<WeakReference> UseAndCloseAsync(Engine engine)
        {
            var used = new RecordingMachine { InlineSafe = false };
            Group group = await OpenAsync(engine, 1, used);
            await CommitAsync(group, 1);
            await AssertAppliedAsync(group, 1);
            Assert.True((await group.SnapshotAsync()).IsTaken);
            await engine.CloseGroupAsync(1).Soon();
            return new WeakReference(used);
        }
    }

    [SimulatedFact]
    public async Task Groups_are_listed_across_shards_and_documents_are_left_alone()
    {
        await using var cluster = await InMemoryCluster.StartAsync(2, static options => options with { Shards = 2 });
        await Task.WhenAll(new uint[] { 1, 2 }.Select(
            id => cluster[id].OpenDocumentAsync("notes", new DocumentOptions { Number = 9 }).AsTask())).Soon();
        Engine engine = cluster[1];
        Group[] groups = await Task.WhenAll(OpenAsync(engine, 1), OpenAsync(engine, 2), OpenAsync(engine, 3));
        await engine.CloseGroupAsync(2).Soon();
        await engine.DeleteGroupAsync(3).Soon();
        Assert.Same(groups[0], Assert.Single(engine.Groups));
        Assert.Equal([new(1, "test", true), new StoredGroup(2, "test2", false)], await engine.ListGroupsAsync().Soon());
        await Assert.ThrowsAsync<ArgumentException>(() => engine.DeleteGroupAsync(9).Soon());

        engine = await cluster.RestartAsync(1);
        await engine.DeleteGroupAsync(1).Soon();
        await engine.DeleteGroupAsync(3).Soon();
        Assert.Equal([new StoredGroup(2, "test2", false)], await engine.ListGroupsAsync().Soon());
        foreach (uint id in new uint[] { 0, 4, 9 })
        {
            await Assert.ThrowsAsync<ArgumentException>(() => engine.DeleteGroupAsync(id).Soon());
        }

        foreach (int shard in new[] { 0, 1 })
        {
            await Assert.ThrowsAsync<EngineOpenException>(
                () => engine.OpenGroupAsync("x", new RecordingMachine(), new() { Group = 3, Shard = shard }).AsTask());
        }
    }
}
