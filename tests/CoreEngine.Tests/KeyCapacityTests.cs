using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public class KeyCapacityTests
{
    [Fact]
    public Task Replicas_with_different_settings_agree_on_the_capacity() => FillAsync(20_000, 32_768);

    [Fact]
    [Trait("Category", "Long")]
    public Task A_million_keys_and_their_replies_survive_a_snapshot_transfer() => FillAsync(1_000_000, 1_048_576);

    [Fact]
    public async Task Default_capacity_applies_while_a_member_lacks_the_feature_level()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3,
            static options => options.Replica == 3 ? options with { FeatureLevel = 3 } : options,
            group: new() { MaxIdempotencyKeys = 32_768 });
        await CommitAsync(cluster.Group(1), 0, Limits.IdempotencyKeysMax);
        Receipt full = await ProposeAsync(cluster.Group(1), Limits.IdempotencyKeysMax);
        Assert.Equal(new Refusal(RefusalCode.SessionsFull, Limits.IdempotencyKeysMax), full.Refusal);
    }

    [Fact]
    public async Task HotStuff_uses_the_capacity_and_ignores_a_replica_with_another_one()
    {
        await using var cluster = new SignedCluster
        {
            Group = static (id, options) => id == 4 ? options : options with { MaxIdempotencyKeys = 32_768 },
        };
        await cluster.StartAsync(1, 2, 3, 4);

        // One member may fill half of the table.
        await CommitAsync(cluster[1], 0, 16_384);
        Assert.Equal(RefusalCode.SessionsFull, (await ProposeAsync(cluster[1], 16_384)).Refusal.Code);
        Assert.Equal(0UL, cluster[4].Frontiers.Applied);
    }

    [Theory]
    [InlineData(int.MinValue)]
    [InlineData(16_383)]
    [InlineData(2_097_153)]
    [InlineData(int.MaxValue)]
    public void Capacity_out_of_range_is_rejected(int keys) => Assert.Contains(
        "from 16384 to 2097152",
        Assert.ThrowsAny<ArgumentException>(
            () => OptionsCheck.Verify("test", new GroupOptions { MaxIdempotencyKeys = keys })).Message,
        StringComparison.Ordinal);

    /// <summary>Only replica 1 keeps the setting. Replica 2 follows by the log, and replica 3 by a snapshot.</summary>
    private static async Task FillAsync(int setting, int capacity)
    {
        var plain = new GroupOptions { Snapshots = new() { KeptLogBytes = 0 } };
        await using Cluster cluster = await Cluster.OpenAsync(3, group: plain with { MaxIdempotencyKeys = setting });
        using var timeout = new CancellationTokenSource(Cluster.Patience);
        while (Enumerable.Range(1, 3).Any(id => cluster.Group((uint)id).FeatureLevel < FeatureLevels.KeyExpiry))
        {
            await Task.Delay(10, timeout.Token);
        }

        cluster.GroupOptions = plain;
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await cluster.StopAsync(3);
        await CommitAsync(cluster.Group(1), 0, capacity - 10);
        await CommitAsync(cluster.Group(2), capacity - 10, 10);
        Assert.True((await cluster.Group(1).SnapshotAsync()).IsTaken);
        Assert.True((await cluster.Group(2).SnapshotAsync()).IsTaken);
        await cluster.StartAsync(3);
        for (uint replica = 1; replica <= 3; replica++)
        {
            Group group = cluster.Group(replica);
            Assert.True((await ProposeAsync(group, 0)).IsRepeat);
            Assert.True((await ProposeAsync(group, capacity - 1)).IsRepeat);
            Assert.Equal(new(RefusalCode.SessionsFull, (ulong)capacity), (await ProposeAsync(group, capacity)).Refusal);
            Assert.Equal(capacity, cluster.Machine(replica).Heads.Count);
            Assert.Equal(cluster.Runtime(1).Sessions.Digest, group.Runtime.Sessions.Digest);
        }

        Assert.NotEqual(0, cluster.Runtime(3).Snapshots.Installed);
    }

    private static async Task CommitAsync(Group group, int first, int count)
    {
        foreach (int[] keys in Enumerable.Range(first, count).Chunk(4096))
        {
            Receipt[] receipts = await Task.WhenAll(keys.Select(key => ProposeAsync(group, key)));
            Assert.DoesNotContain(receipts, static receipt => receipt.Outcome != Outcome.Committed);
        }
    }

    /// <summary>Retries until the table has decided, and checks the reply, which echoes the command.</summary>
    private static async Task<Receipt> ProposeAsync(Group group, int id)
    {
        var key = new IdempotencyKey(1, (ulong)id, TimeSpan.FromDays(1));
        byte[] command = [.. BitConverter.GetBytes(~id), .. new byte[60]];
        byte[] reply = new byte[command.Length];
        long deadline = Environment.TickCount64 + (3 * (long)Cluster.Patience.TotalMilliseconds);
        Receipt receipt;
        while ((receipt = await group.ProposeAsync(command, key, reply))
            is { Outcome: not Outcome.Committed, Refusal.Code: not RefusalCode.SessionsFull })
        {
            Assert.Null(group.Fault);
            Assert.True(Environment.TickCount64 < deadline, receipt.ToString());
            await Task.Delay(50);
        }

        Assert.True(receipt.Outcome != Outcome.Committed || reply.AsSpan().SequenceEqual(command));
        return receipt;
    }
}
