using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Tests.Crdt.Clients;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Goal: an offline edit keeps its meaning and its cost, whatever the replica did meanwhile. Method: a client
/// whose clock is behind that of one replica.</summary>
public sealed class LateSequenceEditTests
{
    private static readonly ulong Later = new HybridClock(0).Next(1000 * ClientSteps.NsPerMs);
    private readonly CrdtReplica _replica = new(1);
    private readonly ClientState _client = new("doc", 1);

    [Theory]
    [InlineData((byte)ObjectKind.List)]
    [InlineData((byte)ObjectKind.Tree)]
    public void EditsBesideRekeyedItems_KeepTheirEffect(byte kind)
    {
        SequenceSteps steps = Shared((ObjectKind)kind, "abcdef");
        Offline(steps, Assign, new('e'));
        Offline(steps, Remove, new('d'));
        Offline(steps, Insert, new('x', AnchorKind.After, 'b'));
        Offline(steps, Move, new('f', AnchorKind.Before, 'c'));
        List<long> nested = Nest(steps, 1, 1500);
        _client.Sync(_replica);
        Assert.InRange(nested.Max(item => steps.Index.Find(item)!.Key.Length), 1, 300);
        Assert.Equal(['a', .. nested, 'b', 'x', 'f', 'c', 'e'], steps.Children());
    }

    [Theory]
    [InlineData((byte)ObjectKind.List)]
    [InlineData((byte)ObjectKind.Tree)]
    public void EditsOfItemsThatAreThenRekeyed_KeepTheirEffect(byte kind)
    {
        SequenceSteps steps = Shared((ObjectKind)kind, "ab");
        List<long> nested = Nest(steps, 1, 400);
        _client.Pull(_replica);
        (long written, long moved, long removed) = (1397, 1398, 1399);
        byte[] key = steps.Index.Find(written)!.Key;
        Offline(steps, Assign, new(written));
        Offline(steps, Move, new(moved, AnchorKind.Last));
        Offline(steps, Remove, new(removed));
        _ = Nest(steps, nested.IndexOf(removed) + 1, 400, first: 2000);
        Assert.NotEqual(key, steps.Index.Find(written)!.Key);
        List<long> expected = [.. steps.Children().Except([moved, removed]), moved];
        _client.Sync(_replica);
        Assert.Equal(expected, steps.Children());
    }

    [Theory]
    [InlineData(2, 1)]
    [InlineData(3, 1)]
    [InlineData(10, 1)]
    [InlineData(2, 2)]
    [InlineData(2, 3)]
    public void InsertingInARegularPattern_ReplacesNoKey(int divisor, int writers)
    {
        CrdtReplica[] replicas = [.. Enumerable.Range(1, writers).Select(actor => new CrdtReplica(actor))];
        for (int i = 0; i < 5000; i++)
        {
            var steps = new SequenceSteps(replicas[i % writers], ObjectKind.List);
            steps.Do(Insert, new(i + 2, AnchorKind.Index, 0, i / divisor));
            Assert.InRange(steps.Index.Find(i + 2)!.Key.Length, 1, 128);
            Array.ForEach(replicas, other => other.Pull(steps.Replica));
        }
    }

