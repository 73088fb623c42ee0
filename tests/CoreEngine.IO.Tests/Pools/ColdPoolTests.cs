// Goal: what is rented is returned once, all of it, and nobody shares an object with another. Method: every way to
// break that, and many threads that keep to it.
using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Pools;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Pools;

public sealed class ColdPoolTests
{
    [Fact]
    public void Io_ColdPool_HandsOutWhatCameBack()
    {
        using var pool = new ColdPool<Thing>(static () => new Thing(), static _ => true, keptMax: 2, isChecked: true);
        Thing first = pool.Rent();
        pool.Return(first);
        Assert.Same(first, pool.Rent());
        pool.Return(first);
        Assert.Equal((2, 2, 1), (pool.Rented, pool.Returned, pool.Made));
    }

    [Fact]
    public void Io_ColdPool_SecondReturnIsFoundAtOnce()
    {
        var pool = new ColdPool<Thing>(static () => new Thing(), static _ => true, keptMax: 2, isChecked: true);
        Thing thing = pool.Rent();
        Thing other = pool.Rent();
        pool.Return(thing);
        Assert.Throws<InvariantException>(() => pool.Return(thing));
        Assert.Throws<InvariantException>(() => pool.Return(new Thing()));
        pool.Return(other);
        pool.Dispose();
    }

    /// <summary>Unchecked, as in release, at least the sum does not come out.</summary>
    [Fact]
    public void Io_ColdPool_MoreReturnsThanRentsAreFoundWithoutWatchingObjects()
    {
        var pool = new ColdPool<Thing>(static () => new Thing(), static _ => true, keptMax: 2, isChecked: false);
        Thing thing = pool.Rent();
        pool.Return(thing);
        Assert.Throws<InvariantException>(() => pool.Return(thing));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Io_ColdPool_WhoKeepsOneIsFoundAtTheEnd(bool isChecked)
    {
        var pool = new ColdPool<Thing>(static () => new Thing(), static _ => true, keptMax: 2, isChecked);
        _ = pool.Rent();
        Assert.Throws<InvariantException>(pool.Dispose);
    }

    [Fact]
    public void Io_ColdPool_WhatCannotBeUsedAgainOrDoesNotFitIsDisposedOnce()
    {
        var pool = new ColdPool<Thing>(
            static () => new Thing(), static thing => !thing.IsSpoilt, keptMax: 1, isChecked: true);
        Thing[] things = [pool.Rent(), pool.Rent(), pool.Rent()];
        things[0].IsSpoilt = true;
        Array.ForEach(things, pool.Return);
        Assert.Equal(2, things.Sum(static thing => thing.Disposals));
        Assert.Equal(1, things[0].Disposals);
        pool.Dispose();
        Assert.All(things, static thing => Assert.Equal(1, thing.Disposals));
    }

    [Fact]
    public void Io_ColdPool_ManyThreadsNeverShareOne()
    {
        const int Rounds = 20_000;
        using var pool = new ColdPool<Thing>(static () => new Thing(), static _ => true, keptMax: 4, isChecked: true);
        Parallel.For(0, 4, _ =>
        {
            for (int round = 0; round < Rounds; round++)
            {
                Thing thing = pool.Rent();
                Assert.Equal(1, Interlocked.Increment(ref thing.Users));
                Assert.Equal(0, Interlocked.Decrement(ref thing.Users));
                pool.Return(thing);
            }
        });
        Assert.Equal(4 * Rounds, pool.Rented);
        Assert.Equal(pool.Rented, pool.Returned);
        Assert.InRange(pool.Made, 1, Rounds);
    }

    private sealed class Thing : IDisposable
    {
        internal int Users;

        internal bool IsSpoilt { get; set; }

        internal int Disposals { get; private set; }

        public void Dispose() => Disposals++;
    }
}
