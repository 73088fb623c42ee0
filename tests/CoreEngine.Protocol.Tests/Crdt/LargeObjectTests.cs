using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Counts and indexes that are kept up to date equal a full scan, and resets have no size limit.</summary>
public sealed class LargeObjectTests
{
    [Theory]
    [MemberData(nameof(LawTests.Kinds), MemberType = typeof(LawTests))]
    public void CountsAndIndexes_FollowConcurrentChangesAndFolding(byte kind)
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = KernelTests.Make(3);
            var control = new CrdtControl(replicas);
            for (int step = 0; step < 150; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, replicas.Length)];
                switch (random.Between(0, 10))
                {
                    case < 3:
                        replica.Pull(replicas[random.Between(0, replicas.Length)]);
                        break;
                    case 3:
                        control.Cut(replica);
                        break;
                    default:
                        CrdtChange.Do(random, replica, (ObjectKind)kind);
                        break;
                }

                Verify(replica.State.Store, 0);
            }
        }
    }

    [Fact]
    public void SortedIds_ListWhatFollowsAnyKey_InByteOrder()
    {
        // Keys that are empty, equal, end in zeros, or share more than the radix sort looks at.
        var random = new Prng(1);
        int[] prefixes = [0, 6, 7, 14, 200];
        byte[][] keys =
        [
            .. Enumerable.Range(0, 4000).Select(i => Enumerable.Repeat((byte)1, prefixes[i % prefixes.Length])
                .Concat(Enumerable.Range(0, i % 9).Select(_ => (byte)(random.Between(0, 4) * 85))).ToArray()),
        ];
        var sorted = new SortedIds(Enumerable.Range(0, 1000).ToArray(), id => keys[id]);
        Enumerable.Range(1000, 3000).ToList().ForEach(sorted.Add);
        Enumerable.Range(500, 2500).ToList().ForEach(sorted.Remove);

        var order = Comparer<byte[]>.Create(static (left, right) => left.AsSpan().SequenceCompareTo(right));
        int[] left = [.. Enumerable.Range(0, 500).Concat(Enumerable.Range(3000, 1000)).OrderBy(id => keys[id], order)];
        Assert.Equal(left, sorted.After(null));
        Assert.All(keys[480..520], key =>
            Assert.Equal(left.Where(id => order.Compare(keys[id], key) > 0), sorted.After(key)));
        left.ToList().ForEach(sorted.Remove);
        Assert.Empty(sorted.After([]));
    }

    [Fact]
    public void AResetLongerThanAnInterval_IsRefusedAsInOlderLogs_UnlessItsCommandAllowsIt()
    {
        var replica = new CrdtReplica(1);
        (ObjectKind, string) map = (ObjectKind.Map, new string('m', 1000));
        for (int i = 0; i < 500; i++)
        {
            byte[] counter = CrdtReplica.Path(map, (ObjectKind.Counter, $"{i}"));
            _ = replica.Do(counter, OperationCode.Increment, [], CrdtReplica.Amount(1));
        }

        var reset = new ByteBuffer();
        Operation.Write(reset, OperationCode.Reset, CrdtReplica.Path(map), default, default);
        Assert.Equal(OperationRefusal.TooLarge, replica.State.Execute(reset.Written, 0, new ByteBuffer()));
        Assert.Equal(500, replica.State.Store.Objects[0].Weight);

        ulong before = replica.Sequence;
        var command = new ByteBuffer();
        DocumentLog.WriteOperations(command, reset.Written, 0);
        DocumentLog.Apply(replica.State, command.Written, 0, new ByteBuffer());
        Assert.Equal((0, before + 500), (replica.State.Store.Objects[0].Weight, replica.Sequence));
        Assert.Equal(0, replica.State.WriteInterval(1, before + 1, int.MaxValue, new ByteBuffer()));
    }

    /// <summary>Checks an object and those below it, and indexes them for the next check.</summary>
    private static void Verify(DotStore store, int row)
    {
        ObjectTable objects = store.Objects;
        bool isMap = ObjectPath.HoldsObjects(objects[row].Kind);
        var ids = new List<int>();
        for (int child = objects[row].FirstChild; child != 0; child = objects[child].NextSibling)
        {
            ids.Add(child);
            Verify(store, child);
        }

        for (int slot = isMap ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            ids.Add(slot);
        }

        if (ObjectItems.IsCounted(objects[row].Kind))
        {
            string[] visible =
            [
                .. ids.Where(slot => ObjectItems.Contains(store, row, store.ElementOf(slot)))
                    .Select(Element).Distinct().Order(StringComparer.Ordinal),
            ];
            Assert.Equal(visible.Length, ObjectItems.Count(store, row));
            Assert.Equal(visible, ObjectItems.Sorted(store, row, null, keepsIndex: false).Select(Element));
        }

        if (isMap || ObjectItems.IsCounted(objects[row].Kind))
        {
            var fresh = new SortedIds(ids.ToArray(), id => ObjectItems.KeyOf(store, row, id));
            objects.KeepIndex(row, objects.IndexOf(row) ?? fresh);
            Assert.Equal(fresh.After(null), objects.IndexOf(row)!.After(null));
        }

        string Element(int slot) => Convert.ToHexString(store.ElementOf(slot));
    }
}
