using System.Collections.Generic;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using Xunit;

namespace CoreEngine.Tests.Documents;

public sealed class FrozenVectorTests
{
    [Fact]
    public void A_token_keeps_the_exact_vector_of_its_read_however_the_state_changes_later()
    {
        var random = new Prng(1);
        var current = new VersionVector();
        VersionVector? shared = null;
        var taken = new List<(FrozenVector Frozen, VersionVector Copy)>();
        for (int step = 0; step < 300; step++)
        {
            current[(int)random.Between(0, 10)]++;
            if (step % 70 == 69)
            {
                // Another replica's state replaces this one.
                current.CopyFrom(taken[(int)random.Between(0, step)].Copy);
            }

            taken.Add((FrozenVector.Of(current, ref shared), new VersionVector(current)));
        }

        foreach ((FrozenVector frozen, VersionVector copy) in taken)
        {
            Assert.Equal(new DocumentToken(1, copy), new DocumentToken(1, frozen));
            Assert.All(taken, other => Assert.Equal(other.Copy.Includes(copy), frozen.IsCoveredBy(other.Copy)));
        }
    }
}