    [Fact]
    public void EditsOfAPurgedFolder_EndInTheTrash()
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "fgtu");
        tree.Append("c", 't');
        _client.Pull(_replica);
        Offline(tree, Move, new('t', AnchorKind.Last, 'f'));
        Offline(tree, Insert, new('n', AnchorKind.Last, 'f'));
        Offline(tree, Assign, new('g'));
        Offline(tree, Move, new('u', AnchorKind.Last, 'f'));
        Offline(tree, Move, new('u', AnchorKind.Last));
        tree.Remove('f');
        tree.Remove('g');
        FillTrash(tree);
        tree.Append("z");
        Assert.Null(tree.Index.Find('f'));
        _client.Sync(_replica);
        _ = Cuts.Close(_replica);
        tree.Remove('z');
        Assert.Equal("u", tree.Shape());
        Assert.EndsWith("t(c)ngz", tree.Shape(SequenceEntries.Trash), StringComparison.Ordinal);
    }

    [Fact]
    public void ALateRemoval_IsNotPurgedBeforeThoseThatArrivedEarlier()
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "ab");
        Offline(tree, Remove, new('a'));
        _client.Sync(_replica);
        Offline(tree, Remove, new('b'));
        FillTrash(tree);
        _client.Sync(_replica);
        _ = Cuts.Close(_replica);
        tree.Append("z");
        Assert.Null(tree.Index.Find('a'));
        Assert.Equal('b', tree.Children(SequenceEntries.Trash)[^1]);
    }

    [Fact]
    public void NodeWrittenWhileAnotherReplicaPurgesIt_StaysInTheTrash()
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "f");
        tree.Append("c", 'f');
        tree.Remove('f');
        var other = new SequenceSteps(new CrdtReplica(2), ObjectKind.Tree);
        FillTrash(tree, close: false);
        other.Replica.Pull(_replica);
        other.Do(Assign, new('c'), "kept");
        _ = Cuts.Close(_replica);
        tree.Append("y");
        Assert.Null(tree.Index.Find('c'));
        _replica.Pull(other.Replica);
        tree.Append("z");
        Assert.Equal("yz", tree.Shape());
        Assert.Equal('c', tree.Children(SequenceEntries.Trash)[^1]);
    }

    [Theory]
    [InlineData((byte)Move, 'f', true)]
    [InlineData((byte)Move, 'u', false)]
    [InlineData((byte)Insert, 'n', false)]
    [InlineData((byte)Assign, 'f', false)]
    [InlineData((byte)Remove, 'f', false)]
    public void OnlyAMoveOfAPurgedNode_IsReported(byte code, char node, bool isReported)
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "fgu");
        Offline(tree, (OperationCode)code, new(node, AnchorKind.Last, 'g'));
        tree.Remove('f');
        FillTrash(tree);
        tree.Append("z");
        Assert.Null(tree.Index.Find('f'));
        byte[] import = ClientSteps.Op(Import, ClientLedger.PathUnder([]), [], _client.Pending().Single().Bytes);
        var results = new ByteBuffer();
        Assert.Equal(default, _replica.State.Execute(import, _replica.Clock, results));
        Assert.Equal(CrdtReplica.Amount(isReported ? 1 + ClientChangeRule.Partial : 1), results.Written.ToArray());
    }

    [Fact]
    public void NodeInsertedUnderANodeThatIsReset_EndsInTheTrash()
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "fw");
        Offline(tree, Insert, new('n', AnchorKind.Last, 'f'));
        Offline(tree, Assign, new('w'));
        _ = _replica.Do(CrdtReplica.Path((ObjectKind.Map, "m")), Remove, [(byte)'s'], []);
        _client.Sync(_replica);
        Assert.Equal(("w", "n"), (tree.Shape(), tree.Shape(SequenceEntries.Trash)));
    }

    [Fact]
    public void MoveThatFormsACycleWithCollectedHistory_IsSkipped()
    {
        SequenceSteps tree = Shared(ObjectKind.Tree, "d");
        tree.Append("xy", 'd');
        _client.Pull(_replica);
        Offline(tree, Move, new('x', AnchorKind.Last, 'y'));
        tree.Move('y', 'x');
        _ = Cuts.Close(_replica);
        tree.Append("z");
        _client.Pull(_replica);
        string shown = ClientSteps.Show(_client.State.Store);
        _client.Sync(_replica);
        Assert.Equal("d(x(y))z", tree.Shape());
        Assert.Equal(shown, ClientSteps.Show(_replica.State.Store));
    }

    [Fact]
    public void LateMovesThatArriveOneByOne_GiveTheTreeOfASortedReplay()
    {
        for (ulong seed = 1; seed <= 200; seed++)
        {
            var random = new Prng(seed);
            SequenceSteps[] trees = [new(new(1), ObjectKind.Tree), new(new(2), ObjectKind.Tree)];
            trees[0].Append("abcdefg");
            trees[1].Replica.Pull(trees[0].Replica);
            for (ulong clock = 100; clock < 140; clock++)
            {
                SequenceSteps tree = trees[random.Between(0, 2)];
                tree.Replica.Clock = clock;
                long parent = random.Chance(1, 4) ? 0 : random.Between('a', 'h');
                _ = tree.Try(Move, new(random.Between('a', 'h'), AnchorKind.Last, parent));
            }

            foreach (byte[] delta in trees[1].Replica.DeltasFor(trees[0].Replica, lengthMax: 1))
            {
                Assert.Equal(1, trees[0].Replica.Take(delta).Events);
                string sorted = new SequenceSteps(trees[0].Replica.Restart(), ObjectKind.Tree).Shape();
                Assert.Equal((seed, sorted), (seed, trees[0].Shape()));
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ALateImport_AllocatesAsMuchPerChangeAtTenTimesTheSize(bool movesFolders)
    {
        (double small, double large) = (BytesPerChange(200, movesFolders), BytesPerChange(2000, movesFolders));
        Assert.True(large <= 2 * small, $"{large:F0} bytes per change, and {small:F0} at a tenth of the size");
    }

    private static double BytesPerChange(int size, bool movesFolders)
    {
        var test = new LateSequenceEditTests();
        SequenceSteps tree = test.Shared(ObjectKind.Tree, "ab");
        for (int i = 0; i < size; i++)
        {
            tree.Do(Insert, new(10_000 + i, AnchorKind.Last));
            tree.Do(Insert, new(20_000 + i, AnchorKind.Last, 10_000 + i));
        }

        test._client.Pull(test._replica);
        for (int i = 0; i < size; i++)
        {
            (OperationCode code, int item) = movesFolders ? (Move, 10_000 + i) : (Insert, 30_000 + i);
            test.Offline(tree, code, new(item, AnchorKind.Last, 'a'));
            tree.Do(Insert, new(40_000 + i, AnchorKind.Last, 10_000 + i));
        }

        List<ClientChange> changes = test._client.Pending();
        long before = GC.GetAllocatedBytesForCurrentThread();
        changes.ForEach(change => Assert.Equal(OperationRefusal.None, test._replica.Import(change)));
        Assert.Equal(size, tree.Index.Find('a')!.ChildCount);
        return (GC.GetAllocatedBytesForCurrentThread() - before) / (double)size;
    }

    /// <summary>Inserts each item just before or after the previous one, at random, and gives their order.</summary>
    private static List<long> Nest(SequenceSteps steps, int index, int count, long first = 1000)
    {
        (Prng random, List<long> order) = (new Prng(1), []);
        for (int at = 0; order.Count < count; at += (int)random.Between(0, 2))
        {
            steps.Do(Insert, new(first + order.Count, AnchorKind.Index, 0, index + at));
            order.Insert(at, first + order.Count);
        }

        return order;
    }

    private void FillTrash(SequenceSteps tree, bool close = true)
    {
        for (int item = 1000; item < 1000 + SequenceGarbage.TrashMax; item++)
        {
            tree.Do(Insert, new(item, AnchorKind.Last));
            tree.Remove(item);
        }

        _ = close && Cuts.Close(_replica);
    }

    private SequenceSteps Shared(ObjectKind kind, string items)
    {
        var steps = new SequenceSteps(_replica, kind);
        steps.Append(items);
        _client.Pull(_replica);
        return steps;
    }

    /// <summary>Edits at the client. All later edits at the replica have higher timestamps.</summary>
    private void Offline(SequenceSteps steps, OperationCode code, SequenceTarget target)
    {
        _client.Do(ClientSteps.Op(code, SequenceSteps.PathOf(steps.Kind), SequenceSteps.Element(target), [1]));
        _replica.Clock = ulong.Max(_replica.Clock, Later);
    }
}
