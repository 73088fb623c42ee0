using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Storage;

/// <summary>Measures the process's heap, so it runs alone.</summary>
[Collection(nameof(StoreMemoryTests))]
[CollectionDefinition(nameof(StoreMemoryTests), DisableParallelization = true)]
public sealed class StoreMemoryTests(ITestOutputHelper output) : IKeyOwnership
{
    private const int Keys = 10_000;

    private GroupStore _store = new();
    private ulong _index;

    /// <summary>The stamps advance so slowly that only the bounds by count and size can remove anything.</summary>
    private ulong Stamp => (1UL << 56) + _index;

    [Fact]
    [Trait("Category", "Long")]
    public void A_group_stays_the_same_size_over_ten_million_transactions()
    {
        long[] heap = new long[10];
        for (int i = 0; i < 10_000_000; i++)
        {
            Transact(i);
            if ((i + 1) % 1_000_000 == 0)
            {
                heap[i / 1_000_000] = GC.GetTotalMemory(forceFullCollection: true) >> 20;
            }
        }

        output.WriteLine($"Heap in MiB after each million: {string.Join(' ', heap)}");
        Assert.Equal(Keys, _store.State.Versions.Chains.Values.Count(static chain => chain.Latest.Value is not null));
        Assert.Equal(StoreLimits.Default.DecisionsMax, _store.State.Decisions.Count);
        Assert.InRange(heap[^3..].Average() / heap[1..4].Average(), 0, 1.1);
    }

    /// <summary>Rising keys leave the leaves half empty, which is the worst case without deletions.</summary>
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(7919)]
    public void A_key_takes_at_most_120_bytes_beyond_its_key_and_value_and_nothing_once_deleted(long stride)
    {
        const int Count = 100_000;
        long full = RetainedBytes(() =>
        {
            WriteAll(new byte[16]);
            Assert.Equal(Count, _store.State.Versions.Chains.Count);
        });
        long emptied = RetainedBytes(() =>
        {
            WriteAll(new byte[16]);
            WriteAll(null);
        });
        Assert.InRange((full / Count) - 32, 0, 120);
        Assert.InRange(emptied / Count, -10, 10);

        void WriteAll(byte[]? value)
        {
            for (int i = 0; i < Count; i++)
            {
                StoreKey key = $"{i * stride % Count:D16}";
                Apply(new(StoreOperation.Commit) { Owner = new(new(key, Stamp, 0), 1), Writes = [new(key, value)] });
            }

            _index += HybridTime.Of(TimeSpan.FromMinutes(11));
            while (_store.State.CollectAt <= Stamp)
            {
                Apply(new(StoreOperation.Advance) { Writes = new KeyWrite[StoreLimits.TransactionWritesMax] });
            }
        }
    }

    /// <summary>The tables double from time to time, and the rest of the process allocates too. Both only add to a
    /// round, so the cheapest of many counts.</summary>
    [Fact]
    public async Task A_put_allocates_at_most_500_bytes_beyond_its_three_stored_values()
    {
        const int Callers = 256;
        const int Puts = 20;
        await using var cluster = new DiskStore(new(), 1, 2, 3);
        Array.ForEach<uint>([1, 2, 3], cluster.Format);
        await cluster.StartAllAsync();
        byte[] value = new byte[16];
        long least = long.MaxValue;
        for (int round = 0; round < 40; round++)
        {
            long before = GC.GetTotalAllocatedBytes(precise: true);
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => Task.Run(async () =>
            {
                (ShardedStore store, StoreKey key) = (cluster[(uint)(1 + (caller % 3))], $"key/{caller}");
                for (int i = 0; i < Puts; i++)
                {
                    Assert.True((await store.PutAsync(key, value)).IsCommitted);
                }
            })));
            least = long.Min(least, (GC.GetTotalAllocatedBytes(precise: true) - before) / (Callers * Puts));
        }

        output.WriteLine($"{least} bytes per put");
        Assert.InRange(least - (3 * (24 + value.Length)), 0, 500);
    }

    bool IKeyOwnership.Owns(StoreKey key) => true;

    bool IKeyOwnership.Owns(KeyRange range) => true;

    /// <summary>What a new store holds after some writes.</summary>
    /// <remarks>Buffers that earlier tests left in pools are freed at any collection. A measurement is therefore valid
    /// only if the heap is as large after dropping the store as it was before filling it.</remarks>
    private long RetainedBytes(Action write)
    {
        for (int attempt = 0; attempt < 10; attempt++)
        {
            long before = GC.GetTotalMemory(forceFullCollection: true);
            write();
            long filled = GC.GetTotalMemory(forceFullCollection: true);
            _store = new GroupStore();
            if (long.Abs(GC.GetTotalMemory(forceFullCollection: true) - before) < 200_000)
            {
                return filled - before;
            }
        }

        throw new InvalidOperationException("the rest of the heap keeps changing, so the store cannot be measured");
    }

    /// <summary>Every sixteenth transaction also prepares and deletes a key that never recurs.</summary>
    private void Transact(int number)
    {
        var key = new StoreKey(BitConverter.GetBytes(number % Keys));
        var owner = new LockOwner(new RequestId(key, Stamp, 0), 1);
        bool prepares = number % 16 == 0;
        if (prepares)
        {
            Apply(new(StoreOperation.Prepare) { Owner = owner, Writes = [new($"once/{number}", null)] });
        }

        Apply(new(StoreOperation.Commit)
        {
            Owner = owner,
            Checks = [new(KeyRange.Of(key), _store.State.Clock)],
            Writes = [new(key, new byte[16])],
            Prepares = prepares ? [default] : [],
        });
        if (prepares)
        {
            Apply(new(StoreOperation.Resolve) { Owner = owner, Timestamp = _store.State.Clock });
            Apply(new(StoreOperation.Finish) { Owner = owner });
        }
    }

    private void Apply(StoreRequest request) =>
        Assert.True(_store.Apply(request.Encode().Span, new EntryCoordinate(1, 1, ++_index), Stamp, this, null));
}
