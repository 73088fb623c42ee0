using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The laws of state-based types, for each type, over generated histories of two to seven replicas whose
/// deltas are lost, repeated and come in any order.</summary>
public sealed class LawTests
{
    public static TheoryData<byte> Kinds => new(CrdtChange.Kinds.Select(static kind => (byte)kind));

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Kinds))]
    public void Folding_OnSomeReplicasBeforeOthers_ChangesNoValueAndBringsNothingBack(byte kind)
    {
        for (ulong seed = 1; seed <= 150; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = KernelTests.Make((int)random.Between(2, 8));
            var control = new CrdtControl(replicas);
            for (int step = 0; step < 120; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, replicas.Length)];
                switch (random.Between(0, 10))
                {
                    case < 3:
                        Exchange(random, replicas[random.Between(0, replicas.Length)], replica);
                        break;
                    case 3:
                        control.Cut(replica);
                        break;
                    default:
                        CrdtChange.Do(random, replica, (ObjectKind)kind);
                        break;
                }
            }

            CrdtReplica.Settle(replicas);
            string value = CrdtChange.Read(replicas[0]);
            control.Finish();
            Assert.Equal(value, CrdtChange.Read(replicas[0]));
            Assert.Empty(replicas[0].State.Store.Marked);
        }
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Join_IsCommutativeAssociativeIdempotent_AndAMutatorAnInflation(byte kind)
    {
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = Diverge(random, (ObjectKind)kind, 3);
            CrdtPart[] parts = [.. replicas.Select(CrdtPart.Of)];
            byte[] all = CrdtPart.Join(parts[0], parts[1], parts[2]).Bytes();
            Assert.Equal(all, CrdtPart.Join(parts[2], parts[1], parts[0]).Bytes());
            Assert.Equal(all, CrdtPart.Join(parts[0], CrdtPart.Join(parts[1], parts[2])).Bytes());
            Assert.Equal(all, CrdtPart.Join(parts[0], parts[1], parts[2], parts[1], parts[0]).Bytes());

            CrdtChange.Do(random, replicas[0], (ObjectKind)kind);
            CrdtPart changed = CrdtPart.Of(replicas[0]);
            Assert.Equal(changed.Bytes(), CrdtPart.Join(parts[0], changed).Bytes());
            Assert.Equal(changed.Bytes(), CrdtPart.Join(changed, parts[0]).Bytes());

            // Deltas one by one give what whole states do.
            parts = [.. replicas.Select(CrdtPart.Of)];
            CrdtReplica.Settle(replicas);
            Assert.Equal(CrdtPart.Of(replicas[1]).Bytes(), CrdtPart.Join(parts).Bytes());
        }
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void State_IsTheJoinOfItsSingleEntries_AndOfWhatItWrites(byte kind)
    {
        for (ulong seed = 1; seed <= 40; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica replica = Diverge(random, (ObjectKind)kind, 3)[0];
            var whole = CrdtPart.Of(replica);
            List<CrdtPart> singles = whole.Decompose();
            for (int i = singles.Count - 1; i > 0; i--)
            {
                int other = (int)random.Between(0, i + 1);
                (singles[i], singles[other]) = (singles[other], singles[i]);
            }

            Assert.Equal(whole.Bytes(), CrdtPart.Join([.. singles]).Bytes());
            CrdtReplica restored = replica.Restart();
            Assert.Equal(replica.Bytes(), restored.Bytes());
            Assert.Equal(replica.State.Store.Digest, restored.State.Store.Digest);
            Assert.Equal(CrdtChange.Read(replica), CrdtChange.Read(restored));
        }
    }

    [Fact]
    public void Digests_AreEqual_WhenStatesAreAndOnlyThen()
    {
        var digests = new Dictionary<string, UInt128>();
        for (ulong seed = 1; seed <= 100; seed++)
        {
            var random = new Prng(seed);
            foreach (ObjectKind kind in CrdtChange.Kinds)
            {
                foreach (CrdtReplica replica in Diverge(random, kind, 2))
                {
                    var entries = new ByteBuffer();
                    StateWriter.WriteAll(replica.State.Store, entries);
                    string bytes = Convert.ToHexString(entries.Written);
                    UInt128 digest = replica.State.Store.Digest;
                    Assert.Equal(digest, digests.GetValueOrDefault(bytes, digest));
                    digests[bytes] = digest;
                }
            }
        }

        Assert.True(digests.Count > 1000);
        Assert.Equal(digests.Count, digests.Values.Distinct().Count());
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Replay_OnARestoredSnapshot_GivesTheSameEvents(byte kind)
    {
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = Diverge(random, (ObjectKind)kind, 3);
            var control = new CrdtControl(replicas);
            CrdtReplica replica = replicas[0];
            CrdtReplica restored = replica.Restart();
            for (int step = 0; step < 40; step++)
            {
                if (random.Chance(1, 4))
                {
                    CrdtReplica other = replicas[random.Between(1, 3)];
                    other.Pull(replica);
                    CrdtChange.Do(random, other, (ObjectKind)kind);
                    if (random.Chance(1, 3))
                    {
                        control.Cut(other);
                    }

                    replica.Pull(other);
                    restored.Pull(other);
                }
                else
                {
                    ulong draw = random.Next();
                    restored.Clock = replica.Clock;
                    CrdtChange.Do(new Prng(draw), replica, (ObjectKind)kind);
                    CrdtChange.Do(new Prng(draw), restored, (ObjectKind)kind);
                }

                Assert.Equal(replica.Bytes(), restored.Bytes());
            }

            ulong first = restored.State.Events.OldestOf(1);
            if (first != 0)
            {
                (ByteBuffer one, ByteBuffer other) = (new ByteBuffer(), new ByteBuffer());
                _ = replica.State.WriteInterval(1, first, 1 << 20, one);
                _ = restored.State.WriteInterval(1, first, 1 << 20, other);
                Assert.True(Interval.TryRead(one.Written, out Interval written));
                Assert.True(Interval.TryRead(other.Written, out Interval rewritten));
                Assert.Equal(written.Events, rewritten.Events);
            }
        }
    }

    /// <summary>Replicas that know some of each other's changes.</summary>
    private static CrdtReplica[] Diverge(Prng random, ObjectKind kind, int count)
    {
        CrdtReplica[] replicas = KernelTests.Make(count);
        for (int step = 0; step < 50; step++)
        {
            CrdtReplica replica = replicas[random.Between(0, count)];
            if (random.Chance(1, 5))
            {
                replica.Pull(replicas[random.Between(0, count)]);
            }
            else
            {
                CrdtChange.Do(random, replica, kind);
            }
        }

        return replicas;
    }

    private static void Exchange(Prng random, CrdtReplica from, CrdtReplica to)
    {
        List<byte[]> deltas = from.DeltasFor(to, lengthMax: 64);
        for (int i = 0; i < deltas.Count; i++)
        {
            byte[] delta = deltas[(int)random.Between(0, deltas.Count)];
            if (random.Chance(4, 5))
            {
                Assert.NotEqual(ApplyOutcome.Rejected, to.Take(delta).Outcome);
            }
        }
    }
}
