using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using Xunit;
using Xunit.Abstractions;

namespace CoreEngine.Protocol.Tests.Time;

/// <summary>Interval tree clocks against the sets of events that they stand for.</summary>
public sealed class IntervalTreeClockTests(ITestOutputHelper output)
{
    // Goal: a clock covers another exactly when it knows all of its events, whoever forks, joins and leaves. Method:
    // random runs; beside each clock the set of events in its past; all pairs compared; every clock through its bytes.
    [Fact]
    [Trait("Category", "Slow")]
    public void IntervalTreeClock_CoversExactlyWhatHappenedBefore()
    {
        int longest = 0;
        byte[] bytes = new byte[IntervalTreeClock.BytesMax];
        for (ulong seed = 0; seed < 200; seed++)
        {
            var chance = new Prng(seed);
            var live = new List<(IntervalTreeClock Clock, HashSet<int> Past)> { (IntervalTreeClock.Seed, []) };
            for (int step = 0; step < 150; step++)
            {
                Step(live, chance, step);
                for (int i = 0; i < live.Count; i++)
                {
                    Assert.True(live[i].Clock.TryWrite(bytes, out int length));
                    Assert.True(IntervalTreeClock.TryRead(bytes.AsSpan(0, length), out IntervalTreeClock? read));
                    Assert.Equal($"{live[i].Clock}", $"{read}");
                    live[i] = (read, live[i].Past);
                    longest = int.Max(longest, length);
                }

                foreach ((IntervalTreeClock one, HashSet<int> past) in live)
                {
                    Assert.All(live, other => Assert.True(
                        one.Covers(other.Clock) == past.IsSupersetOf(other.Past), $"seed {seed}, step {step}"));
                }
            }
        }

        output.WriteLine($"longest: {longest} bytes");
        Assert.True(longest < 150);
    }

    // Goal: when all have left, one whole id remains. Method: forks at random, then joins in another order.
    [Fact]
    public void IntervalTreeClock_BecomesWholeAgainWhenAllAreJoined()
    {
        var chance = new Prng(3);
        var live = new List<IntervalTreeClock> { IntervalTreeClock.Seed };
        for (int i = 0; i < 300; i++)
        {
            int place = (int)chance.Between(0, live.Count);
            Assert.True(live[place].TryFork(out IntervalTreeClock? first, out IntervalTreeClock? second));
            live[place] = first.Event();
            live.Add(second);
        }

        while (live.Count > 1)
        {
            int place = (int)chance.Between(1, live.Count);
            Assert.True(live[0].TryJoin(live[place], out IntervalTreeClock? joined));
            live[0] = joined;
            live.RemoveAt(place);
        }

        Assert.StartsWith("(1, ", $"{live[0]}", StringComparison.Ordinal);
        Assert.DoesNotContain("(", $"{live[0].Event()}"[1..], StringComparison.Ordinal);
    }

    [Fact]
    public void IntervalTreeClock_ForksToItsDepthAndNoDeeper()
    {
        IntervalTreeClock clock = IntervalTreeClock.Seed;
        byte[] bytes = new byte[IntervalTreeClock.BytesMax];
        int forks = 0;
        while (clock.TryFork(out IntervalTreeClock? first, out _))
        {
            clock = first.Event();
            forks++;
        }

        Assert.Equal(IntervalTreeClock.DepthMax, forks);
        Assert.True(clock.TryWrite(bytes, out int length));
        Assert.True(IntervalTreeClock.TryRead(bytes.AsSpan(0, length), out _));
        Assert.False(clock.TryWrite(bytes.AsSpan(0, length - 1), out _));
        Assert.Throws<InvalidOperationException>(() => clock.Peek().Event());
    }

    // Goal: bytes are one clock or none, and one clock has one form. Method: random bytes, honest bytes with one
    // changed, every prefix; what is read is written back the same.
    [Fact]
    public void IntervalTreeClock_ReadsOneFormOnly()
    {
        var chance = new Prng(8);
        IntervalTreeClock clock = IntervalTreeClock.Seed;
        for (int i = 0; i < 12; i++)
        {
            Assert.True(clock.TryFork(out IntervalTreeClock? first, out IntervalTreeClock? second));
            clock = chance.Chance(1, 2) ? first.Event().Event() : second.Event();
        }

        byte[] honest = new byte[200];
        Assert.True(clock.TryWrite(honest, out int length));
        Assert.All(
            Enumerable.Range(0, length),
            cut => Assert.False(IntervalTreeClock.TryRead(honest.AsSpan(0, cut), out _)));
        byte[] again = new byte[200];
        int taken = 0;
        for (int round = 0; round < 50_000; round++)
        {
            byte[] bytes = round % 2 == 0 ? honest[..length] : new byte[chance.Between(0, 12)];
            for (int i = 0; i < bytes.Length; i++)
            {
                bool isChanged = round % 2 != 0 || chance.Chance(1, bytes.Length);
                bytes[i] = isChanged ? (byte)chance.Between(0, 256) : bytes[i];
            }

            if (IntervalTreeClock.TryRead(bytes, out IntervalTreeClock? read))
            {
                taken++;
                Assert.True(read.TryWrite(again, out int size));
                Assert.Equal(bytes, again[..size]);
            }
        }

        Assert.True(taken > 100);
        Assert.False(IntervalTreeClock.TryRead(new byte[IntervalTreeClock.BytesMax + 1], out _));
        byte[] nested = Enumerable.Repeat((byte)0xFF, IntervalTreeClock.BytesMax).ToArray();
        Assert.False(IntervalTreeClock.TryRead(nested, out _));
    }

    private static void Step(List<(IntervalTreeClock Clock, HashSet<int> Past)> live, Prng chance, int step)
    {
        int place = (int)chance.Between(0, live.Count);
        (IntervalTreeClock clock, HashSet<int> past) = live[place];
        int other = (int)chance.Between(0, live.Count);
        switch (chance.Between(0, 5))
        {
            case 0 when live.Count < 10:
                Assert.True(clock.TryFork(out IntervalTreeClock? first, out IntervalTreeClock? second));
                live[place] = (first, past);
                live.Add((second, [.. past]));
                break;
            case 1 when live.Count < 12:
                live.Add((clock.Peek(), [.. past]));
                break;
            case 2 when other != place:
                Assert.True(clock.TryJoin(live[other].Clock, out IntervalTreeClock? joined));
                live[place] = (joined, [.. past, .. live[other].Past]);
                live.RemoveAt(other);
                break;
            case 3 when other != place:
                Assert.True(clock.TryJoin(live[other].Clock.Peek(), out IntervalTreeClock? informed));
                live[place] = (informed, [.. past, .. live[other].Past]);
                break;
            default:
                if (!clock.IsAnonymous)
                {
                    live[place] = (clock.Event(), [.. past, step]);
                }

                break;
        }
    }
}
