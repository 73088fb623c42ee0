using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The flat set of entries under random histories of several replicas: deltas are lost, repeated and come in
/// any order, and all states end as the same bytes.</summary>
public sealed class KernelTests
{
    private static readonly ObjectKind[] Sets =
        [ObjectKind.Set, ObjectKind.GrowSet, ObjectKind.TwoPhaseSet, ObjectKind.RemoveWinsSet];

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(7)]
    public void Replicas_WithTheSameEvents_AreEqualBytes(int count)
    {
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = Make(count);
            for (int step = 0; step < 200; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, count)];
                if (random.Chance(1, 3))
                {
                    Exchange(random, replicas[random.Between(0, count)], replica);
                }
                else
                {
                    Change(random, replica);
                }
            }

            CrdtReplica.Settle(replicas);
        }
    }

    /// <summary>A store that stayed sparse would be copied again at every cut.</summary>
    [Theory]
    [InlineData(4, 0)]
    [InlineData(200, 100)]
    [InlineData(200, 400)]
    [InlineData(200, 2000)]
    public void ADenseCopy_IsNotSparse(int valueBytes, int kept)
    {
        const int Small = 10_000;
        const int Large = 50_000;
        var store = new DotStore();
        int row = store.Objects.Open(0, ObjectKind.Set, "set"u8);
        for (int i = 1; i <= Small + Large; i++)
        {
            byte[] value = new byte[i > Small ? valueBytes : 0];
            _ = store.Add(new Dot(1, (ulong)i).Value, row, BitConverter.GetBytes(i), value);
        }

        for (int i = Small + kept + 1; i <= Small + Large; i++)
        {
            _ = store.Remove(new Dot(1, (ulong)i).Value);
        }

        store.Commit();
        Assert.True(store.IsSparse);
        Assert.False(store.ToDense().IsSparse);
    }

    [Fact]
    public void WholeStates_JoinToWhatDeltasGive()
    {
        for (ulong seed = 1; seed <= 100; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = Make(3);
            for (int step = 0; step < 120; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, 3)];
                if (random.Chance(1, 4))
                {
                    replica.Pull(replicas[random.Between(0, 3)]);
                }
                else
                {
                    Change(random, replica);
                }
            }

            CrdtPart[] parts = System.Array.ConvertAll(replicas, CrdtPart.Of);
            var joined = CrdtPart.Join(parts[2], parts[0], parts[1], parts[2]);
            CrdtReplica.Settle(replicas);
            Assert.Equal(replicas[0].State.Store.Digest, joined.Store.Digest);
            Assert.Equal(replicas[0].State.Store.Count, joined.Store.Count);
        }
    }

    [Fact]
    public void RefusedTransaction_LeavesNothing()
    {
        var replica = new CrdtReplica(1);
        _ = replica.Do(ObjectKind.Set, "s", OperationCode.Add, "a");
        byte[] before = replica.Bytes();
        byte[] set = CrdtReplica.Path((ObjectKind.Set, "s"));
        OperationRefusal refusal = replica.TryDo(
            out _,
            (set, OperationCode.Remove, "a"u8.ToArray(), []),
            (set, OperationCode.Add, "b"u8.ToArray(), []),
            (CrdtReplica.Path((ObjectKind.Set, "other")), OperationCode.Add, "b"u8.ToArray(), []),
            (set, OperationCode.Increment, [], [2]));
        Assert.Equal(OperationRefusal.NotSupported, refusal);
        Assert.Equal(before, replica.Bytes());
        Assert.Equal(1, replica.State.Store.Objects.Count);
    }

    [Fact]
    public void EmptiedObjects_LeaveNothing()
    {
        var replica = new CrdtReplica(1);
        for (int i = 0; i < 10_000; i++)
        {
            _ = replica.Do(ObjectKind.Set, $"s{i}", OperationCode.Add, "a");
            _ = replica.Do(ObjectKind.Set, $"s{i}", OperationCode.Remove, "a");
        }

        Assert.Equal(0, replica.State.Store.Objects.Count);
        Assert.Equal(0, replica.State.Store.Count);
        Assert.Equal(0, replica.State.Store.BytesInUse);
        Assert.Equal((UInt128)0, replica.State.Store.Digest);
    }

    [Fact]
    public void View_ShowsTheStateAsItWas()
    {
        var random = new Prng(5);
        var replica = new CrdtReplica(1);
        for (int round = 0; round < 50; round++)
        {
            for (int i = 0; i < 100; i++)
            {
                Change(random, replica);
            }

            UInt128 digest = replica.State.Store.Digest;
            int count = replica.State.Store.Count;
            StateView view = replica.State.Store.Open(replica.State.Vector);
            for (int i = 0; i < 300; i++)
            {
                Change(random, replica);
            }

            var copy = new DotStore();
            for (int slot = 0; slot < view.SlotCount; slot++)
            {
                if (view.TryRead(slot, out DotEntry entry))
                {
                    var path = new ByteBuffer();
                    replica.State.Store.Objects.WritePath(entry.Object, path);
                    ReadOnlySpan<byte> bytes = view.BytesOf(entry);
                    _ = copy.Add(
                        entry.Dot,
                        copy.Objects.Open(path.Written),
                        bytes[..entry.ElementLength],
                        bytes[entry.ElementLength..],
                        entry.Mark);
                }
            }

            Assert.Equal(count, copy.Count);
            Assert.Equal(digest, copy.Digest);
            replica.State.Store.Close(view);
            replica.State.Store.FreeRetired();
            Assert.Equal(0, replica.State.Store.RetiredCount);
        }
    }

    internal static CrdtReplica[] Make(int count)
    {
        var replicas = new CrdtReplica[count];
        for (int i = 0; i < count; i++)
        {
            replicas[i] = new CrdtReplica(i + 1);
        }

        return replicas;
    }

    /// <summary>A random operation on one of few objects, so that they collide.</summary>
    internal static void Change(Prng random, CrdtReplica replica)
    {
        string element = $"e{random.Between(0, 6)}";
        string name = $"n{random.Between(0, 2)}";
        switch (random.Between(0, 8))
        {
            case 0:
                _ = replica.Count(name, random.Between(-5, 10));
                break;
            case 1:
                _ = replica.Do(ObjectKind.Counter, name, OperationCode.Reset);
                break;
            case 2:
                _ = replica.Do(ObjectKind.LwwRegister, name, OperationCode.Assign, "", element);
                break;
            case 3:
                _ = replica.Do(ObjectKind.MvRegister, name, OperationCode.Assign, "", element);
                break;
            case 4:
                OperationCode flag = random.Chance(1, 2) ? OperationCode.Enable : OperationCode.Disable;
                _ = replica.Do(ObjectKind.DisableWinsFlag, name, flag);
                break;
            case 5:
                _ = replica.Do(ObjectKind.LwwMap, name, OperationCode.Assign, element, $"{replica.Clock}");
                break;
            default:
                ObjectKind kind = Sets[random.Between(0, Sets.Length)];
                bool removes = kind != ObjectKind.GrowSet && random.Chance(1, 3);
                _ = replica.Do(kind, name, removes ? OperationCode.Remove : OperationCode.Add, element);
                break;
        }
    }

    /// <summary>Some deltas arrive, in any order, some twice, some not at all.</summary>
    private static void Exchange(Prng random, CrdtReplica from, CrdtReplica to)
    {
        List<byte[]> deltas = from.DeltasFor(to, lengthMax: 64);
        for (int i = 0; i < deltas.Count; i++)
        {
            byte[] delta = deltas[(int)random.Between(0, deltas.Count)];
            if (random.Chance(4, 5))
            {
                Assert.NotEqual(ApplyOutcome.Rejected, to.State.Apply(delta).Outcome);
            }
        }
    }
}
