using System;
using System.Collections.Generic;
using System.Globalization;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The scripted cases of replication, each with what is expected of it.</summary>
public sealed class SyncScenarioTests
{
    private const long Ms = SyncWorld.Ms;

    /// <summary>A peer's clock is an hour ahead: its events are refused and named, nobody's clock follows.</summary>
    [Fact]
    public void Crdt_S21_FutureStamps_AreRefused()
    {
        var world = new SyncWorld(21, 3);
        world[1].ClockAheadNs = 3_600_000 * Ms;
        world.Run(100 * Ms);
        world[1].Do((ObjectKind.LwwRegister, "r", OperationCode.Assign, "future"));
        world[2].Do((ObjectKind.LwwRegister, "r", OperationCode.Assign, "now"));
        world.Run(5000 * Ms);
        foreach (SyncNode node in new[] { world[2], world[3] })
        {
            Assert.Contains((RejectReason.FutureStamp, world[1].Actor), node.Refusals);
            long ahead = (long)HybridClock.MillisecondsOf(node.State.MaxTimestamp) - (world.Wall / Ms);
            Assert.True(ahead <= 500);
            Assert.Equal(world[2].State.Store.Digest, node.State.Store.Digest);
        }

        // When its time has come they are taken like any others.
        world.Run(3_700_000 * Ms);
        world[1].ClockAheadNs = 0;
        world.Settle();
    }

    [Fact]
    public void Crdt_S39_Gap_IsPulledExactly()
    {
        var writer = new CrdtReplica(1);
        for (int i = 0; i < 8; i++)
        {
            _ = writer.Do(ObjectKind.Set, "s", OperationCode.Add, $"e{i}");
        }

        var port = new RecordingPort();
        var replica = new CrdtReplica(2);
        _ = replica.State.Apply(Delta(writer, 1, 5));
        var sync = new AntiEntropy(2, replica.State, port, new SyncOptions());
        sync.Add(1);
        sync.LinkChanged(1, isUp: true);
        sync.Tick(Ms, Ms);
        sync.Receive(1, SyncMessage.Interval, Delta(writer, 8, 9), Ms, Ms);
        Assert.Empty(port.Proposed);
        sync.Tick(100 * Ms, 100 * Ms);
        (SyncMessage type, byte[] body) = port.Sent[^1];
        Assert.Equal(SyncMessage.Pull, type);
        Assert.Equal(new byte[] { 1, 1, 6, 7 }, body);

        // What was missing comes: now both are taken, in order.
        sync.Receive(1, SyncMessage.Interval, Delta(writer, 6, 7), Ms, Ms);
        Assert.Equal(2, port.Proposed.Count);
        port.Apply(replica.State);
        Assert.Equal(9UL, replica.State.Vector[1]);
        Assert.Equal(writer.State.Store.Digest, replica.State.Store.Digest);
    }

    /// <summary>The writer's caller waits for this acknowledgement, and would otherwise get it with a probe.</summary>
    [Theory]
    [InlineData(7)]
    [InlineData(9)]
    public void EarlyInterval_IsAcknowledgedOnceAnotherSourceHasFilledTheGap(ulong relayed)
    {
        var writer = new CrdtReplica(1);
        for (int i = 0; i < 8; i++)
        {
            _ = writer.Do(ObjectKind.Set, "s", OperationCode.Add, $"e{i}");
        }

        var port = new RecordingPort();
        var replica = new CrdtReplica(2);
        _ = replica.State.Apply(Delta(writer, 1, 5));
        var sync = new AntiEntropy(2, replica.State, port, new SyncOptions());
        sync.Add(1);
        sync.Add(3);
        sync.LinkChanged(1, isUp: true);
        sync.Tick(Ms, Ms);
        sync.Receive(1, SyncMessage.Interval, Delta(writer, 8, 9), Ms, Ms);
        sync.Tick(Ms, Ms);

        sync.Receive(3, SyncMessage.Interval, Delta(writer, 6, relayed), Ms, Ms);
        port.Apply(replica.State);
        sync.StateMoved();
        port.Sent.Clear();
        sync.Tick(Ms, Ms);

        Assert.Equal(SyncMessage.Acknowledge, Assert.Single(port.Sent).Type);
        Assert.Equal(9UL, sync.Peers[0].Acknowledged[1]);
    }

