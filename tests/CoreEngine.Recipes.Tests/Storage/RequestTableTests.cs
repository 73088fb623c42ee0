using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Storage;

public sealed class RequestTableTests
{
    /// <summary>Compares random additions, removals and evictions with a sorted map. Even values are evictable.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(12_000)]
    public void The_table_agrees_with_a_sorted_map(int stepsWithoutEviction)
    {
        (var random, var table, var model) = (new Prng(1), new RequestTable<int>(), new SortedDictionary<long, int>());
        for (int step = 0; step < 15_000; step++)
        {
            long number = random.Between(0, 100 + (5 * stepsWithoutEviction)) + (step / 8);
            Assert.Equal(model.TryGetValue(number, out int held) ? held : null, table.Find(IdOf(number)));
            Assert.Equal(model.TryAdd(number, step), table.TryAdd(IdOf(number), step, step % 2 == 0));
            if (step >= stepsWithoutEviction && random.Chance(1, 3))
            {
                long? oldest = model.Where(it => it.Value % 2 == 0).Select(it => (long?)it.Key).FirstOrDefault();
                Assert.Equal(oldest is null ? null : IdOf(oldest.Value), table.FindOldest()?.Id);
                number = random.Chance(1, 2) ? oldest ?? number : number;
                Assert.True(model.Remove(number, out held));
                table.Remove(IdOf(number), held % 2 == 0);
            }
        }

        Assert.Equal(model.Values.Order(), table.All.Select(row => row.Value).Order());
    }

    [Fact]
    public void Imported_batches_of_mixed_ages_are_evicted_oldest_first()
    {
        const int Rows = 20_000;
        var table = new RequestTable<int>();
        foreach (int[] batch in Enumerable.Range(0, Rows).Select(i => i * 7919 % Rows).Chunk(5000))
        {
            Assert.All(batch, number => Assert.True(table.TryAdd(IdOf(number), number, isEvictable: true)));
            Assert.Equal(0, table.FindOldest()?.Value);
        }

        for (int number = 0; number < Rows; number++)
        {
            Assert.Equal(number, table.FindOldest()?.Value);
            table.Remove(IdOf(number), isEvictable: true);
        }
    }

    private static RequestId IdOf(long number) => new("k", (ulong)number / 3, (ulong)number % 3);
}
