using System;
using CoreEngine.Protocol.Crdt.Text;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

public sealed class LeafIndexTests
{
    [Fact]
    public void Find_AgreesWithAnArrayWhilePagesFillWithMarks()
    {
        // Short ranges turn the three pages into tables. An even seed assigns no ID twice.
        for (int seed = 0; seed < 20; seed++)
        {
            (var random, var index, int[] leaves) = (new Random(seed), new LeafIndex(), new int[1024]);
            for (int step = 0; step < 400; step++)
            {
                (int id, int length, int leaf) = (random.Next(760), random.Next(1, 5), random.Next(1, 50));
                if (seed % 2 == 1 || !leaves.AsSpan(id, length).ContainsAnyExcept(0))
                {
                    index.Assign((ulong)id, length, leaf);
                    leaves.AsSpan(id, length).Fill(leaf);
                }

                for (id = step % 7; id < 768; id += 7)
                {
                    Assert.Equal(leaves[id], index.Find((ulong)id, out length));
                    Assert.True(leaves[id] != 0 || (length > 0 && !leaves.AsSpan(id, length).ContainsAnyExcept(0)));
                }
            }

            index.Flush();
            Assert.Equal(seed % 2 == 1, index.HasOverwritten);
            index.Assign((ulong)leaves.AsSpan().IndexOfAnyExcept(0), 1, 1);
            index.Flush();
            Assert.True(index.HasOverwritten);
        }
    }
}
