using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Goal: conflicts in lists and trees end as documented, and their metadata is bounded. Method: replicas that
/// exchange deltas by hand.</summary>
public sealed class SequenceScenarioTests
{
    private readonly CrdtReplica _a = new(1);
    private readonly CrdtReplica _b = new(2);

    [Theory]
    [InlineData(100, 200, "bcad")]
    [InlineData(200, 100, "bcda")]
    public void Crdt_S35_ItemMovedByTwo_EndsOnceWhereTheLaterMovePutIt(ulong clockA, ulong clockB, string expected)
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.List, "abcd");
        (_a.Clock, _b.Clock) = (clockA, clockB);
        a.Move('a', 0, 3);
        b.Move('a', 0, 2);
        AssertSettled(a, b, expected);
    }

    [Fact]
    public void Crdt_S36_NodesMovedUnderEachOther_OnlyTheEarlierMoveTakesEffect()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.Tree, "xy");
        (_a.Clock, _b.Clock) = (100, 200);
        a.Move('x', 'y');
        b.Move('y', 'x');
        AssertSettled(a, b, "y(x)");
        Assert.Equal(OperationRefusal.MoveIntoItself, a.Try(Move, new('y', AnchorKind.Last, 'x')));
    }

    [Fact]
    public void Crdt_S37_NodeMovedIntoARemovedSubtree_GoesWithItAndCanBeMovedOut()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.Tree, "dn");
        a.Remove('d');
        b.Move('n', 'd');
        AssertSettled(a, b, "");
        new CrdtControl([_a, _b]).Finish();
        a.Append("z");
        Assert.Equal("d(n)", a.Shape(SequenceEntries.Trash));
        b.Move('n', 0);
        CrdtReplica.Settle(_a, _b);
        Assert.Equal(['n', 'z'], a.Children().Order());
    }

    [Fact]
    public void Crdt_S38_LateOldMove_GivesTheTreeOfASortedReplay()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.Tree, "pqr");
        (_a.Clock, _b.Clock) = (200, 100);
        b.Move('p', 'q');
        a.Move('q', 'r');
        a.Move('r', 'p');
        Assert.Equal("p(r(q))", a.Shape());

        // With p under q first, the move of r under p would close a cycle.
        AssertSettled(a, b, "r(q(p))");
    }

    [Fact]
    public void RemovalFromAList_BeatsAMoveAndLosesToAWrite()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.List, "abc");
        a.Remove('a');
        a.Remove('b');
        b.Move('a', 0, 2);
        b.Do(Assign, new('b'), "kept");
        AssertSettled(a, b, "bc");
        Assert.Equal("kept", a.ValueOf('b'));

        // The next write drops the placement that the move left behind.
        a.Append("d");
        Assert.Equal(6, a.Entries);
    }

    [Fact]
    public void RunsInsertedAtOnePlace_DoNotInterleave()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.List, "<>");
        for (int i = 0; i < 13; i++)
        {
            a.Do(Insert, new('a' + i, AnchorKind.Before, '>'));
            b.Do(Insert, new('A' + i, AnchorKind.Before, '>'));
        }

        AssertSettled(a, b, "<ABCDEFGHIJKLMabcdefghijklm>");
    }

    [Fact]
    public void ItemsWithEqualKeys_MakeRoomBetweenThem()
    {
        (SequenceSteps a, SequenceSteps b) = Shared(ObjectKind.List, "ab");
        a.Remove('b');
        a.Append("c");
        b.Do(Assign, new('b'), "back");
        AssertSettled(a, b, "abc");
        Assert.Equal(a.Index.Find('b')!.Key, a.Index.Find('c')!.Key);
        a.Do(Insert, new('x', AnchorKind.After, 'b'));
        AssertSettled(a, b, "abxc");
    }

    [Theory]
    [InlineData((byte)ObjectKind.List, 2)]
    [InlineData((byte)ObjectKind.List, 3)]
    [InlineData((byte)ObjectKind.Tree, 2)]
    public void InsertingInTheMiddleAgainAndAgain_KeepsKeysShort(byte kind, int divisor)
    {
        var steps = new SequenceSteps(_a, (ObjectKind)kind);
        var expected = new List<long>();
        for (int i = 0; i < 2500; i++)
        {
            steps.Do(Insert, new(i + 2, AnchorKind.Index, 0, i / divisor));
            expected.Insert(i / divisor, i + 2);
        }

        Assert.Equal(expected, steps.Children());
        Assert.InRange(expected.Max(item => steps.Index.Find(item)!.Key.Length), 1, 160);
    }

    [Fact]
    public void AQueue_LeavesNothingBehind()
    {
        var list = new SequenceSteps(_a, ObjectKind.List);
        for (int i = 2; i < 3000; i++)
        {
            list.Do(Insert, new(i, AnchorKind.Last));
            _ = i < 12 ? default : list.Try(Remove, new(i - 10));
        }

        Assert.Equal(20, list.Entries);
        Assert.InRange(list.Index.Find(2999)!.Key.Length, 1, 8);
    }

    [Fact]
    public void ATree_DropsOldMovesAndPurgesItsTrash()
    {
        var tree = new SequenceSteps(_a, ObjectKind.Tree);
        tree.Append("ab");
        for (int i = 1000; i < 4000; i += 2)
        {
            tree.Move('a', i % 4 == 0 ? 'b' : 0);
            tree.Do(Insert, new(i, AnchorKind.Last));
            tree.Do(Insert, new(i + 1, AnchorKind.Last, i));
            tree.Remove(i);
            _ = i % 100 == 0 && Cuts.Close(_a);
        }

        Assert.InRange(tree.Index.Trash.ChildCount, SequenceGarbage.TrashMax, SequenceGarbage.TrashMax + 100);
        Assert.InRange(tree.Entries, 4 * SequenceGarbage.TrashMax, (4 * SequenceGarbage.TrashMax) + 400);
        Assert.Equal("ab", tree.Shape());
    }

    [Fact]
    public void UnknownItemsAndIndexes_AreRefusedWithoutEffect()
    {
        (SequenceSteps list, _) = Shared(ObjectKind.List, "ab");
        byte[] before = _a.Bytes();
        Assert.Equal(OperationRefusal.ItemNotFound, list.Try(Insert, new('c', AnchorKind.Index, 0, 3)));
        Assert.Equal(OperationRefusal.ItemNotFound, list.Try(Insert, new('c', AnchorKind.After, 'z')));
        Assert.Equal(OperationRefusal.ItemNotFound, list.Try(Insert, new('c', AnchorKind.Last, 'a')));
        Assert.Equal(OperationRefusal.ItemNotFound, list.Try(Move, new('a', AnchorKind.Index, 0, 2)));
        Assert.Equal(OperationRefusal.ItemNotFound, list.Try(Assign, new('z')));
        Assert.Equal(OperationRefusal.Malformed, list.Try(Insert, new(SequenceEntries.Trash)));
        Assert.Equal(OperationRefusal.None, list.Try(Insert, new('a', AnchorKind.Last)));
        Assert.Equal(before, _a.Bytes());
    }

    private (SequenceSteps A, SequenceSteps B) Shared(ObjectKind kind, string items)
    {
        var a = new SequenceSteps(_a, kind);
        a.Append(items);
        _b.Pull(_a);
        return (a, new SequenceSteps(_b, kind));
    }

    private void AssertSettled(SequenceSteps a, SequenceSteps b, string expected)
    {
        CrdtReplica.Settle(_a, _b);
        Assert.Equal((expected, expected), (a.Shape(), b.Shape()));
    }
}
