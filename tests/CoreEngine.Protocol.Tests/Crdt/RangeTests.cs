using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Reconciliation;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Sums per range, and the walk down two of them.</summary>
public sealed class RangeTests(ITestOutputHelper output)
{
    private const int AnswerBytesMax = 64 * 1024;

    // Goal: every sum is that of the dots in its range, down to the single dots. Method: sums taken by hand, along the
    // way to dots that are there.
    [Fact]
    public void RangeSums_AreThoseOfTheDots()
    {
        var chance = new Prng(17);
        ulong[] dots = [.. Enumerable.Range(0, 5000).Select(_ => Dot(chance)).Distinct()];
        var sums = RangeSums.Of(dots);
        var children = new RangeSum[DotRange.Fan];
        foreach (ulong dot in dots.Take(10))
        {
            var range = DotRange.Whole;
            while (range.Bits > DotRange.FanBits)
            {
                sums.Read(range, children);
                for (int i = 0; i < range.ChildCount; i++)
                {
                    Assert.Equal(SumOver(dots, range.Child(i)), children[i]);
                }

                range = range.Child((int)((dot >> range.ChildBits) & (DotRange.Fan - 1)));
                Assert.True(range.IsValid && dot >= range.First && dot <= range.Last);
            }

            ulong there = sums.ReadDots(range);
            for (int i = 0; i < DotRange.Fan; i++)
            {
                Assert.Equal(dots.Contains(range.First + (ulong)i), ((there >> i) & 1) != 0);
            }
        }
    }

    // Goal: the walk finds exactly the dots that are here and not there, in few bytes and questions, also when answers
    // are damaged or come twice. Method: 100,000 dots of which some are missing at either side.
    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 0)]
    [InlineData(20, 20)]
    [InlineData(30_000, 100)]
    public void RangeComparison_FindsWhatIsOnlyHere(int missingThere, int missingHere)
    {
        var chance = new Prng(23);
        ulong[] all = [.. Enumerable.Range(3, 100_000).Select(static i => (((ulong)i % 3) + 1) << 48 | ((ulong)i / 3))];
        HashSet<ulong> notThere = Pick(all, missingThere, chance);
        HashSet<ulong> notHere = Pick(all, missingHere, chance);
        notHere.ExceptWith(notThere);
        var theirs = RangeSums.Of(all.Where(dot => !notThere.Contains(dot)).ToArray());
        var ours = RangeSums.Of(all.Where(dot => !notHere.Contains(dot)).ToArray());
        var comparison = new RangeComparison(ours, isByValue: false, AnswerBytesMax);
        (int bytes, int questions) = Walk(comparison, theirs, chance);
        output.WriteLine($"{missingThere} missing there: {bytes} bytes, {questions} questions");
        Assert.Equal(notThere.Order(), comparison.OnlyHere.ToArray().Order());
        Assert.True(bytes <= 60_000 + (100 * missingThere));
    }

    // Goal: entries that say something else are found by the smallest range, and where too many differ all count.
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(300_000)]
    public void RangeComparison_FindsTheRangesThatDiffer(int difference)
    {
        var chance = new Prng(29);
        ulong[] all = [.. Enumerable.Range(1, int.Max(50_000, difference)).Select(static i => (1UL << 48) | (uint)i)];
        HashSet<ulong> missing = Pick(all, difference, chance);
        var comparison = new RangeComparison(RangeSums.Of(all), isByValue: true, AnswerBytesMax);
        _ = Walk(comparison, RangeSums.Of(all.Where(dot => !missing.Contains(dot)).ToArray()), chance);
        DotRange[] expected = difference > RangeComparison.DifferingMax
            ? [DotRange.Whole]
            : [.. missing.Select(dot => new DotRange(dot & ~63UL, DotRange.FanBits)).Distinct().OrderBy(r => r.First)];
        Assert.Equal(expected, comparison.Differing);
    }

    [Fact]
    public void RangePage_RefusesBytesThatAreNone()
    {
        var chance = new Prng(31);
        var page = new ByteBuffer();
        RangePage.Write(page, RangeSums.Of([77, 1UL << 48, 5UL << 60]), DotRange.Whole);
        for (int cut = 0; cut < page.Length; cut++)
        {
            var reader = new ByteReader(page.Written[..cut]);
            Assert.False(RangePage.TryRead(ref reader, out _));
        }

        for (int round = 0; round < 20_000; round++)
        {
            byte[] bytes = page.Written.ToArray();
            bytes[chance.Between(0, bytes.Length)] = (byte)chance.Between(0, 256);
            var reader = new ByteReader(bytes);
            Assert.True(!RangePage.TryRead(ref reader, out RangePage read) || read.Range.IsValid);
        }
    }

    /// <summary>Questions and answers as bytes; some answers come damaged first, or twice.</summary>
    private static (int Bytes, int Questions) Walk(RangeComparison comparison, RangeSums theirs, Prng chance)
    {
        var question = new ByteBuffer();
        var answer = new ByteBuffer();
        int bytes = 0;
        int questions = 0;
        while (!comparison.IsDone)
        {
            question.Clear();
            comparison.WriteRequest(question);
            Assert.True(comparison.TryTake(answer.Written) || answer.Length == 0);
            answer.Clear();
            var reader = new ByteReader(question.Written);
            while (RangePage.TryReadRange(ref reader, out DotRange range))
            {
                RangePage.Write(answer, theirs, range);
            }

            Assert.True(reader.IsAtEnd && answer.Length <= AnswerBytesMax);
            Assert.False(comparison.TryTake(answer.Written[..(int)chance.Between(0, answer.Length)]));
            Assert.True(comparison.TryTake(answer.Written));
            bytes += question.Length + answer.Length;
            questions++;
        }

        return (bytes, questions);
    }

    private static HashSet<ulong> Pick(ulong[] all, int count, Prng chance)
    {
        var picked = new HashSet<ulong>();
        while (picked.Count < count)
        {
            picked.Add(all[chance.Between(0, all.Length)]);
        }

        return picked;
    }

    private static ulong Dot(Prng chance) =>
        ((ulong)chance.Between(0, chance.Chance(1, 10) ? 65_536 : 4) << 48)
        | (ulong)chance.Between(1, chance.Chance(1, 10) ? 1L << 48 : 3_000);

    private static RangeSum SumOver(ulong[] dots, DotRange range) => dots
        .Where(dot => dot >= range.First && dot <= range.Last)
        .Aggregate(
            default(RangeSum),
            (sum, dot) => new(unchecked(sum.Hash + (ulong)StateHash.OfEntry(dot, 0, 0)), sum.Count + 1));
}
