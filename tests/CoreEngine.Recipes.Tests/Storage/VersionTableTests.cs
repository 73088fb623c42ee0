using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Storage;

public sealed class VersionTableTests
{
    /// <summary>Adds values and tombstones, some of them late or at equal timestamps, and removes whole keys. Each
    /// collection must take the version that a search of all chains finds.</summary>
    [Theory]
    [InlineData(1, 12)]
    [InlineData(20, 12)]
    [InlineData(1, 2)]
    [InlineData(20, 2)]
    public void Versions_are_collected_by_timestamp_and_key_in_whatever_order_they_came(int lateness, int keys)
    {
        (var random, var table) = (new Prng(1), new VersionTable());
        for (ulong step = 0; step < 4000; step++)
        {
            (StoreKey key, ulong now) = ($"{random.Between(0, keys)}", 100 + (step / 2));
            byte[]? value = random.Chance(1, 4) ? null : new byte[random.Between(0, 3)];
            table.Append(key, new(now - (ulong)random.Between(0, lateness), value));
            if (random.Chance(1, 100))
            {
                table.Remove(key);
            }

            while (random.Chance(step / 500 % 2 == 0 ? 1 : 3, 4))
            {
                CollectOne(table, now - (ulong)random.Between(0, 10));
            }
        }

        var restored = new VersionTable();
        VersionsOf(table).ForEach(it => restored.Append(it.Key, it.Version));
        Assert.Equal((restored.Digest, restored.OldBytes), (table.Digest, table.OldBytes));
    }

    [Fact]
    public void A_key_that_is_overwritten_often_has_few_versions_in_the_order_and_all_are_collected()
    {
        var table = new VersionTable();
        for (ulong at = 1; at <= 1000; at++)
        {
            table.Append("sensor", new(at, [1]));
        }

        Assert.InRange(table.Chains.Values.Single().Versions.Queue!.Ordered, 1, 33);
        Assert.Equal(999, Enumerable.Range(0, 2000).Count(_ => table.TryCollect(1000)));
        Assert.Equal(1000UL, Assert.Single(VersionsOf(table)).Version.Timestamp);
    }

    private static void CollectOne(VersionTable table, ulong upTo)
    {
        List<(StoreKey Key, KeyVersion Version)> expected = VersionsOf(table);
        (ulong At, StoreKey Key)[] old =
        [
            .. from chain in table.Chains.Values
               where chain.Versions is [{ Value: null }] or [_, _, ..]
               select (chain.Versions[chain.Versions[0].Value is null ? 0 : 1].Timestamp, chain.Key),
        ];
        Assert.Equal(old.Length, table.CollectableKeys);
        bool isDue = old.Length > 0 && old.Min().At <= upTo;
        if (isDue)
        {
            expected.RemoveAt(expected.FindIndex(it => it.Key == old.Min().Key));
        }

        Assert.Equal(isDue, table.TryCollect(upTo));
        Assert.True(expected.SequenceEqual(VersionsOf(table)));
    }

    private static List<(StoreKey Key, KeyVersion Version)> VersionsOf(VersionTable table) =>
        [.. table.Chains.Values.SelectMany(static chain => chain.Versions, static (chain, it) => (chain.Key, it))];
}
