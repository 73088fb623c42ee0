using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Reconciliation;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Two sets find out in what they differ, at the price of the difference.</summary>
public sealed class SketchTests(ITestOutputHelper output)
{
    private const int Budget = 64 * 1024;

    // Goal: exactly the difference is found, whatever the sizes. Method: random sets from seeds, blocks as the wire
    // carries them; the seed is in the message of a failure.
    [Fact]
    public void Sketch_FindsExactlyTheDifference()
    {
        var encoders = new TwoSketches(Budget);
        for (ulong seed = 0; seed < 300; seed++)
        {
            var chance = new Prng(seed);
            ulong[] shared = Dots(chance, (int)chance.Between(0, 3000));
            ulong[] there = Dots(chance, (int)chance.Between(0, seed % 3 == 0 ? 3 : 400));
            ulong[] here = Dots(chance, (int)chance.Between(0, seed % 5 == 0 ? 3 : 400));
            ulong[] theirs = [.. shared.Union(there)];
            ulong[] ours = [.. shared.Union(here)];
            SketchResult result = encoders.Reconcile(theirs, ours, chance.Next());
            Assert.True(result == SketchResult.Complete, $"seed {seed}: {result}");
            Assert.True(encoders.Decoder.OnlyThere.ToArray().Order().SequenceEqual(theirs.Except(ours).Order()));
            Assert.True(encoders.Decoder.OnlyHere.ToArray().Order().SequenceEqual(ours.Except(theirs).Order()));
        }
    }

    // Goal: the bounds on bytes and round trips, over seeds and not by luck. Method: dots of three actors, one side
    // lacks some of them; every block is counted as written.
    [Theory]
    [InlineData(0, 1_000, 1)]
    [InlineData(1, 1_000, 1)]
    [InlineData(100, 3_000, 2)]
    public void Crdt_S51_DifferenceOf100000IsFoundInFewBytes(int difference, int bytesMax, int trips)
    {
        ulong[] items = [.. Enumerable.Range(3, 100_000).Select(i => ((ulong)(i % 3) << 48) | (uint)(i / 3))];
        var sketches = new TwoSketches(Budget);
        var bytes = new List<int>();
        for (ulong seed = 1; seed <= 20; seed++)
        {
            var chance = new Prng(seed);
            ulong[] theirs = [.. items];
            for (int i = 0; i < difference; i++)
            {
                int j = (int)chance.Between(i, theirs.Length);
                (theirs[i], theirs[j]) = (theirs[j], theirs[i]);
            }

            Assert.Equal(SketchResult.Complete, sketches.Reconcile(theirs.AsMemory(difference), items, chance.Next()));
            Assert.Equal(theirs[..difference].Order(), sketches.Decoder.OnlyHere.ToArray().Order());
            Assert.True(sketches.Decoder.OnlyThere.IsEmpty);
            Assert.True(sketches.Trips <= trips + 1, $"seed {seed}: {sketches.Trips} round trips");
            bytes.Add(sketches.Bytes);
        }

        bytes.Sort();
        output.WriteLine($"{difference} of 100,000: median {bytes[10]}, most {bytes[^1]} bytes");
        Assert.True(bytes[10] <= bytesMax && bytes[^1] <= 8 * 1024);
    }

    // Goal: about 1.35 to 1.7 symbols for each difference, as the paper has it. Method: symbols one at a time.
    [Fact]
    public void Sketch_NeedsFewSymbolsForEachDifference()
    {
        foreach ((int difference, double most) in new[] { (10, 2.1), (100, 1.7), (1000, 1.5), (10_000, 1.42) })
        {
            long symbols = 0;
            int rounds = int.Max(1, 2000 / difference);
            for (int round = 0; round < rounds; round++)
            {
                var chance = new Prng((ulong)round);
                ulong seed = chance.Next();
                symbols += SymbolsNeeded(Dots(chance, difference), seed, int.Max(1, difference / 1000));
            }

            double each = (double)symbols / rounds / difference;
            output.WriteLine($"{difference}: {each:F2} symbols each");
            Assert.InRange(each, 1.2, most);
        }
    }

    [Fact]
    public void Sketch_EndsInOverBudgetWhereTheSetsHaveLittleInCommon()
    {
        var chance = new Prng(3);
        var sketches = new TwoSketches(500);
        Assert.Equal(SketchResult.OverBudget, sketches.Reconcile(Dots(chance, 2000), Dots(chance, 2000), 7));
        Assert.Equal(SketchResult.Complete, sketches.Reconcile(new ulong[] { 1, 2 }, new ulong[] { 2, 3 }, 7));
        Assert.Equal([1UL], sketches.Decoder.OnlyThere.ToArray());
        Assert.Equal([3UL], sketches.Decoder.OnlyHere.ToArray());
    }

