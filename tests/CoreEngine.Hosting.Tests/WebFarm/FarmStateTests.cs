using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.RateLimits;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>The state machines of the hybrid cache and the rate limits, on a clock of the test's.</summary>
public sealed class FarmStateTests
{
    private static readonly BucketRule Rule = new(Policy: 1, Limit: 10, Refill: 3, PeriodMs: 100);

    [SimulatedFact]
    public Task A_restored_cache_continues_alike() => CompareAsync(() => new CacheMachine(true), (machine, random, i) =>
    {
        string[] names = ["a", "b", "c", "d", "e", "f", "g", "*"];
        var value = new ArrayBufferWriter<byte>();
        long since = i % 3 == 0 ? HybridValue.Unconditional : machine.Table.Hybrid!.Position - random.Next(30);
        new HybridValue(since, random.GetItems(names[..^1], random.Next(3)), false).Write(value);
        CacheCommand command = i % 9 == 0
            ? new(CacheOperation.RemoveTag, names[random.Next(names.Length)])
            : new(i % 11 == 0 ? CacheOperation.Remove : CacheOperation.Set, $"{random.Next(200)}");
        byte[] bytes = new byte[command.ValueOffset + value.WrittenCount];
        (command with { Sequence = (ulong)i, SizeLimit = 50_000 }).Write(new(value.WrittenMemory), bytes);
        Assert.True(machine.TryApply(bytes, i));
        Assert.InRange(machine.Table.Size, 0, 50_000);
    });

    [SimulatedFact]
    public Task Restored_buckets_continue_alike() => CompareAsync(() => new BucketMachine(), (machine, random, i) =>
        Assert.Equal(8, machine.Apply(Rule.Encode([((uint)random.Next(100), (uint)random.Next(11))]), i).Length));

    [SimulatedFact]
    public Task Restored_pools_continue_alike() => CompareAsync(() => new BucketMachine(), (machine, random, i) =>
    {
        BucketRule rule = Rule with { Policy = (uint)random.Next(1, 3), HasOwnPool = i > 200 && i % 3 != 0 };
        Assert.Equal(8, machine.Apply(rule.Encode([((uint)random.Next(100), (uint)random.Next(11))]), i).Length);
    });

    [Fact]
    public void A_full_pool_makes_no_other_policy_share_buckets()
    {
        var table = new BucketTable(capacity: 100);
        BucketRule flooded = Rule with { HasOwnPool = true }, other = flooded with { Policy = 2 };
        Assert.All(Enumerable.Range(1, 200), key => Assert.Equal(0, table.Take(Rule, (uint)key, 1, 1000)));
        Assert.All(Enumerable.Range(201, 200), key => Assert.Equal(0, table.Take(flooded, (uint)key, 1, 1000)));
        Assert.Equal((true, true, false), (table.IsFull(Rule), table.IsFull(flooded), table.IsFull(other)));

        // These keys have the same overflow bucket.
        Assert.All(Enumerable.Range(1, 100), i => Assert.Equal(0, table.Take(other, (uint)i << 14, 10, 1000)));
        Assert.All(Enumerable.Range(0, 40), _ => table.Take(Rule, 0, 0, 2000));
        Assert.Equal((false, false, 0ul), (table.IsFull(Rule), table.IsFull(flooded), table.Digest));
    }

    /// <summary>The framework's manual refill is proportional to real time, so the test stands in for its timer.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Seeded_requests_give_the_frameworks_results(int seed)
    {
        using var framework = new TokenBucketRateLimiter(
            new() { TokenLimit = 10, TokensPerPeriod = 3, ReplenishmentPeriod = TimeSpan.FromDays(1) });
        var tick = typeof(TokenBucketRateLimiter).GetMethod(
            "Replenish", System.Reflection.BindingFlags.Static | System.Reflection.BindingFlags.NonPublic)!;
        var table = new BucketTable();
        var random = new Random(seed);
        for (long now = 1000; now < 100_000; now += Rule.PeriodMs)
        {
            foreach (int permits in random.GetItems([0, 1, 1, 2, 5, 10], random.Next(4)))
            {
                using RateLimitLease expected = framework.AttemptAcquire(permits);
                Assert.Equal(expected.IsAcquired, table.Take(Rule, 1, (uint)permits, now) == 0);
                Assert.Equal(framework.GetStatistics()!.CurrentAvailablePermits, table.Find(Rule, 1, now).Tokens);
            }

            tick.Invoke(null, [framework]);
        }
    }

    [Fact]
    public void Too_many_keys_reset_no_limit_and_full_buckets_are_forgotten()
    {
        var table = new BucketTable(capacity: 100);
        Assert.Equal(0, table.Take(Rule, 0, 10, now: 1000));
        Assert.All(Enumerable.Range(1, 100_000), key => Assert.Equal(0, table.Take(Rule, (uint)key, 1, 1000)));
        Assert.Equal(100 + 16_384, table.Capture().Length);
        Assert.Equal(70, table.Take(Rule, 0, 1, now: 1030));

        table = new BucketTable(capacity: 1);
        Assert.Equal([0, 0], [table.Take(Rule, 1, 1, 1000), table.Take(Rule, 2, 10, 1000)]);
        Assert.Equal([100, 0], [table.Take(Rule, 2, 4, 1100), table.Take(Rule, 2, 3, 1100)]);
        Assert.Equal(0, table.Take(Rule, 3, 0, 2000));
        Assert.Empty(table.Capture());
    }

    private static async Task CompareAsync<T>(Func<T> create, Action<T, Random, int> step)
        where T : IStateMachine
    {
        T original = create();
        for (int first = 1; first < 1000; first += 50)
        {
            ISnapshot snapshot = original.Capture()!;
            ulong digest = original.StateDigest;
            Run(original, first);
            T copy = create();
            await copy.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(await BytesAsync(snapshot))), default);
            Assert.Equal(digest, copy.StateDigest);
            Run(copy, first);
            byte[] expected = await BytesAsync(original.Capture()!);
            Assert.True((await BytesAsync(copy.Capture()!)).SequenceEqual(expected));
        }

        void Run(T machine, int first) => Assert.All(Enumerable.Range(first, 50), i => step(machine, new(i * i), i));
    }

    private static async Task<byte[]> BytesAsync(ISnapshot snapshot)
    {
        using var stream = new MemoryStream();
        await snapshot.WriteAsync(PipeWriter.Create(stream), default);
        return stream.ToArray();
    }
}
