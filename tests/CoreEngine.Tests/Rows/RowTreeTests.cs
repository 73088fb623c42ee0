// Goal: a tree is an ordered map, and a fork never sees a later change.
// Method: seeded changes beside a SortedDictionary, with values from empty to larger than a page.
using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowTreeTests
{
    [Theory]
    [InlineData(1, 4, 40)]
    [InlineData(2, 4, 9000)]
    [InlineData(3, 3000, 10)]
    public void Changes_and_forks_match_a_sorted_dictionary(int seed, int keyBytes, int valueBytesMax)
    {
        var random = new Random(seed);
        (RowVersion rows, SortedDictionary<int, byte[]> model) = (new(), []);
        List<(RowTree Tree, KeyValuePair<int, byte[]>[] Rows)> forks = [];
        RowTree tree = rows.Tree(RowVersion.FirstTable);
        byte[] KeyOf(int key) => [(byte)(key >> 8), (byte)(key & 0xFF), .. new byte[keyBytes]];
        for (int step = 0; step < 20_000; step++)
        {
            int key = step < 500 ? step : random.Next(3000);
            var changes = new ByteBuffer();
            if (random.Next(10) < (step < 10_000 ? 2 : 9) && model.Remove(key))
            {
                RowChanges.Begin(changes, RowVersion.FirstTable, RowChange.Remove, KeyOf(key));
            }
            else if (step < 10_000 || random.Next(10) == 0)
            {
                byte[] value = random.GetItems<byte>([0, 0, 0, 1], 1 + random.Next(1 + random.Next(valueBytesMax)));
                RowChanges.Put(changes, RowVersion.FirstTable, KeyOf(key), model.GetValueOrDefault(key), value);
                model[key] = value;
            }

            rows.Apply(changes.Written);
            if (step % 1999 == 0)
            {
                forks.Add((tree.Fork(), [.. model]));
            }
        }

        foreach ((RowTree fork, KeyValuePair<int, byte[]>[] expected) in forks.Append((tree, [.. model])))
        {
            Assert.Equal(expected.Length, fork.Count);
            (RowPlace up, RowPlace down) = (fork.From([]), fork.Last());
            for (int at = 0; at < expected.Length; at++, up = fork.Next(up), down = fork.Previous(down))
            {
                Assert.True(up.Key.SequenceEqual(KeyOf(expected[at].Key)));
                Assert.True(up.Value.SequenceEqual(expected[at].Value));
                Assert.True(down.Key.SequenceEqual(KeyOf(expected[^(at + 1)].Key)));
                Assert.Equal(up, fork.Find(up.Key[..2]));
            }

            Assert.False(up.Exists || down.Exists);
        }
    }

    [Theory]
    [InlineData(1, 30)]
    [InlineData(2, 1500)]
    public void Forks_that_each_change_a_few_rows_stay_apart(int seed, int valueBytesMax)
    {
        var random = new Random(seed);
        List<(RowTree Tree, byte[]?[] Rows)> versions = [(new(), new byte[]?[100])];
        for (int round = 0; round < 1500; round++)
        {
            var former = versions[^(1 + random.Next(int.Min(versions.Count, 2)))];
            (RowTree tree, byte[]?[] rows) = (former.Tree.Fork(), [.. former.Rows]);
            for (int left = random.Next(4); left > 0; left--)
            {
                byte key = (byte)(random.Next(2) == 0 ? 50 : random.Next(rows.Length));
                byte[] old = rows[key] ?? [];
                int before = random.Next(1 + (old.Length / 2));
                int after = random.Next(1 + (old.Length / 2));
                byte[] middle = random.GetItems<byte>([0, 1], random.Next(1 + random.Next(valueBytesMax)));
                tree.Put([key], middle, before, after);
                rows[key] = [.. old[..before], .. middle, .. old[^after..]];
                if (random.Next(10) == 0)
                {
                    tree.Remove([key]);
                    rows[key] = null;
                }
            }

            versions.Add((tree, rows));
        }

        (RowTree Tree, byte[]?[] Rows) previous = versions[0];
        foreach ((RowTree tree, byte[]?[] rows) in versions)
        {
            var diff = new RowDiff(previous.Tree, tree);
            for (byte key = 0; key < rows.Length; key++)
            {
                RowPlace row = tree.Find([key]);
                Assert.True(row.Exists ? rows[key] is { } value && row.Value.SequenceEqual(value) : rows[key] is null);
                bool isSame = previous.Rows[key] is { } old ? row.Exists && row.Value.SequenceEqual(old) : !row.Exists;
                Assert.True(isSame || (diff.MoveNext() && diff.Key[0] == key));
            }

            Assert.False(diff.MoveNext());
            previous = (tree, rows);
        }
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 5)]
    [InlineData(3, 40)]
    public void Keys_with_shared_parts_of_any_length_are_found(int seed, int sharedBytes)
    {
        var random = new Random(seed);
        var order = Comparer<byte[]>.Create(static (left, right) => left.SequenceCompareTo(right));
        (RowTree tree, List<byte[]> model) = (new(), []);
        byte[] Part(int most) => random.GetItems<byte>([0, 1, 255], random.Next(most + 1));
        byte[] NextKey() => [.. Part(2), .. new byte[random.Next(4) == 0 ? 0 : sharedBytes], .. Part(8)];
        for (int step = 0; step < 12_000; step++)
        {
            byte[] key = NextKey();
            int found = model.BinarySearch(key, order);
            int at = found < 0 ? ~found : found;
            (RowPlace from, RowPlace before) = (tree.From(key), tree.Before(key));
            Assert.Equal(model.ElementAtOrDefault(at), from.Exists ? from.Key.ToArray() : null);
            Assert.Equal(model.ElementAtOrDefault(at - 1), before.Exists ? before.Key.ToArray() : null);
            _ = step % 500 == 0 ? tree.Fork() : null;
            if (random.Next(10) < (step < 6000 ? 1 : 9) && model.Count > 0)
            {
                at = random.Next(model.Count);
                tree.Remove(model[at]);
                model.RemoveAt(at);
            }
            else if (found < 0)
            {
                tree.Put(key, [1]);
                model.Insert(at, key);
            }
        }
    }
}
