// Goal: no place is given out twice, none is lost, and free ones come back in the order in which they lie in memory.
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Proposals;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ProposalPlacesTests
{
    [Fact]
    public void Places_ComeBackInTheirOrder_InWhateverOrderTheyWereLetGo()
    {
        const int Count = 3000;
        var places = new ProposalSlotPool();
        var random = new Prng(5);
        for (int round = 0; round < 20; round++)
        {
            List<int> rented = [.. Enumerable.Range(0, Count).Select(_ => places.Rent())];
            Assert.Equal(Enumerable.Range(0, Count), rented);
            for (int left = Count; left > 0; left--)
            {
                int at = (int)random.Between(0, left);
                Assert.Equal(rented[at], places.At(rented[at])!.Slot);
                places.Return(rented[at]);
                rented[at] = rented[left - 1];
            }
        }
    }

    [Fact]
    public void Places_RentedByManyThreads_HaveOneOwnerAtATime()
    {
        const int Threads = 4;
        const int Held = 100;
        var places = new ProposalSlotPool();
        int[] owners = new int[1 << 16];
        int breaches = 0;
        Thread[] threads = [.. Enumerable.Range(1, Threads).Select(me => new Thread(() =>
        {
            var held = new Queue<int>();
            for (int i = 0; i < 300_000; i++)
            {
                int place = places.Rent();
                _ = Interlocked.Add(ref breaches, Interlocked.Exchange(ref owners[place], me) == 0 ? 0 : 1);
                held.Enqueue(place);
                while (held.Count > (i % 1000 == 0 ? 0 : Held))
                {
                    int old = held.Dequeue();
                    _ = Interlocked.Add(ref breaches, Interlocked.Exchange(ref owners[old], 0) == me ? 0 : 1);
                    places.Return(old);
                }
            }

            while (held.TryDequeue(out int last))
            {
                owners[last] = 0;
                places.Return(last);
            }
        }))];
        foreach (Thread thread in threads)
        {
            thread.Start();
        }

        foreach (Thread thread in threads)
        {
            thread.Join();
        }

        Assert.Equal(0, breaches);

        // All of them are free again, and not many more were made than were needed at a time.
        int made = 0;
        while (places.At(made) is not null)
        {
            made++;
        }

        int[] all = [.. Enumerable.Range(0, made).Select(_ => places.Rent())];
        Assert.Equal(Enumerable.Range(0, made), all.Order());
        Assert.InRange(made, Held, 2 * Threads * Held);
    }
}
