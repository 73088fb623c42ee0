using System;
using System.Linq;
using CoreEngine.Protocol.Sessions;
using Xunit;

namespace CoreEngine.Protocol.Tests.Sessions;

/// <summary>Keys are consecutive numbers, so each one's position is known.</summary>
public class KeyQueueTests
{
    [Fact]
    public void Preloaded_keys_are_found_only_while_held_as_the_index_grows_and_shrinks()
    {
        var queue = new KeyQueue();
        int head = 0;
        (int, int)[] steps = [(0, 0), (1, 0), (70, 3), (5_000, 4_900), (20_000, 9), (0, 20_159)];
        foreach ((int added, int dropped) in steps)
        {
            for (int i = 0; i < added; i++)
            {
                Assert.True(queue.TryAdd(new TakenKey(1, (ulong)(head + queue.Count), 0, 0, default)));
            }

            AssertFound(queue, head);
            for (int i = 0; i < dropped; i++)
            {
                queue.Unlink(i);
            }

            queue.Drop(dropped);
            head += dropped;
            AssertFound(queue, head);
        }

        Assert.Equal(0, queue.Count);
    }

    private static void AssertFound(KeyQueue queue, int head)
    {
        foreach (int[] keys in Enumerable.Range(0, head + queue.Count + 100).Chunk(KeyQueue.ChainsMax))
        {
            queue.Preload(Array.ConvertAll(keys, static key => (1UL, (ulong)key)));
            Assert.Equal(
                keys.Select(key => key >= head && key < head + queue.Count ? key - head : -1),
                keys.Select(key => queue.Find(1, (ulong)key)));
        }
    }
}
