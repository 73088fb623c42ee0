using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>
/// Goal: what only one replica has is not lost, and counts once, when its number is retired: after a removal, or since
/// its directory is an older copy. Method: replicas with real logs on a simulated network; sums that show a loss or a
/// repetition.
/// </summary>
public sealed class ReturnedEditsTests
{
    private const long Ms = SyncWorld.Ms;

    [Fact]
    public void Crdt_S46_EditsOfARemovedMember_ReturnUnderItsNextNumber()
    {
        var world = new SyncWorld(46, 3);
        Visit(world[3], 1);
        world.Settle();
        int old = world[3].Actor;
        ulong end = world[1].State.Vector[old];
        world.Cut(3);
        Visit(world[3], 10);
        Visit(world[1], 100);
        world.Run(100 * Ms);
        RetireEverywhere(world, old, end);
        world.Run(100 * Ms);
        ulong told = world[3].State.Version;
        world.Join(3);
        world.RunUntil(() => world[3].State.Actor == 0);

        // It has fewer events than before, and what it reports now is newer all the same.
        Assert.True(world[3].State.Version > told);
        Assert.Equal(101, Sum(world[3]));
        Assert.Equal(1, world[3].State.ToReapply.Count);

        world[3].BeginAs(++world.Actors);
        world.Settle();
        Assert.Equal((111, 111, 111), (Sum(world[1]), Sum(world[2]), Sum(world[3])));
        Assert.Equal((1, 0), (world[3].State.Reapplied, world[3].State.Lost));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(9)]
    public void Crdt_S12_ADirectoryFromAnOldCopy_LosesNothing_AndCountsNothingTwice(int laterWrites)
    {
        // With two writes on either side the vectors are equal, and only the lives tell the writers apart.
        var world = new SyncWorld(12, 3);
        Visit(world[3], 1);
        world.Settle();
        world[3].Crash();
        world[3].SaveCopy();
        world[3].Start();
        Visit(world[3], 10);
        Visit(world[3], 10);
        world.Settle();
        int old = world[3].Actor;
        world[3].Crash();
        world[3].UseCopy();
        world.Cut(3);
        world[3].Start();
        for (int i = 0; i < laterWrites; i++)
        {
            Visit(world[3], 100);
        }

        world.Run(100 * Ms);
        world.Join(3);
        world.RunUntil(() => world.Nodes.Exists(node => node.Refusals.Contains((RejectReason.Forked, old))));
        RetireEverywhere(world, old, world[1].State.Vector[old]);
        world.RunUntil(() => world[3].State.Actor == 0);
        world[3].BeginAs(++world.Actors);
        world.Settle();
        int all = 21 + (100 * laterWrites);
        Assert.Equal((all, all, all), (Sum(world[1]), Sum(world[2]), Sum(world[3])));
    }

    [Fact]
    public void Crdt_S12_WhoTookAnOldCopysEvents_RemovesNothingElsewhere()
    {
        // The copy's second addition stands in the place of the original's: who removes the one must not remove the
        // other.
        var world = new SyncWorld(12, 3);
        Edit(world[3], OperationCode.Add, "seen by all");
        world.Settle();
        world[3].Crash();
        world[3].SaveCopy();
        world.Cut(2);
        world[3].Start();
        Edit(world[3], OperationCode.Add, "kept");
        world.RunUntil(() => world[1].State.Store.Count == 2);
        world[3].Crash();
        world[3].UseCopy();
        world.Cut(1);
        world[3].Start();
        Edit(world[3], OperationCode.Add, "dropped");
        world.Link(2, 3, isUp: true);
        world.RunUntil(() => world[2].State.Store.Count == 2);
        Edit(world[2], OperationCode.Remove, "dropped");
        world.Run(100 * Ms);
        Assert.Equal(1, world[2].State.Store.Count);

        world.Link(1, 2, isUp: true);
        world.Run(10_000 * Ms);
        Assert.Equal(2, world[1].State.Store.Count);
        Assert.Equal(0, world[1].Differences + world[2].Differences);
        Assert.Contains((RejectReason.Forked, world[3].Actor), world[1].Refusals);
        Assert.Contains((RejectReason.Forked, world[3].Actor), world[2].Refusals);
    }

    [Fact]
    public void Transactions_that_had_no_room_are_told_of()
    {
        var log = new EditLog(100);
        for (ulong last = 1; last <= 20; last++)
        {
            log.Append(last, new byte[18]);
        }

        Assert.Equal((5, 100L, 15UL), (log.Count, log.Bytes, log.LostThrough));
        Assert.True(log.TryPeek(out ulong first, out _));
        Assert.Equal(16UL, first);
        log.Drop();
        Assert.Equal((4, 80L, 15UL), (log.Count, log.Bytes, log.LostThrough));
    }

    private static void RetireEverywhere(SyncWorld world, int actor, ulong last)
    {
        foreach (SyncNode node in world.Nodes)
        {
            node.Retire(actor, last);
        }
    }

    private static void Edit(SyncNode node, OperationCode code, string element) =>
        node.Do((ObjectKind.Set, "cart", code, element));

    /// <summary>An increment is worth the length of its text.</summary>
    private static void Visit(SyncNode node, int count) =>
        node.Do((ObjectKind.Counter, "visits", OperationCode.Increment, new string('x', count)));

    private static long Sum(SyncNode node)
    {
        DotStore store = node.State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Counter, "visits")));
        return CounterRule.Value(store, row);
    }
}
