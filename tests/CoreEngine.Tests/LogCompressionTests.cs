// Goal: where no snapshot lets go of the log, its old segments are compressed while the engine serves, and everything
// is read back from them. Method: engines on real disks; one that was away gets the whole log, and all start again.
using System;
using System.Buffers.Binary;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class LogCompressionTests
{
    private static readonly GroupOptions Options = GroupOptions.Raft() with
    {
        CompressCommands = false,
        Snapshots = new SnapshotOptions { LogBytes = 0, Age = TimeSpan.Zero },
    };

    [Fact]
    public async Task Old_segments_shrink_and_are_read_by_a_late_replica_and_after_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { UncompressedLogBytes = 1024 * 1024 }, group: Options);
        await cluster.LeaderAsync();
        await cluster.StopAsync(3);
        await cluster.LeaderAsync();
        ulong count = 0;
        var watch = Stopwatch.StartNew();
        while (Compressed(cluster, 1) < 4 || Compressed(cluster, 2) < 4)
        {
            Assert.True(watch.Elapsed < Cluster.Patience, "no segment is ever compressed");
            await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => CommitAsync(cluster, ++count)));
        }

        await cluster.StartAsync(3);
        Receipt last = await cluster.CommitAsync(++count, replica: 3);
        await CheckAsync(cluster, 3, last);
        foreach (uint replica in new uint[] { 1, 2, 3 })
        {
            await cluster.StopAsync(replica);
        }

        foreach (uint replica in new uint[] { 1, 2, 3 })
        {
            await cluster.StartAsync(replica);
        }

        // Until one leads, all of the long log counts as undecided, and nothing more is taken.
        await cluster.LeaderAsync();
        last = await cluster.CommitAsync(++count);
        await CheckAsync(cluster, 1, last);
        await CheckAsync(cluster, 2, last);
    }

    /// <summary>A long command that shrinks.</summary>
    private static async Task CommitAsync(Cluster cluster, ulong head)
    {
        byte[] command = new byte[16 * 1024];
        command.AsSpan().Fill((byte)(head % 251));
        BinaryPrimitives.WriteUInt64LittleEndian(command, head);
        Receipt receipt = await cluster.Group(1).ProposeAsync(command);
        Assert.True(receipt.Outcome == Outcome.Committed, $"{receipt}");
    }

    private static ulong Compressed(Cluster cluster, uint replica) =>
        cluster.Engine(replica).Host.Loop.Shard.Log.Compression.Segments;

    /// <summary>The machine has taken in every command there ever was, in the one order.</summary>
    private static async Task CheckAsync(Cluster cluster, uint replica, Receipt last)
    {
        QueryResult<ulong> digest = await cluster.Group(replica).QueryAsync<RecordingMachine, ulong, ulong>(
            static (machine, index) => machine.Heads[index], last.Coordinate.Index);
        Assert.True(digest.Point.IsGranted, $"{digest.Point}");

        // The other replica must have stopped applying before its state is enumerated.
        Assert.True((await cluster.Group(replica == 1 ? 2u : 1u).ReadAsync(Read.Linearizable)).IsGranted);
        RecordingMachine other = cluster.Machine(replica == 1 ? 2u : 1u);
        Assert.All(other.Heads, head => Assert.Equal(head.Value, cluster.Machine(replica).Heads[head.Key]));
        Assert.True(other.Heads.Count > 64 * 4, $"{other.Heads.Count} commands");
    }
}
