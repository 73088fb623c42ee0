// Goal: large commands are stored and sent compressed, and no machine can tell. Method: engines on loopback whose
// records are looked at in memory; then single batches with many compressed commands, held all at once and read twice.
using System;
using System.Buffers.Binary;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class CommandPackingTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Large_commands_are_stored_compressed_and_machines_see_them_as_proposed()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        await cluster.LeaderAsync();

        // A replica compresses only after it has learned that the first configuration is committed.
        ulong last = (await cluster.CommitAsync(0)).Coordinate.Index;
        await SameStates(cluster, last);
        for (uint replica = 1; replica <= 3; replica++)
        {
            // One of them leads, the others hand on.
            byte[] command = Text(60_000, replica);
            byte[] reply = new byte[RecordingMachine.ReplyBytesMax];
            Receipt receipt = await cluster.Group(replica).ProposeAsync(command, reply);
            Assert.True(receipt.Outcome == Outcome.Committed, receipt.ToString());
            Assert.True(reply.AsSpan().SequenceEqual(command.AsSpan(0, reply.Length)));
            last = receipt.Coordinate.Index;
            RecordHeader header = HeaderOf(cluster, replica, last);
            Assert.Equal(PackedHead.Codec, header.Codec);
            Assert.InRange(header.BodyLength, 1, command.Length / 2);
        }

        last = (await cluster.CommitAsync(9, 100)).Coordinate.Index;
        Assert.Equal(0, HeaderOf(cluster, 1, last).Codec);
        await SameStates(cluster, last);

        // From the log again: nobody has proposed here.
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await SameStates(cluster, last);
    }

    [SimulatedTheory]
    [InlineData(2, true, 0)]
    [InlineData(3, false, 0)]
    [InlineData(3, true, PackedHead.Codec)]
    public async Task Commands_stay_plain_for_an_older_member_and_where_the_host_wants_it(
        int level, bool isWanted, byte codec)
    {
        GroupOptions group = GroupOptions.Raft() with { CompressCommands = isWanted };
        await using Cluster cluster = await Cluster.OpenAsync(
            1, options => options with { FeatureLevel = level }, group: group);
        await cluster.LeaderAsync();
        Receipt receipt = await cluster.Group(1).ProposeAsync(Text(20_000, 1));
        Assert.Equal(codec, HeaderOf(cluster, 1, receipt.Coordinate.Index).Codec);
        byte[] noise = new byte[20_000];
        new Random(1).NextBytes(noise);
        receipt = await cluster.Group(1).ProposeAsync(noise);
        Assert.Equal(0, HeaderOf(cluster, 1, receipt.Coordinate.Index).Codec);
    }

    [SimulatedFact]
    public async Task Compression_pauses_after_incompressible_commands_and_resumes()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.LeaderAsync();
        await cluster.CommitAsync(0);
        byte[] noise = new byte[20_000];
        new Random(1).NextBytes(noise);
        for (uint i = 1; i <= 3 * CommandCompressor.ProbePeriod; i++)
        {
            byte[] command = i <= CommandCompressor.ProbePeriod ? noise : Text(20_000, i);
            Receipt receipt = await cluster.Group(1).ProposeAsync(command);
            Assert.Equal(
                i < 2 * CommandCompressor.ProbePeriod ? 0 : PackedHead.Codec,
                HeaderOf(cluster, 1, receipt.Coordinate.Index).Codec);
        }
    }

    [SimulatedFact]
    public async Task A_compressed_command_that_comes_back_from_a_leader_which_gives_way_is_still_the_same()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        uint leader = await cluster.LeaderAsync();
        using var ending = new CancellationTokenSource();
        Task<int>[] hosts = [.. Enumerable.Range(1, 12).Select(i => ProposeAsync(cluster, (uint)i, ending.Token))];
        for (int i = 0; i < 20; i++)
        {
            TransferResult moved = await cluster.Group(leader).TransferLeadershipAsync(
                (leader % 3) + 1, Cluster.Patience);
            leader = moved.IsDone ? moved.Leader : await cluster.LeaderAsync();
        }

        await ending.CancelAsync();
        Assert.True((await Task.WhenAll(hosts)).Sum() > 0);
    }

    [Fact]
    public void All_commands_of_a_batch_stay_while_it_does_and_nothing_is_allocated_for_them()
    {
        byte[][] commands = [.. Enumerable.Range(1, 12).Select(i => Text(5000 * i, (uint)i))];
        byte[] records = [.. commands.SelectMany((command, i) => RecordOf((ulong)i + 1, command))];
        var progress = new BatchProgress();
        var batch = new CommittedBatch(records, 1, commands.Length, progress);
        CommittedBatch.Enumerator first = batch.GetEnumerator();
        Assert.True(first.MoveNext());
        ReadOnlySpan<byte> held = first.Current.Command;
        for (int round = 0; round < 3; round++)
        {
            int place = 0;
            foreach (CommittedEntry entry in batch)
            {
                Assert.True(entry.Command.SequenceEqual(commands[place++]));
            }

            Assert.Equal(commands.Length, place);
            Assert.True(held.SequenceEqual(commands[0]));
        }

        long bytes = 0;
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            for (int round = 0; round < 100; round++)
            {
                progress.Restored.Clear();
                foreach (CommittedEntry entry in new CommittedBatch(records, 1, commands.Length, progress))
                {
                    bytes += entry.Command.Length;
                }
            }
        }));
        Assert.Equal(0, bytes % (100 * commands.Sum(static command => (long)command.Length)));
        Assert.NotEqual(0, bytes);
    }

    [Fact]
    public void A_changed_block_is_never_shown()
    {
        byte[] record = RecordOf(1, Text(50_000, 1));
        RecordHeader header = RecordHeader.Read(record);
        for (int place = RecordHeader.Bytes + EntryCodec.StampBytes; place < header.BodyLength; place += 13)
        {
            byte[] changed = [.. record];
            changed[place] ^= 4;
            Assert.ThrowsAny<Exception>(() =>
            {
                foreach (CommittedEntry entry in new CommittedBatch(changed, 1, 1, new BatchProgress()))
                {
                    _ = entry.Index;
                }
            });
        }
    }

    /// <summary>One command after the other at one of the replicas, until the end.</summary>
    /// <returns>How many were committed, and came back as they were proposed.</returns>
    private static async Task<int> ProposeAsync(Cluster cluster, uint host, CancellationToken ending)
    {
        int committed = 0;
        byte[] reply = new byte[RecordingMachine.ReplyBytesMax];
        for (uint i = 1; !ending.IsCancellationRequested; i++)
        {
            byte[] command = Text(CommandCompressor.BytesMin, (host << 16) + i);
            Receipt receipt = await cluster.Group((host % 3) + 1).ProposeAsync(command, reply, CancellationToken.None);
            if (receipt.Outcome == Outcome.Committed)
            {
                committed++;
                Assert.Equal(command[..reply.Length], reply);
            }
        }

        return committed;
    }

    private static byte[] RecordOf(ulong index, byte[] command)
    {
        byte[] packed = CommandCompressor.TryPack(command, out int length)!;
        byte[] record = new byte[EntryCodec.RecordSize(EntryFlags.None, length)];
        EntryCodec.Write(record, 1, index, 1, 7, EntryFlags.Packed, default(EntryOrigin), packed.AsSpan(0, length));
        return record;
    }

    private static RecordHeader HeaderOf(Cluster cluster, uint replica, ulong index) =>
        RecordHeader.Read(cluster.Runtime(replica).Suffix.Record(index));

    private static async Task SameStates(Cluster cluster, ulong index)
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            await cluster.Group(replica).WaitAsync(Frontier.Applied, index).Within(Cluster.Patience);
        }

        Assert.Equal(cluster.Machine(1).StateDigest, cluster.Machine(2).StateDigest);
        Assert.Equal(cluster.Machine(1).StateDigest, cluster.Machine(3).StateDigest);
    }

    /// <summary>Text as people write it, more or less: it shrinks to about a third.</summary>
    private static byte[] Text(int length, uint seed)
    {
        var random = new Random((int)seed);
        byte[] text = new byte[length];
        for (int i = 8; i < length; i++)
        {
            text[i] = i > 200 && random.Next(12) != 0 ? text[i - 150] : (byte)random.Next('a', 'z');
        }

        BinaryPrimitives.WriteUInt64LittleEndian(text, seed);
        return text;
    }
}
