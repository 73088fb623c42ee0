// Goal: the difference of two trees has exactly the rows that differ, in any range.
// Method: seeded changes of all sizes, so that pages split and merge and the height changes, beside dictionaries.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowDiffTests
{
    [Theory]
    [InlineData(1, 50)]
    [InlineData(2, 3000)]
    [InlineData(3, 20_000)]
    public void The_difference_is_exact(int seed, int keys)
    {
        (Random random, RowTree tree, Dictionary<int, byte> rows) = (new(seed), new(), []);
        for (int round = 0; round < 60; round++)
        {
            (RowTree former, Dictionary<int, byte> before) = (tree.Fork(), new(rows));
            for (int left = random.Next(1 << random.Next(14)); left > 0; left--)
            {
                int key = random.Next(keys);
                if (random.Next(20) >= round % 20)
                {
                    tree.Put(KeyOf(key), [rows[key] = (byte)random.Next(2)]);
                }
                else if (rows.Remove(key))
                {
                    tree.Remove(KeyOf(key));
                }
            }

            int[] changed = [.. Enumerable.Range(0, keys).Where(
                it => (before.TryGetValue(it, out byte old), old) != (rows.TryGetValue(it, out byte now), now))];
            (int from, int below) = (random.Next(keys), random.Next(keys));
            Assert.Equal(changed.Select(KeyOf), KeysOf(new(former, tree)));
            Assert.Equal(
                changed.Where(it => it >= from && it < below).Select(KeyOf),
                KeysOf(new(tree, former, KeyOf(from), KeyOf(below))));
        }
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"{key:D5}");

    private static IEnumerable<byte[]> KeysOf(RowDiff diff)
    {
        while (diff.MoveNext())
        {
            yield return diff.Key.ToArray();
        }
    }
}