    [Fact]
    public void Crdt_S40_RepeatedReversedAndOverlappingIntervals_GiveTheSameState()
    {
        for (ulong seed = 1; seed <= 50; seed++)
        {
            var random = new Prng(seed);
            CrdtReplica[] writers = KernelTests.Make(2);
            for (int i = 0; i < 40; i++)
            {
                KernelTests.Change(random, writers[random.Between(0, 2)]);
                if (random.Chance(1, 5))
                {
                    writers[0].Pull(writers[1]);
                }
            }

            writers[1].Pull(writers[0]);
            writers[0].Pull(writers[1]);
            var port = new RecordingPort();
            var replica = new DocumentState();
            var sync = new AntiEntropy(3, replica, port, new SyncOptions());
            sync.Add(1);
            while (!replica.Vector.Includes(writers[0].State.Vector))
            {
                int actor = (int)random.Between(1, 3);
                ulong last = writers[0].State.Vector[actor];
                ulong first = (ulong)random.Between(1, (long)last + 1);
                var delta = new ByteBuffer();
                _ = writers[0].State.WriteInterval(actor, first, (int)random.Between(1, 300), delta);
                sync.Receive(1, SyncMessage.Interval, delta.Written, Ms, Ms);
                port.Apply(replica);
                sync.StateMoved();
                sync.Tick(Ms, Ms);
            }

            Assert.Equal(writers[0].State.Store.Digest, replica.Store.Digest);
            Assert.Equal(writers[0].State.Vector, replica.Vector);
        }
    }

    /// <summary>A transaction over a set and a counter, and a chain of transactions at different replicas: no third one
    /// shows half of the first, or the second without the first.</summary>
    [Fact]
    public void Crdt_S54_S55_TransactionsShowWhole_AndInCausalOrder()
    {
        for (ulong seed = 1; seed <= 50; seed++)
        {
            var world = new SyncWorld(seed, 3, new SyncFaults(Lost: 20, Repeated: 20, IsReordering: true));
            world.Watch = node =>
            {
                bool hasFirst = Has(node, "first");
                Assert.Equal(hasFirst, node.State.Store.Objects.Find(CrdtReplica.Path((ObjectKind.Counter, "c"))) > 0);
                Assert.True(hasFirst || !Has(node, "second"));
            };
            world.Link(1, 3, isUp: seed % 2 == 0);
            world[1].Do(
                (ObjectKind.Set, "s", OperationCode.Add, "first"),
                (ObjectKind.Counter, "c", OperationCode.Increment, "x"));
            world.RunUntil(() => Has(world[2], "first"));
            world[2].Do((ObjectKind.Set, "s", OperationCode.Add, "second"));
            world.RunUntil(() => Has(world[3], "second"));
            world.Settle();
        }
    }

    [Fact]
    public void Crdt_S50_EqualReplicas_AreSilent()
    {
        var world = new SyncWorld(50, 5);
        var workload = new SyncWorkload(world);
        workload.Write(100);
        world.Settle();
        world.Messages = 0;
        world.Run(60_000 * Ms);

        // One question and one answer for each of ten pairs; and each asks once more whether its life is known.
        Assert.True(world.Messages <= 25, $"{world.Messages} messages: {world}");
        world.Messages = 0;
        world.Run(24L * 3600 * 1000 * Ms);
        Assert.Equal(0, world.Messages);
    }

