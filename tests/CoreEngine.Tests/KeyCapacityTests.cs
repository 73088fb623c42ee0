using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Shards;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public class KeyCapacityTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Replicas_with_different_settings_agree_on_the_capacity() => FillAsync(20_000, 32_768);

    [Fact]
    [Trait("Category", "Long")]
    public Task A_million_keys_and_their_replies_survive_a_snapshot_transfer() => FillAsync(1_000_000, 1_048_576);

    [SimulatedFact]
    public async Task A_first_burst_keeps_its_order_while_the_feature_level_cannot_rise()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options.Replica == 3 ? options with { FeatureLevel = 3 } : options);
        _ = await cluster.CommitAsync(1);
        Group group = cluster.Group(1);

        Receipt[] receipts = await Task.WhenAll(Enumerable.Range(0, Limits.IdempotencyKeysMax + 100).Select(id =>
            group.ProposeAsync(new byte[8], new IdempotencyKey(1, (ulong)id, TimeSpan.FromDays(1))).AsTask()));

        Assert.DoesNotContain(receipts, static receipt => receipt.Outcome != Outcome.Committed);
        ulong[] indexes = [.. receipts.Select(static receipt => receipt.Coordinate.Index)];
        Assert.Equal(indexes.Order(), indexes);
    }

    [SimulatedFact]
    public async Task Default_capacity_takes_a_first_burst_that_outruns_the_feature_level()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.CommitAsync(1);
        Assert.Equal(FeatureLevels.Newest, cluster.Group(1).FeatureLevel);
        await Task.WhenAll(Enumerable.Range(0, 12).Select(
            part => CommitAsync(cluster.Group(1 + (uint)(part % 3)), part * 4096, 4096)));
        Assert.Equal(FeatureLevels.Secrets, cluster.Group(1).FeatureLevel);
        Assert.True((await ProposeAsync(cluster.Group(1), 0)).IsRepeat);
        Assert.Equal(2_097_152 - (12 * 4096), cluster.Runtime(1).Sessions.Keys!.Free);
    }

    [Fact]
    public async Task Default_capacity_grows_only_as_far_as_every_member_confirms()
    {
        // Scale 10 needs 2,304 MiB. Scale 8 leaves 1,724 MiB for the heap of the other tests.
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { MemoryBudgetBytes = options.Replica == 3 ? 2300L << 20 : 1L << 40 });
        await CommitAsync(cluster.Group(1), 0, 1);
        async Task<bool> OfferAsync(uint replica, int scale)
        {
            Engine engine = cluster.Engine(replica);
            await new KeyTableGrowth(engine.Host, engine.Calls).OfferAsync(cluster.Runtime(replica), scale);
            return cluster.Runtime(replica).Sessions.GrownKeyScale == scale;
        }

        Assert.False(await OfferAsync(1, 10));
        foreach (uint replica in cluster.Replicas)
        {
            await UntilAsync(() => OfferAsync(replica, 8), timeout: Cluster.Patience);
        }

        await AwaitScaleAsync(cluster, 8);
        await cluster.StopAsync(3);
        Assert.False(await OfferAsync(1, 9));
        await cluster.StartAsync(3);
        await AwaitScaleAsync(cluster, 8);
    }

    [Fact]
    public async Task Default_capacity_does_not_grow_into_memory_that_the_application_uses()
    {
        // Scale 8 needs 576 MiB. A typed state is like this array: it reports no size.
        await using Cluster cluster =
            await Cluster.OpenAsync(1, static options => options with { MemoryBudgetBytes = 580L << 20 });
        await CommitAsync(cluster.Group(1), 0, 1);
        byte[] state = new byte[8 << 20];
        GC.Collect();

        Engine engine = cluster.Engine(1);
        await new KeyTableGrowth(engine.Host, engine.Calls).OfferAsync(cluster.Runtime(1), 8);

        Assert.Equal(0, cluster.Runtime(1).Sessions.GrownKeyScale);
        GC.KeepAlive(state);
    }

    [Fact]
    public async Task Groups_are_not_granted_the_same_memory()
    {
        // Enough for one table of the largest size and the other tests' heap, but not for two.
        await using Cluster cluster =
            await Cluster.OpenAsync(1, static options => options with { MemoryBudgetBytes = 4600L << 20 });
        Engine engine = cluster.Engine(1);
        Group other = await engine.OpenGroupAsync("other", new RecordingMachine(), new() { Group = 2 });
        await CommitAsync(cluster.Group(1), 0, 1);
        await CommitAsync(other, 0, 1);
        var growth = new KeyTableGrowth(engine.Host, engine.Calls);
        await growth.OfferAsync(cluster.Runtime(1), 10);
        await growth.OfferAsync(other.Runtime, 10);
        Assert.Equal((10, 0), (cluster.Runtime(1).Sessions.GrownKeyScale, other.Runtime.Sessions.GrownKeyScale));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Default_capacity_doubles_when_it_is_half_used()
    {
        await using Cluster cluster =
            await Cluster.OpenAsync(2, static options => options with { MemoryBudgetBytes = 1L << 40 });
        await CommitAsync(cluster.Group(1), 0, 1_048_576);
        Assert.Equal(FeatureLevels.Secrets, cluster.Group(1).FeatureLevel);
        await CommitAsync(cluster.Group(1), 1_048_576, 1);
        await AwaitScaleAsync(cluster, 8);
    }

    [SimulatedFact]
    public async Task Largest_capacity_raises_the_level_and_survives_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, group: new() { MaxIdempotencyKeys = 16_000_000 });
        await UntilAsync(() => cluster.Group(1).FeatureLevel == FeatureLevels.Releases, timeout: Cluster.Patience);
        await CommitAsync(cluster.Group(1), 0, 10_000);
        Assert.True((await cluster.Group(1).SnapshotAsync()).IsTaken);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        Assert.True((await ProposeAsync(cluster.Group(1), 9_999)).IsRepeat);
        Assert.Equal(16_777_216 - 10_000, cluster.Runtime(1).Sessions.Keys!.Free);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Nearly_full_table_is_a_problem_until_its_keys_expire_even_in_an_idle_group()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, group: new() { MaxIdempotencyKeys = 16_384 });
        string? Problem() => cluster.Runtime(1).Context.Problems.GetValueOrDefault(LogEvent.KeyTableFilling);
        await CommitAsync(cluster.Group(1), 0, 12_000);
        Assert.Null(Problem());

        var retention = TimeSpan.FromSeconds(8);
        byte[] command = new byte[8];
        Receipt[] brief = await Task.WhenAll(Enumerable.Range(0, 4_000).Select(id =>
            cluster.Group(1).ProposeAsync(command, new IdempotencyKey(2, (ulong)id, retention)).AsTask()));
        Assert.All(brief, static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
        string? problem = null;
        await UntilAsync(() => (problem = Problem()) is not null, timeout: Cluster.Patience);
        Assert.Contains("MaxIdempotencyKeys", problem, StringComparison.Ordinal);
        await UntilAsync(() => Problem() is null, timeout: Cluster.Patience);
        Assert.Equal(16_000, cluster.Runtime(1).Sessions.Keys!.Count);
    }

    [SimulatedFact]
    public async Task HotStuff_uses_the_capacity_and_ignores_a_replica_with_another_one()
    {
        await using var cluster = new SignedCluster
        {
            ChangeGroup = static (id, options) => id == 4 ? options : options with { MaxIdempotencyKeys = 32_768 },
        };
        await cluster.StartAsync(1, 2, 3, 4);

        // One member may fill half of the table.
        await CommitAsync(cluster[1], 0, 16_384);
        Assert.Equal(RefusalCode.SessionsFull, (await ProposeAsync(cluster[1], 16_384)).Refusal.Code);
        Assert.Equal(0UL, cluster[4].Frontiers.Applied);
    }

    [SimulatedFact]
    public async Task Typed_HotStuff_group_outgrows_the_smallest_table_by_default_and_certifies_its_snapshot()
    {
        await using var cluster = new SignedCluster { Machine = static () => new KeyedSum() };
        await cluster.StartAsync(1, 2, 3, 4);
        var retention = TimeSpan.FromHours(1);
        Task<CommandResult<long>> AddAsync(uint replica, int id) => cluster.RetryAsync(
            () => cluster[replica].As<KeyedSum>().ProposeAsync(1L, new IdempotencyKey(1, (ulong)id, retention)),
            static result => result.Status == CommandStatus.Applied
                || result.Receipt.Refusal.Code == RefusalCode.SessionsFull);
        long first = (await AddAsync(1, 0)).Reply;
        CommandResult<long>[] results = await Task.WhenAll(Enumerable.Range(1, 10_000).Select(id => AddAsync(1, id)));
        Assert.All(results, static result => Assert.Equal(CommandStatus.Applied, result.Status));

        _ = await cluster.RetryAsync(() => cluster[2].SnapshotAsync(), static snapshot => snapshot.IsTaken);
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        CommandResult<long> repeat = await AddAsync(2, 0);
        Assert.Equal((true, first), (repeat.Receipt.IsRepeat, repeat.Reply));
        Assert.Equal(4_194_304 - 10_001, cluster[2].Runtime.Sessions.Keys!.Free);
    }

    [Theory]
    [InlineData(int.MinValue)]
    [InlineData(16_383)]
    [InlineData(16_777_217)]
    [InlineData(int.MaxValue)]
    public void Capacity_out_of_range_is_rejected(int keys) => Assert.Contains(
        "from 16384 to 16777216",
        Assert.ThrowsAny<ArgumentException>(
            () => OptionsCheck.Verify("test", new GroupOptions { MaxIdempotencyKeys = keys })).Message,
        StringComparison.Ordinal);

    /// <summary>Only replica 1 keeps the setting. Replica 2 follows by the log, and replica 3 by a snapshot.</summary>
    private static async Task FillAsync(int setting, int capacity)
    {
        var plain = new GroupOptions { Snapshots = new() { KeptLogBytes = 0 } };
        await using Cluster cluster = await Cluster.OpenAsync(3, group: plain with { MaxIdempotencyKeys = setting });
        await UntilAsync(
            () => Enumerable.Range(1, 3).All(id => cluster.Group((uint)id).FeatureLevel >= FeatureLevels.KeyExpiry),
            timeout: Cluster.Patience);
        cluster.GroupOptions = plain with { MaxIdempotencyKeys = Limits.IdempotencyKeysMax };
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

    /// <summary>Repeats a key, because only a proposal carries a scale into the log.</summary>
    private static Task AwaitScaleAsync(Cluster cluster, int scale) => UntilAsync(
        async () => (await ProposeAsync(cluster.Group(1), 0)).IsRepeat
            && cluster.Replicas.All(replica => cluster.Runtime(replica).Sessions.Keys?.Scale == scale),
        timeout: Cluster.Patience);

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
        long deadline = Ambient.TickCount + (3 * (long)Cluster.Patience.TotalMilliseconds);
        Receipt receipt;
        while ((receipt = await group.ProposeAsync(command, key, reply))
            is { Outcome: not Outcome.Committed, Refusal.Code: not RefusalCode.SessionsFull })
        {
            Assert.Null(group.Fault);
            Assert.True(Ambient.TickCount < deadline, receipt.ToString());
            await Ambient.Delay(50);
        }

        Assert.True(receipt.Outcome != Outcome.Committed || reply.AsSpan().SequenceEqual(command));
        return receipt;
    }
}

internal sealed class KeyedSum() : PlainMachine<long[], long, long>([0])
{
    protected override long Apply(long command, CommandContext context) => State[0] += command;
}
