using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Replicas over a network and on machines that fail in every way: all come to the same state, none ever shows
/// half a transaction, nothing that was removed comes back, and then they are silent.</summary>
public sealed class SyncTests
{
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(2, 0, 0)]
    [InlineData(3, 10, 5)]
    [InlineData(5, 20, 10)]
    [InlineData(7, 5, 2)]
    public void Replicas_ConvergeThroughFaults(int count, int lost, int refused)
    {
        for (ulong seed = 1; seed <= 30; seed++)
        {
            var faults = new SyncFaults(lost, lost, refused, IsReordering: seed % 2 == 0);
            var world = new SyncWorld(seed, count, faults);
            var workload = new SyncWorkload(world);
            for (int round = 0; round < 60; round++)
            {
                workload.Write(10);
                workload.Disturb();
                world.Run(world.Random.Between(0, 100 * SyncWorld.Ms));
            }

            workload.Heal();
            world.Settle();
            workload.Check();
        }
    }

    /// <summary>Logs of events are short, so that whoever was away finds them cut: states are fetched whole or in part
    /// while all go on writing, peers go away and processes end.</summary>
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(2, 0)]
    [InlineData(3, 10)]
    [InlineData(5, 3)]
    public void Replicas_ConvergeThroughStates_WhenLogsAreCut(int count, int lost)
    {
        long fetched = 0;
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var faults = new SyncFaults(lost, lost, lost / 2, IsReordering: seed % 3 == 0);
            var options = new SyncOptions { MessageBytesMax = 200, StateBytesMax = 800 };
            var world = new SyncWorld(seed, count, faults, options, eventBytesMax: 2000);
            var workload = new SyncWorkload(world);
            for (int round = 0; round < 60; round++)
            {
                workload.Write(20);
                workload.Disturb();
                if (world.Random.Chance(1, 20))
                {
                    workload.Replace();
                }

                world.Run(world.Random.Between(0, 2000 * SyncWorld.Ms));
            }

            workload.Heal();
            world.Settle();
            workload.Check();
            world.Run(60_000 * SyncWorld.Ms);
            foreach (SyncNode node in world.Nodes)
            {
                fetched += node.Sync.Counters.StatesFetched;
                Assert.Equal(0, node.State.Staged.Entries.Count);
                Assert.True(node.Differences == 0, $"seed {seed}: states with the same events differed: {world}");
            }
        }

        Assert.True(fetched > 20, $"{fetched} states were fetched: the test has not met its case");
    }
}

/// <summary>Clients that write transactions whose halves belong together, and an adversary that cuts links and ends
/// processes.</summary>
internal sealed class SyncWorkload
{
    private readonly SyncWorld _world;
    private readonly HashSet<string> _removed = [];
    private int _elements;

    internal SyncWorkload(SyncWorld world)
    {
        _world = world;
        world.Watch = CheckHalves;
    }

    internal void Write(int most)
    {
        Prng random = _world.Random;
        for (int i = 0; i < random.Between(0, most + 1); i++)
        {
            SyncNode node = _world[(int)random.Between(1, _world.Nodes.Count + 1)];
            if (!node.IsUp)
            {
                continue;
            }

            if (random.Chance(1, 3) && node.State.Store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "left"))) is > 0)
            {
                int row = node.State.Store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "left")));
                int slot = node.State.Store.FirstOf(row);
                string element = System.Text.Encoding.UTF8.GetString(node.State.Store.ElementOf(slot));
                node.Do(
                    (ObjectKind.Set, "left", OperationCode.Remove, element),
                    (ObjectKind.Set, "right", OperationCode.Remove, element));
            }
            else
            {
                string element = $"e{_elements++}";
                node.Do(
                    (ObjectKind.Set, "left", OperationCode.Add, element),
                    (ObjectKind.Counter, $"c{random.Between(0, 5)}", OperationCode.Increment, "xx"),
                    (ObjectKind.Set, "right", OperationCode.Add, element));
            }
        }
    }

    internal void Disturb()
    {
        Prng random = _world.Random;
        uint one = (uint)random.Between(1, _world.Nodes.Count + 1);
        uint other = (uint)random.Between(1, _world.Nodes.Count + 1);
        if (one != other && random.Chance(1, 3))
        {
            _world.Link(one, other, random.Chance(1, 2));
        }

        SyncNode node = _world[(int)one];
        if (!node.IsUp)
        {
            node.Start();
        }
        else if (random.Chance(1, 10))
        {
            node.Crash();
        }
        else if (random.Chance(1, 10))
        {
            node.TakeSnapshot();
        }
    }

    /// <summary>A replica loses its medium, while all others are there to have what it has told.</summary>
    internal void Replace()
    {
        SyncNode node = _world[(int)_world.Random.Between(1, _world.Nodes.Count + 1)];
        if (node.IsUp && IsKnownElsewhere(node))
        {
            node.Crash();
            node.Wipe();
            node.Start();
        }
    }

    private bool IsKnownElsewhere(SyncNode node)
    {
        foreach (SyncNode other in _world.Nodes)
        {
            if (other != node && other.IsUp && other.State.Vector.Includes(node.State.Vector))
            {
                return true;
            }
        }

        return false;
    }

    internal void Heal()
    {
        _world.Faults = new SyncFaults();
        foreach (SyncNode node in _world.Nodes)
        {
            if (!node.IsUp)
            {
                node.Start();
            }
        }

        for (uint one = 1; one <= _world.Nodes.Count; one++)
        {
            for (uint other = one + 1; other <= _world.Nodes.Count; other++)
            {
                _world.Link(one, other, isUp: true);
            }
        }
    }

    /// <summary>What was removed anywhere is gone everywhere: no element is ever added twice.</summary>
    internal void Check()
    {
        Assert.True(_elements > 0);
        DotStore store = _world[1].State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "left")));
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            Assert.DoesNotContain(System.Text.Encoding.UTF8.GetString(store.ElementOf(slot)), _removed);
        }
    }

    /// <summary>Both sets change in one transaction: no replica ever shows them unlike.</summary>
    private void CheckHalves(SyncNode node)
    {
        HashSet<string> left = ElementsOf(node, "left");
        Assert.True(left.SetEquals(ElementsOf(node, "right")), $"half a transaction shows at {node}");
        Assert.False(left.Overlaps(node.Gone), $"something came back at {node}");
        node.Seen.ExceptWith(left);
        node.Gone.UnionWith(node.Seen);
        _removed.UnionWith(node.Seen);
        node.Seen = left;
    }

    private static HashSet<string> ElementsOf(SyncNode node, string name)
    {
        DotStore store = node.State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, name)));
        var elements = new HashSet<string>(StringComparer.Ordinal);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            _ = elements.Add(System.Text.Encoding.UTF8.GetString(store.ElementOf(slot)));
        }

        return elements;
    }
}
