using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Who counts or writes on has the next entry in the place of the last one: short ways to the very state that
/// removing and adding gives.</summary>
public sealed class SuccessionTests
{
    private static readonly string[] Names = ["", "a", "seven77", "eight888", "nine 9999"];

    [Theory]
    [InlineData(2)]
    [InlineData(16)]
    public void JoinOfStates_IsWhatAllEventsGive(int actors)
    {
        for (ulong seed = 1; seed <= 300; seed++)
        {
            var random = new Prng(seed);
            int objects = (int)random.Between(1, 4);
            CrdtReplica[] replicas = [.. Enumerable.Range(1, actors).Select(static actor => new CrdtReplica(actor))];
            if (random.Chance(2, 3))
            {
                // All have counted, and know of it.
                foreach (CrdtReplica replica in replicas)
                {
                    CountOn(random, replica, objects);
                }

                CrdtReplica.Settle(replicas);
            }

            for (int step = 0; step < 2 * actors; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, actors)];
                CountOn(random, replica, objects);
                if (random.Chance(1, 3))
                {
                    replica.Pull(replicas[random.Between(0, actors)]);
                }
            }

            (CrdtReplica one, CrdtReplica other) = (replicas[0], replicas[1]);
            CrdtPart joined = CrdtPart.Join(CrdtPart.Of(one), CrdtPart.Of(other));
            CrdtPart back = CrdtPart.Join(CrdtPart.Of(other), CrdtPart.Of(one));
            one.Pull(other);
            Assert.Equal(CrdtPart.Of(one).Bytes(), joined.Bytes());
            Assert.Equal(joined.Bytes(), back.Bytes());
            Assert.Equal(one.State.Store.Digest, joined.Store.Digest);
            Assert.Equal(one.State.Store.Digest, back.Store.Digest);
            Assert.Equal(one.Restart().State.Store.Digest, joined.Store.Digest);
        }
    }

    [Fact]
    public void Update_LeavesAnOpenViewAsItIs()
    {
        CrdtReplica[] replicas = [new(1), new(2)];
        _ = replicas[0].Count("c", 3);
        replicas[1].Pull(replicas[0]);
        replicas[0].Pull(replicas[1]);
        DotStore store = replicas[1].State.Store;
        StateView view = store.Open(replicas[1].State.Vector);
        string before = Show(store, view);
        _ = replicas[0].Count("c", 4);
        replicas[1].Pull(replicas[0]);
        Assert.Equal(replicas[0].State.Store.Digest, store.Digest);
        Assert.Equal(before, Show(store, view));
        store.Close(view);
    }

    /// <summary>Somebody who watches is told of what goes and what comes: then nothing takes anything's place.
    /// </summary>
    [Fact]
    public void EventsWithAndWithoutAWatcher_GiveTheSame()
    {
        for (ulong seed = 1; seed <= 100; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] replicas = [new(1), new(2), new(3)];
            int told = 0;
            replicas[2].State.Changing = () => told += replicas[2].State.Store.Changes.Count;
            for (int step = 0; step < 60; step++)
            {
                CrdtReplica replica = replicas[random.Between(0, 2)];
                CountOn(random, replica, 4);
                if (random.Chance(1, 4))
                {
                    replicas[random.Between(0, 3)].Pull(replica);
                }
            }

            CrdtReplica.Settle(replicas);
            Assert.True(told > 60);
            Assert.Equal(replicas[0].Restart().State.Store.Digest, replicas[2].State.Store.Digest);
        }
    }

    [Fact]
    public void EntryOfAnyLength_IsFoundAfterItWasSucceeded()
    {
        CrdtReplica[] replicas = [new(1), new(2)];
        foreach (string element in Names)
        {
            foreach (string value in Names)
            {
                for (int time = 0; time < 3; time++)
                {
                    _ = replicas[0].Do(ObjectKind.LwwMap, "m", OperationCode.Assign, element, value + time);
                    replicas[1].Pull(replicas[0]);
                    Assert.Equal(replicas[0].State.Store.Digest, replicas[1].State.Store.Digest);
                    Assert.Equal(replicas[1].Restart().State.Store.Digest, replicas[1].State.Store.Digest);
                }
            }

            _ = replicas[0].Do(ObjectKind.LwwMap, "m", OperationCode.Remove, element);
        }

        replicas[1].Pull(replicas[0]);
        Assert.Equal(replicas[0].State.Store.Digest, replicas[1].State.Store.Digest);
        Assert.Equal(replicas[0].State.Store.Count, replicas[1].State.Store.Count);
    }

    private static void CountOn(Prng random, CrdtReplica replica, int objects)
    {
        switch (random.Between(0, objects))
        {
            case 0:
                _ = replica.Count("c", random.Between(1, 100));
                break;
            case 1:
                _ = replica.Count("other", random.Between(1, 100));
                break;
            case 2:
                _ = replica.Do(ObjectKind.Set, "s", OperationCode.Add, Names[random.Between(1, Names.Length)]);
                break;
            default:
                string name = Names[random.Between(0, Names.Length)];
                _ = replica.Do(ObjectKind.LwwRegister, "r", OperationCode.Assign, value: name);
                break;
        }
    }

    private static string Show(DotStore store, StateView view)
    {
        var entries = new List<string>();
        for (int slot = 0; slot < view.SlotCount; slot++)
        {
            if (view.TryRead(slot, out DotEntry entry))
            {
                entries.Add($"{entry.Dot} {System.Convert.ToHexString(view.BytesOf(entry))}");
            }
        }

        Assert.NotEmpty(entries);
        Assert.True(store.ViewCount > 0);
        return string.Join(", ", entries);
    }
}
