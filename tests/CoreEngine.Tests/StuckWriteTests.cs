using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.Documents;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>
/// Goal: a write that cannot commit stops no read. Method: three replicas are 40 ms apart. One is down, the disk of
/// another takes no more writes, and then writes are tried.
/// </summary>
[Trait("Category", "Slow")]
public sealed class StuckWriteTests
{
    public enum Role
    {
        Leader,
        Follower,
    }

    [SimulatedTheory]
    [InlineData(Role.Follower, Role.Follower, 1)]
    [InlineData(Role.Follower, Role.Follower, 400)]
    [InlineData(Role.Follower, Role.Leader, 400)]
    [InlineData(Role.Leader, Role.Follower, 1)]
    [InlineData(Role.Leader, Role.Leader, 400)]
    public async Task Reads_continue_while_a_disk_hangs(Role disk, Role writer, int writes)
    {
        await using Cluster cluster = await OpenAsync();
        uint[] running = await StopOneAsync(cluster);
        VolumeOf(cluster, running[(int)disk]).IsStalled = true;
        for (int i = 0; i < writes; i++)
        {
            _ = cluster.Group(running[(int)writer]).ProposeAsync(RecordingMachine.Command(2, 60_000)).AsTask();
            await Ambient.Delay(1);
        }

        await ReadAsync(cluster, running);
        VolumeOf(cluster, running[(int)disk]).IsStalled = false;
        await UntilAsync(async () => (await cluster.Group(running[1]).ProposeAsync(RecordingMachine.Command(3))).Outcome
            == Outcome.Committed);
    }

    [SimulatedFact]
    public async Task Reads_continue_while_the_writers_disk_is_full()
    {
        await using Cluster cluster = await OpenAsync();
        uint[] running = await StopOneAsync(cluster);
        VolumeOf(cluster, running[1]).FreeBytes = 0;
        while ((await cluster.Group(running[1]).ProposeAsync(RecordingMachine.Command(2, 30_000))).Outcome
            == Outcome.Committed)
        {
            Assert.False(cluster.Timeout.IsCancellationRequested);
        }

        await ReadAsync(cluster, running);
    }

    [SimulatedTheory]
    [InlineData(Role.Leader)]
    [InlineData(Role.Follower)]
    public async Task A_document_is_read_while_an_ordered_change_is_stuck(Role reader)
    {
        await using Cluster cluster = await OpenAsync();
        Document[] documents = await DocumentSteps.OpenAsync(cluster, 3, cluster.Timeout);
        Assert.Equal(3, (await documents[0].Set("items").AddAsync("a", 3)).Copies);
        uint leader = await cluster.LeaderAsync();
        _ = await documents[0].Control.TransferLeadershipAsync(leader, Cluster.Patience);
        uint[] running = await StopOneAsync(cluster);
        Assert.Equal(leader, documents[leader - 1].Control.Status.Leader);
        VolumeOf(cluster, running[1]).IsStalled = true;
        Document stuck = documents[running[1] - 1];
        _ = stuck.CommitInOrderAsync(new DocumentChange().Add(stuck.Set("items"), "b"), static _ => true).AsTask();
        _ = stuck.Set("items").AddAsync("c").AsTask();
        await Ambient.Delay(3000);

        DocumentSet items = documents[running[(int)reader] - 1].Set("items");
        foreach (DocumentRead level in new[] { default, DocumentRead.Quorum(2) })
        {
            var read = await items.ReadAsync(level).AsTask().Within(Cluster.Patience);
            Assert.True(read.IsGranted, $"{level}: {read.Refusal}");
        }

        Assert.True((await documents[running[(int)reader] - 1].Control.ReadAsync(Read.Linearizable)).IsGranted);
        VolumeOf(cluster, running[1]).IsStalled = false;
    }

    private static Volume VolumeOf(Cluster cluster, uint replica) =>
        VirtualEnvironment.Current.VolumeAt(cluster.Directory(replica));

    private static async Task<Cluster> OpenAsync()
    {
        var cluster = Cluster.Unformatted(3, DocumentSteps.QuickClose);
        foreach (uint replica in cluster.Replicas)
        {
            _ = VolumeOf(cluster, replica);
            VirtualEnvironment.Current.Network.MachineAt(cluster.Address(replica)).Delay =
                TimeSpan.FromMilliseconds(20);
            cluster.Format(replica);
            await cluster.StartAsync(replica);
        }

        return cluster;
    }

    /// <returns>The leader and the follower that still run.</returns>
    private static async Task<uint[]> StopOneAsync(Cluster cluster)
    {
        uint leader = await cluster.LeaderAsync();
        uint[] followers = [.. cluster.Replicas.Where(id => id != leader)];
        await Ambient.Delay(2000);
        await cluster.StopAsync(followers[1]);
        _ = await cluster.CommitAsync(1, replica: followers[0]);
        return [leader, followers[0]];
    }

    /// <summary>Reads at every level that needs the leader, until all timeouts of the writes have passed.</summary>
    private static async Task ReadAsync(Cluster cluster, uint[] running)
    {
        Read[] levels = [Read.Linearizable, Read.Stale(TimeSpan.FromSeconds(1))];
        List<string> refusals = [];
        for (long endMs = Ambient.TickCount + 20_000; Ambient.TickCount < endMs; await Ambient.Delay(200))
        {
            foreach ((uint replica, Read level) in running.SelectMany(id => levels.Select(level => (id, level))))
            {
                ReadResult read = await cluster.Group(replica).ReadAsync(level);
                refusals.AddRange(read.IsGranted ? [] : [$"{level.Level} at replica {replica}: {read.Refusal.Code}"]);
            }
        }

        Assert.Empty(refusals);
    }
}
