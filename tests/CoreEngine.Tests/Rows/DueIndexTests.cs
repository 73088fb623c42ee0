// Goal: the index returns each waiting key once, by the time of its run, also if the hashes of keys are equal.
// Method: seeded changes beside an array. Among 300,000 keys, about ten pairs have the same hash.
using System;
using System.Linq;
using System.Text;
using CoreEngine.Generated;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class DueIndexTests
{
    [Fact]
    public void Each_key_is_taken_once_and_in_order()
    {
        (Random random, DueIndex index) = (new(1), new());
        var model = new (long? Due, long Run)[300_000];
        for (int step = 0; step < 2 * model.Length; step++)
        {
            int key = step % model.Length;
            long? due = step >= model.Length && random.Next(4) == 0 ? null : random.Next(2);
            long earliest = random.Next(2);
            index.Set(KeyOf(key), due, earliest);
            model[key] = due == model[key].Due ? model[key] : (due, long.Max(due ?? 0, earliest));
        }

        foreach (var (key, (due, run)) in model.Index().Where(it => it.Item.Due is not null).OrderBy(it => it.Item.Run))
        {
            Assert.True(index.First == run);
            (byte[] taken, long takenDue) = index.Take();
            Assert.True(taken.SequenceEqual(KeyOf(key)) && takenDue == due);
        }

        Assert.Null(index.First);
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"{key:D9}");
}