    /// <summary>Twenty bytes announce a million million runs of dots.</summary>
    [Fact]
    public void Crdt_S59_HostileCounts_AreRefusedBeforeAnyAllocation()
    {
        var port = new RecordingPort();
        var sync = new AntiEntropy(2, new DocumentState(), port, new SyncOptions());
        sync.Add(1);
        var body = new ByteBuffer();
        body.Byte(1);
        body.Varint(1);
        body.Varint(1);
        body.Varint(1);
        body.Take(16).Clear();
        body.Varint(8);
        body.Byte((byte)EventFlags.Removes);
        body.Varint(1UL << 40);
        body.Byte(0);
        byte[] hostile = body.Written.ToArray();
        for (byte type = 0; type < 40; type++)
        {
            sync.Receive(1, (SyncMessage)type, hostile, Ms, Ms);
        }

        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            for (int i = 0; i < 100; i++)
            {
                sync.Receive(1, SyncMessage.Interval, hostile, Ms, Ms);
            }
        }));
        Assert.True(sync.Counters.Malformed >= 100);
        Assert.Empty(port.Proposed);
    }

    /// <summary>Every message with every byte changed, and cut everywhere: nothing throws, and what is taken in leaves
    /// replicas that can go on.</summary>
    [Fact]
    public void Crdt_S59_DamagedMessages_DoNoHarm()
    {
        var random = new Prng(59);
        var world = new SyncWorld(59, 2, options: new SyncOptions { MessageBytesMax = 300, StateBytesMax = 1200 });
        var port = new RecordingPort();
        var workload = new SyncWorkload(world);
        workload.Write(200);
        world.Settle();
        var victim = new DocumentState();
        var sync = new AntiEntropy(3, victim, port, new SyncOptions());
        sync.Add(1);
        sync.LinkChanged(1, isUp: true);
        foreach ((SyncMessage type, byte[] body) in world.Seen)
        {
            for (int i = 0; i < 40; i++)
            {
                byte[] damaged = body[..(int)random.Between(0, body.Length + 1)];
                if (damaged.Length > 0)
                {
                    damaged[random.Between(0, damaged.Length)] ^= (byte)(1 << (int)random.Between(0, 8));
                }

                sync.Receive(1, type, damaged, i * Ms, world.Wall);
                port.Apply(victim);
                sync.StateMoved();
                sync.Tick(i * Ms, world.Wall);
            }
        }

        Assert.True(sync.Counters.Malformed > 100);
    }

    [Fact]
    public void Crdt_S46_RetiredActor_IsTakenNoFurther()
    {
        var world = new SyncWorld(46, 3);
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "before"));
        world.Settle();
        int actor = world[1].Actor;
        ulong last = world[2].State.Vector[actor];
        world[2].Retire(actor, last);
        world[3].Retire(actor, last);
        world.RunUntil(() => world[2].State.Ends.Count + world[3].State.Ends.Count == 2);
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "after"));
        world.Run(20_000 * Ms);
        Assert.True(Has(world[1], "after"));
        Assert.False(Has(world[2], "after") || Has(world[3], "after"));
        Assert.Contains((RejectReason.Fenced, actor), world[2].Refusals);
    }

    [Theory]
    [InlineData(false, 150)]
    [InlineData(true, 30)]
    public void EventsThatTheLogRefused_ArePulledAgainAmidLocalWrites(bool seesFence, int writes)
    {
        var world = new SyncWorld(47, 2);
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "before"));
        world.Settle();
        int actor = world[1].Actor;
        world[2].IsMediumStuck = true;
        world[2].Retire(actor, world[2].State.Vector[actor]);
        world[1].Do((ObjectKind.Set, "s", OperationCode.Add, "after"));
        world.Run(100 * Ms);
        if (seesFence)
        {
            world[2].FreeMedium();
        }

        world[2].Retire(actor, world[1].State.Vector[actor], seen: 1);
        world[2].FreeMedium();
        Assert.False(Has(world[2], "after"));
        for (int i = 0; i < writes; i++)
        {
            world[2].Do((ObjectKind.Counter, "c", OperationCode.Increment, "x"));
            world.Run(100 * Ms);
        }

        Assert.True(Has(world[2], "after"));
    }

    internal static bool Has(SyncNode node, string element)
    {
        DotStore store = node.State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "s")));
        return row > 0 && store.First(row, System.Text.Encoding.UTF8.GetBytes(element)) >= 0;
    }

    private static byte[] Delta(CrdtReplica writer, ulong first, ulong last)
    {
        var whole = new ByteBuffer();
        int length = 1;
        int count = 0;
        while (count < (int)(last - first) + 1)
        {
            whole.Clear();
            count = writer.State.WriteInterval(1, first, length++, whole);
        }

        return whole.Written.ToArray();
    }
}

/// <summary>Keeps what a core asks for.</summary>
internal sealed class RecordingPort : ISyncPort
{
    private readonly ByteBuffer _reply = new();

    internal List<(SyncMessage Type, byte[] Body)> Sent { get; } = [];

    internal List<byte[]> Proposed { get; } = [];

    internal List<(RejectReason Reason, int Actor)> Refusals { get; } = [];

    internal int Differences { get; private set; }

    /// <summary>The log applies all that was proposed.</summary>
    internal void Apply(DocumentState state)
    {
        foreach (byte[] command in Proposed)
        {
            _reply.Clear();
            DocumentLog.Apply(state, command, 1, _reply);
        }

        Proposed.Clear();
    }

    bool ISyncPort.TrySend(uint peer, SyncMessage type, ReadOnlySpan<byte> body)
    {
        Sent.Add((type, body.ToArray()));
        return true;
    }

    bool ISyncPort.TryPropose(ReadOnlySpan<byte> command)
    {
        Proposed.Add(command.ToArray());
        return true;
    }

    void ISyncPort.Lacks(int actor) => Assert.Fail($"a peer lacks events of actor {actor}");

    void ISyncPort.Differs(uint peer) => Differences++;

    void ISyncPort.Refused(RejectReason reason, int actor, uint peer) => Refusals.Add((reason, actor));

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Sent.Count} sent");
}
