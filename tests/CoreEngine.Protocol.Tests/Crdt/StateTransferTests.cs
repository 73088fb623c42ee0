using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Replicas whose events are kept nowhere any more: states are compared and fetched.</summary>
public sealed class StateTransferTests(ITestOutputHelper output)
{
    private const long Ms = SyncWorld.Ms;

    /// <summary>A new replica comes while others write: it takes the state at one moment and the events from there
    /// on.</summary>
    [Fact]
    public void Crdt_S43_NewReplica_TakesASnapshot_WhileWritesGoOn()
    {
        SyncWorld world = Loaded(2, 20_000, out SyncNode joiner);
        joiner.Crash();
        joiner.Wipe();
        joiner.Start();
        for (int i = 0; joiner.Sync.Counters.StatesFetched == 0; i++)
        {
            Assert.True(i < 10_000);
            world[1].Do(
                (ObjectKind.Set, "s", OperationCode.Add, $"during{i}"),
                (ObjectKind.Set, "s", OperationCode.Remove, $"key{i}"));
            world.Run(Ms);
        }

        world.Settle();
    }

    /// <summary>The link breaks when most of a state has come: nothing shows of it, and only the rest comes
    /// later.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Crdt_S44_BrokenTransfer_GoesOnWhereItWas(bool isServerLost)
    {
        var options = new SyncOptions { MessageBytesMax = 4096, StateBytesMax = 16 * 1024 };
        SyncWorld world = Loaded(3, 20_000, out SyncNode joiner, options);
        joiner.Crash();
        joiner.Wipe();
        world.Bytes = 0;
        joiner.Start();
        int whole = world[1].State.Store.Count;
        world.RunUntil(() => joiner.State.Staged.Entries.Count > whole * 6 / 10);
        long first = world.Bytes;
        foreach (uint other in new uint[] { 1, 2 })
        {
            world.Link(other, joiner.Id, isUp: false);
        }

        world.Run(2000 * Ms);
        Assert.Equal(0, joiner.State.Store.Count);
        for (int actor = 0; actor < joiner.State.Vector.Length; actor++)
        {
            Assert.True(actor == joiner.Actor || joiner.State.Vector[actor] == 0);
        }

        if (isServerLost)
        {
            // Its process ends too, and both servers have other views by now.
            joiner.Crash();
            joiner.Start();
            world.Run(60_000 * Ms);
        }

        world[1].Do((ObjectKind.Set, "s", OperationCode.Remove, "key3"));
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "later"));
        world.Bytes = 0;
        world.Link(1, joiner.Id, isUp: true);
        world.Link(2, joiner.Id, isUp: true);
        world.Settle();
        output.WriteLine($"{first} bytes before, {world.Bytes} after");
        Assert.True(world.Bytes < first * 9 / 10, $"{first} bytes before, {world.Bytes} after");
        Assert.False(SyncScenarioTests.Has(joiner, "key3"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_missed_rewrite_waits_in_a_file_and_resumes_after_a_restart(bool hasSnapshot)
    {
        const int Keys = 10_000;
        var options = new SyncOptions { MessageBytesMax = 4096, StateBytesMax = 16 * 1024 };
        SyncWorld world = Loaded(2, Keys, out SyncNode absent, options);
        world.Link(1, 2, isUp: false);
        for (int i = 0; i < Keys; i++)
        {
            world[1].Do(
                (ObjectKind.Set, "s", OperationCode.Remove, $"key{i}"),
                (ObjectKind.Set, $"t{i % 700}", OperationCode.Add, $"key{i}"));
            world.Run(Ms);
        }

        ForgetEvents(world);
        world.Link(1, 2, isUp: true);
        world.RunUntil(() => absent.State.Staged.Entries.Count > Keys / 2);
        int staged = absent.State.Staged.Entries.Count;

        // The file refuses every seventh write.
        Assert.InRange(absent.State.Staged.Entries.Store.Count, 1, staged / 4);
        if (hasSnapshot)
        {
            absent.TakeSnapshot();
        }

        absent.Crash();
        world[1].Do((ObjectKind.Set, "t3", OperationCode.Remove, "key3"));
        world.Run(60_000 * Ms);
        absent.Start();
        Assert.InRange(absent.State.Staged.Entries.Count, staged, Keys);
        Assert.InRange(absent.State.Staged.Entries.Spilled!.Count, staged / 2, Keys);
        world.Settle();
        Assert.Equal((Keys - 1, world[1].State.Store.Digest), (absent.State.Store.Count, absent.State.Store.Digest));
    }

    /// <summary>The network repeats the question for a state when the state is another one: the answers do not mix.
    /// </summary>
    [Fact]
    public void RepeatedQuestion_DoesNotMixTwoStates()
    {
        SyncWorld world = Loaded(2, 1000, out SyncNode joiner);
        joiner.Crash();
        joiner.Wipe();
        world.Seen.Clear();
        world.Watch = node => Assert.True(
            IsCovered(node.State), $"replica {node.Id} shows more than {node.State.Vector}");
        joiner.Start();
        world.RunUntil(() => world.Seen.Exists(message => message.Type == SyncMessage.Opened));
        byte[] question = world.Seen.Find(message => message.Type == SyncMessage.Open).Body;
        for (int i = 0; i < 100; i++)
        {
            world[1].Do((ObjectKind.Set, "s", OperationCode.Add, $"later{i}"));
        }

        world[1].Receive(joiner.Id, SyncMessage.Open, question);
        world[1].Turn();
        world.Settle();
    }

    /// <summary>A state is asked for anew while the beginning of the last one is not on the medium yet: the two do not
    /// mix, and nothing counts as removed that one of them only left out.</summary>
    [Fact]
    public void SlowMedium_DoesNotMixTwoTransfers()
    {
        var options = new SyncOptions { MessageBytesMax = 4096, StateBytesMax = 16 * 1024 };
        SyncWorld world = Loaded(3, 20_000, out SyncNode joiner, options);
        world.Link(1, 2, isUp: false);
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "only at 1"));
        joiner.Crash();
        joiner.Wipe();
        world.Link(2, joiner.Id, isUp: false);
        joiner.Start();
        world.RunUntil(() => joiner.State.Staged.Entries.Count > 1000);
        world.Link(1, joiner.Id, isUp: false);
        for (int i = 0; i < 50; i++)
        {
            joiner.Do((ObjectKind.Set, "s", OperationCode.Add, $"own{i}"));
        }

        // Replica 2 lacks what 1 has: its state begins anew, and that is not applied yet.
        world.Run(100 * Ms);
        world.Link(2, joiner.Id, isUp: true);
        world.RunUntil(() => world[2].State.Vector[joiner.Actor] == joiner.State.Vector[joiner.Actor]);
        joiner.IsMediumStuck = true;
        world.RunUntil(() => !joiner.IsIdle);
        world.Run(10 * Ms);
        world.Link(2, joiner.Id, isUp: false);
        world.Link(1, 2, isUp: true);
        world.RunUntil(() => world[1].State.Vector.Equals(world[2].State.Vector));
        world.Run(60_000 * Ms);

        world.Seen.Clear();
        world.Link(2, joiner.Id, isUp: true);
        world.RunUntil(() => world.Seen.Exists(static message => message.Type == SyncMessage.Open));
        joiner.FreeMedium();
        world.Link(1, joiner.Id, isUp: true);
        world.Settle();
        Assert.Equal(0, joiner.Differences);
        Assert.True(SyncScenarioTests.Has(joiner, "own7"));
    }

    /// <summary>The events that a slow peer lacks are gone: it fetches what came of them, and no loop begins.</summary>
    [Fact]
    public void Crdt_S49_CutLog_IsNoErrorLoop()
    {
        SyncWorld world = Loaded(3, 5000, out SyncNode slow);
        world.Link(1, 3, isUp: false);
        world.Link(2, 3, isUp: false);
        for (int i = 0; i < 500; i++)
        {
            world[1].Do((ObjectKind.Set, "s", OperationCode.Remove, $"key{i}"));
            world[2].Do((ObjectKind.Set, "s", OperationCode.Add, $"new{i}"));
            slow.Do((ObjectKind.Set, "s", OperationCode.Add, $"own{i}"));
            world.Run(Ms);
        }

        ForgetEvents(world);
        world.Bytes = 0;
        world.Messages = 0;
        world.Link(1, 3, isUp: true);
        world.Link(2, 3, isUp: true);
        world.Settle();
        output.WriteLine($"{world.Messages} messages, {world.Bytes} bytes");
        Assert.True(world.Bytes < 120_000, $"{world.Bytes} bytes");
        Assert.Equal(5500, world[1].State.Store.Count);
        world.Run(60_000 * Ms);
        world.Messages = 0;
        world.Run(600_000 * Ms);
        Assert.Equal(0, world.Messages);
    }

    /// <summary>One of 100,000 keys differs, and nobody knows how that came about.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Crdt_S51_OneDifference_IsFoundCheaply(bool isAdded) =>
        Differ(isAdded ? 1 : 0, isAdded ? 0 : 1, bytesMax: 2048, roundTrips: 2);

    [Fact]
    [Trait("Category", "Slow")]
    public void Crdt_S51_HundredDifferences_CostEightKilobytes() => Differ(50, 50, bytesMax: 8192, roundTrips: 3);

    [Fact]
    [Trait("Category", "Slow")]
    public void Crdt_S51_HundredRemovals_CostEightKilobytes() => Differ(0, 100, bytesMax: 8192, roundTrips: 3);

    /// <summary>Entries are lost without any event, as by a fault of the memory: the next digests tell, and only what
    /// is near them comes, not the whole state.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public void UnequalStates_WithTheSameEvents_AreNamedAndRepaired(int lostMessages)
    {
        SyncWorld world = Loaded(3, 20_000, out SyncNode damaged);
        DotStore store = damaged.State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "s")));
        for (int i = 0; i < 3; i++)
        {
            Assert.True(store.Remove(store[store.FirstOf(row)].Dot));
        }

        int slot = store.FirstOf(row);
        store.Commit();
        store.Replace(slot, "rot"u8, 0);
        world.Faults = new SyncFaults(Lost: lostMessages, Repeated: lostMessages);
        world.Bytes = 0;
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "next"));
        world.Settle();
        output.WriteLine($"{world.Bytes} bytes");
        Assert.True(damaged.Differences > 0);
        Assert.Equal(20_001, damaged.State.Store.Count);
        Assert.True(world.Bytes < 100_000, $"{world.Bytes} bytes");
    }

    /// <summary>Questions and answers about ranges come damaged as well: nothing throws, and the states are equal in
    /// the end.</summary>
    [Fact]
    public void DamagedTalkAboutRanges_DoesNoHarm()
    {
        SyncWorld world = Loaded(2, 2000, out SyncNode damaged);
        DotStore store = damaged.State.Store;
        Assert.True(store.Remove(store[store.FirstOf(1)].Dot));
        store.Commit();
        world.Seen.Clear();
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "next"));
        world.RunUntil(() => world.Seen.Exists(static seen => seen.Type == SyncMessage.Ranges));
        for (int i = 0; i < 400; i++)
        {
            world.Run(Ms / 4);
            foreach ((SyncMessage type, byte[] body) in world.Seen.FindAll(seen => seen.Type >= SyncMessage.Ranges))
            {
                // The name of the transfer is whole: what comes behind it is looked at.
                byte[] copy = body[..(int)world.Random.Between(sizeof(ulong), body.Length + 1)];
                copy[^1] ^= copy.Length == sizeof(ulong) ? (byte)0 : (byte)(1 << (int)world.Random.Between(0, 8));
                world.Nodes.ForEach(node => node.Receive(node == damaged ? 1 : damaged.Id, type, copy));
            }
        }

        world.Settle();
        Assert.True(damaged.Sync.Counters.MessagesOf(SyncMessage.Select) > 0);
        Assert.Equal(2001, damaged.State.Store.Count);
    }

    /// <summary>More was removed than symbols can tell: the difference is found by ranges, and what both have does not
    /// come again.</summary>
    [Theory]
    [InlineData(0, 1)]
    [InlineData(0, 7)]
    [InlineData(20, 1)]
    public void ManyRemovals_AreFoundByRanges(int lostMessages, int apart)
    {
        var options = new SyncOptions { SymbolsMax = 1024 };
        SyncWorld world = Loaded(2, 50_000, out SyncNode slow, options);
        world.Link(1, 2, isUp: false);
        for (int i = 0; i < 5000; i++)
        {
            world[1].Do((ObjectKind.Set, "s", OperationCode.Remove, $"key{i * apart}"));
        }

        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "new"));
        slow.Do((ObjectKind.Set, "s", OperationCode.Add, "own"));
        world.Run(100 * Ms);
        ForgetEvents(world);
        world.Faults = new SyncFaults(Lost: lostMessages, Repeated: lostMessages);
        world.Bytes = 0;
        world.Link(1, 2, isUp: true);
        world.Settle();
        output.WriteLine($"{world.Bytes} bytes");
        Assert.Equal(45_002, slow.State.Store.Count);
        Assert.True(world.Bytes < 200_000, $"{world.Bytes} bytes");
    }

    /// <summary>100,000 keys come in pieces: no message is long, little memory waits on either side.</summary>
    [Fact]
    public void NewReplica_OfHundredThousandKeys()
    {
        SyncWorld world = Loaded(2, 100_000, out SyncNode joiner);
        joiner.Crash();
        joiner.Wipe();
        world.Bytes = 0;
        world.Messages = 0;
        world.LongestMessage = 0;
        long start = world.Now;
        var watch = System.Diagnostics.Stopwatch.StartNew();
        joiner.Start();
        world.RunUntil(() => joiner.State.Store.Count == 100_000);
        output.WriteLine(
            $"{watch.ElapsedMilliseconds} ms of work, {(world.Now - start) / Ms} ms of its time, {world.Bytes} bytes, "
            + $"{world.Messages} messages, the longest {world.LongestMessage}");
        Assert.True(world.LongestMessage < 100_000);
        Assert.True(world.Bytes < 3_000_000);
        world.Settle();
    }

    /// <summary>Replicas that have the same keys, and no events of them.</summary>
    private static SyncWorld Loaded(int count, int keys, out SyncNode last, SyncOptions? options = null)
    {
        var source = new CrdtReplica(1000);
        for (int i = 0; i < keys; i++)
        {
            _ = source.Do(ObjectKind.Set, "s", OperationCode.Add, $"key{i}");
        }

        var world = new SyncWorld(1, count, options: options);
        foreach (SyncNode node in world.Nodes)
        {
            node.Crash();
        }

        foreach (SyncNode node in world.Nodes)
        {
            node.Seed(source.State);
            node.Start();
        }

        world.Settle();
        ForgetEvents(world);
        world.Run(10_000 * Ms);
        last = world.Nodes[^1];
        return world;
    }

    /// <summary>All entries are of events that the state claims to reflect.</summary>
    private static bool IsCovered(DocumentState state)
    {
        bool isCovered = true;
        foreach (DotColumn? column in state.Store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (ulong dot in column!.DotsOf(block))
                {
                    isCovered &= state.Vector.Covers(dot);
                }
            }
        }

        return isCovered;
    }

    private static void ForgetEvents(SyncWorld world)
    {
        foreach (SyncNode node in world.Nodes)
        {
            for (int actor = 0; actor < node.State.Vector.Length; actor++)
            {
                node.State.Events.Forget(actor);
            }
        }
    }

    private void Differ(int added, int removed, int bytesMax, int roundTrips)
    {
        SyncWorld world = Loaded(2, 100_000, out SyncNode other);
        world.Link(1, 2, isUp: false);
        for (int i = 0; i < added; i++)
        {
            world[1].Do((ObjectKind.Set, "s", OperationCode.Add, $"new{i}"));
        }

        for (int i = 0; i < removed; i++)
        {
            world[1].Do((ObjectKind.Set, "s", OperationCode.Remove, $"key{i * 997}"));
        }

        world.Run(100 * Ms);
        ForgetEvents(world);
        world.Seen.Clear();
        world.Bytes = 0;
        world.Link(1, 2, isUp: true);
        world.RunUntil(() => other.State.Store.Digest == world[1].State.Store.Digest);
        long bytes = world.Bytes;
        int questions = 0;
        foreach ((SyncMessage type, _) in world.Seen)
        {
            questions += type is SyncMessage.Pull or SyncMessage.Open or SyncMessage.More ? 1 : 0;
        }

        output.WriteLine($"{added} added, {removed} removed: {bytes} bytes, {questions} round trips");
        Assert.True(bytes <= bytesMax, $"{bytes} bytes");
        Assert.True(questions <= roundTrips, $"{questions} round trips");
        world.Settle();
    }
}