    // Goal: whatever the other side makes up, the decoder ends within its budget and never throws. Method: honest
    // blocks with fields changed at random, and blocks of noise in which many symbols look like one item.
    [Fact]
    public void Sketch_EndsWhateverTheSymbolsSay()
    {
        var decoder = new SketchDecoder(2048);
        var encoder = new SketchEncoder();
        var theirs = new CodedSymbol[256];
        var ours = new CodedSymbol[256];
        int[] results = new int[4];
        for (ulong seed = 0; seed < 2_000; seed++)
        {
            var chance = new Prng(seed);
            ulong key = chance.Next();
            ulong[] items = Dots(chance, 100);
            decoder.Reset(key);
            bool isNoise = chance.Chance(1, 2);
            SketchResult result = SketchResult.More;
            for (int block = 0; result == SketchResult.More; block++)
            {
                Assert.True(block <= 8);
                encoder.Reset(items, key);
                for (int i = 0; i <= block; i++)
                {
                    encoder.Produce(theirs);
                }

                Tamper(theirs, chance, key, isNoise);
                result = decoder.Add(theirs, ours);
            }

            Assert.Equal(result, decoder.Add(theirs, ours));
            Assert.True(decoder.OnlyThere.Length + decoder.OnlyHere.Length <= decoder.Count);
            results[(int)result]++;
        }

        output.WriteLine(string.Join(' ', results));
        Assert.True(results[(int)SketchResult.Contradiction] > 1_000);
        Assert.Equal(0, results[(int)SketchResult.More]);
    }

    [Fact]
    public void Sketch_RefusesSymbolsOfAnotherSeed()
    {
        var encoder = new SketchEncoder();
        var decoder = new SketchDecoder(Budget);
        var theirs = new CodedSymbol[512];
        encoder.Reset(Dots(new Prng(1), 100), 5);
        encoder.Produce(theirs);
        decoder.Reset(6);
        Assert.NotEqual(SketchResult.Complete, decoder.Add(theirs, new CodedSymbol[512]));
    }

    // Goal: no byte is allocated when encoder and decoder are used again. Method: the thread's counter.
    [Fact]
    public void Sketch_AllocatesNothingWhenReused()
    {
        ulong[] items = Dots(new Prng(1), 5_000);
        var sketches = new TwoSketches(Budget);
        _ = sketches.Reconcile(items.AsMemory(200), items, 1);
        _ = sketches.Reconcile(items, items.AsMemory(200), 1);
        long least = long.MaxValue;
        for (int round = 0; round < 3; round++)
        {
            // The runtime itself allocates now and then, while it compiles anew what has become hot.
            long bytes = GC.GetAllocatedBytesForCurrentThread();
            for (ulong seed = 2; seed < 12; seed++)
            {
                _ = sketches.Reconcile(items.AsMemory(100), items, seed);
            }

            least = long.Min(least, GC.GetAllocatedBytesForCurrentThread() - bytes);
        }

        Assert.Equal(0, least);
    }

    private static int SymbolsNeeded(ulong[] items, ulong seed, int step)
    {
        var encoder = new SketchEncoder();
        var decoder = new SketchDecoder(Budget);
        encoder.Reset(items, seed);
        decoder.Reset(seed);
        var theirs = new CodedSymbol[step];
        var ours = new CodedSymbol[step];
        do
        {
            encoder.Produce(theirs);
        }
        while (decoder.Add(theirs, ours) == SketchResult.More);

        Assert.True(decoder.IsComplete);
        return decoder.Count;
    }

    private static void Tamper(CodedSymbol[] symbols, Prng chance, ulong key, bool isNoise)
    {
        for (int i = 0; i < symbols.Length; i++)
        {
            if (isNoise && chance.Chance(2, 3))
            {
                ulong item = chance.Next();
                symbols[i] = new CodedSymbol
                {
                    Sum = item,
                    Check = ItemPath.Check(ItemPath.Hash(item, key)),
                    Count = chance.Chance(1, 2) ? 1 : -1,
                };
            }
            else if (chance.Chance(1, 50))
            {
                symbols[i].Count += (int)chance.Between(-2, 3);
                symbols[i].Sum ^= chance.Next() & (ulong)chance.Between(0, 2);
            }
        }
    }

    private static ulong[] Dots(Prng chance, int count)
    {
        var dots = new HashSet<ulong>();
        while (dots.Count < count)
        {
            dots.Add(((ulong)chance.Between(0, 5) << 48) | (ulong)chance.Between(1, 1_000_000));
        }

        return [.. dots];
    }
}
