using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using Xunit;
using static CoreEngine.Protocol.Crdt.ObjectKind;
using static CoreEngine.Protocol.Crdt.OperationCode;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The catalogue of situations in which replicated types go wrong elsewhere: sets, counters and the kernel.
/// </summary>
public sealed partial class ScenarioTests
{
    private readonly CrdtReplica _a = new(1);
    private readonly CrdtReplica _b = new(2);
    private readonly CrdtReplica _c = new(3);

    [Fact]
    public void Crdt_S01_ConcurrentAddAndRemove_KeepsTheNewDotOnly()
    {
        _ = _a.Do(Set, "s", Add, "x");
        _b.Pull(_a);
        _ = _a.Do(Set, "s", Add, "x");
        ulong added = _a.Sequence;
        Assert.Equal(1, _b.Do(Set, "s", Remove, "x"));
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("x", _b.Elements(Set, "s"));
        Assert.Equal([added], DotsOf(_b, Set, "s"));
    }

    [Fact]
    public void Crdt_S02_RemoveWins_UntilAnAddThatHasSeenIt()
    {
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        _b.Pull(_a);
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        _ = _b.Do(RemoveWinsSet, "s", Remove, "x");
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("", _a.Elements(RemoveWinsSet, "s"));
        Assert.Equal(1, _a.Do(RemoveWinsSet, "s", Add, "x"));
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("x", _b.Elements(RemoveWinsSet, "s"));
        Assert.Single(DotsOf(_b, RemoveWinsSet, "s"));
    }

    [Fact]
    public void Crdt_S03_AddRemoveAdd_LeavesExactlyOneDot()
    {
        _ = _a.Do(Set, "s", Add, "x");
        _ = _a.Do(Set, "s", Remove, "x");
        _ = _a.Do(Set, "s", Add, "x");
        Assert.Equal("x", _a.Elements(Set, "s"));
        Assert.Equal([_a.Sequence], DotsOf(_a, Set, "s"));
    }

    [Fact]
    public void Crdt_S04_RemoveThatSawOneOfTwoAdds_KeepsTheOther()
    {
        _ = _a.Do(Set, "s", Add, "x");
        _ = _b.Do(Set, "s", Add, "x");
        _c.Pull(_a);
        _ = _c.Do(Set, "s", Remove, "x");
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal("x", _c.Elements(Set, "s"));
        Assert.Equal([_b.Sequence], DotsOf(_c, Set, "s"));
    }

    [Fact]
    public void Crdt_S05_RemoveOfAnElementNeverSeen_UsesNoDot()
    {
        ulong before = _a.Sequence;
        foreach (ObjectKind kind in new[] { Set, RemoveWinsSet, TwoPhaseSet, LwwMap, Map, UpdateWinsMap })
        {
            Assert.Equal(0, _a.Do(kind, "s", Remove, "x"));
        }

        Assert.Equal(before, _a.Sequence);
        Assert.Equal(0, _a.State.Store.Objects.Count);
    }

    [Fact]
    public void Crdt_S06_AddOfAPresentElement_IsNotUndoneByAnOlderRemove()
    {
        _ = _a.Do(Set, "s", Add, "x");
        _b.Pull(_a);
        _ = _b.Do(Set, "s", Remove, "x");
        Assert.Equal(0, _a.Do(Set, "s", Add, "x"));
        Assert.Single(DotsOf(_a, Set, "s"));
        _a.Pull(_b);
        Assert.Equal("x", _a.Elements(Set, "s"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Crdt_S07_ElementRemovedWhereverItWasSeen_DoesNotComeBackThroughAThird(bool isMergedBothWays)
    {
        _ = _a.Do(Set, "s", Add, "x");
        _ = _b.Do(Set, "s", Add, "x");
        _c.Pull(_a);
        _ = _a.Do(Set, "s", Remove, "x");
        _a.Pull(_b);
        if (isMergedBothWays)
        {
            _b.Pull(_a);
        }

        Assert.Equal(1, _b.Do(Set, "s", Remove, "x"));

        // A still shows what B has removed, and C what A has: neither knows that both are gone.
        Assert.Equal(("x", "", "x"), (_a.Elements(Set, "s"), _b.Elements(Set, "s"), _c.Elements(Set, "s")));
        (CrdtPart a, CrdtPart b, CrdtPart c) = (CrdtPart.Of(_a), CrdtPart.Of(_b), CrdtPart.Of(_c));
        foreach (CrdtPart joined in new[] { CrdtPart.Join(a, b, c), CrdtPart.Join(c, a, b), CrdtPart.Join(b, c, a) })
        {
            Assert.Equal(0, joined.Store.Count);
        }

        CrdtReplica.Settle(_c, _b, _a);
        foreach (CrdtReplica replica in new[] { _a, _b, _c })
        {
            Assert.Equal("", replica.Elements(Set, "s"));
            Assert.Equal(0, replica.State.Store.Count);
        }
    }

    [Fact]
    public void Crdt_S08_TwoPhaseSet_SaysThatTheElementIsGoneForGood()
    {
        _ = _a.Do(TwoPhaseSet, "s", Add, "x");
        _ = _a.Do(TwoPhaseSet, "s", Remove, "x");
        Assert.Equal(-1, _a.Do(TwoPhaseSet, "s", Add, "x"));
        Assert.Equal("", _a.Elements(TwoPhaseSet, "s"));
    }

    [Fact]
    public void Crdt_S09_GrowSet_KnowsNoRemoval()
    {
        _ = _a.Do(GrowSet, "s", Add, "x");
        byte[] path = CrdtReplica.Path((GrowSet, "s"));
        Assert.Equal(OperationRefusal.NotSupported, _a.TryDo(out _, (path, Remove, "x"u8.ToArray(), [])));
        Assert.Equal("x", _a.Elements(GrowSet, "s"));
    }

    [Fact]
    public void Crdt_S10_DeltasRepeatedAndOutOfOrder_CountOnce()
    {
        _ = _a.Count("c", 3, GrowCounter);
        _ = _a.Count("c", 4, GrowCounter);
        System.Collections.Generic.List<byte[]> deltas = _a.DeltasFor(_b, lengthMax: 1);
        for (int round = 0; round < 3; round++)
        {
            for (int i = deltas.Count - 1; i >= 0; i--)
            {
                _ = _b.Take(deltas[i]);
            }
        }

        Assert.Equal(7, _b.Counter("c", GrowCounter));
    }

    [Fact]
    public void Crdt_S11_ConcurrentPlusAndMinus_LoseNothing()
    {
        _ = _a.Count("c", 5);
        _ = _b.Count("c", -3);
        CrdtReplica.Settle(_a, _b);
        Assert.Equal(2, _a.Counter("c"));
    }

    [Fact]
    public void Crdt_S12_NodeFromAnOldBackup_IsFoundOutAndItsSuccessorCountsOn()
    {
        _ = _a.Count("c", 1);
        CrdtReplica backup = _a.Restart();
        CrdtReplica reader = _a.Restart();
        _ = _a.Count("c", 10);
        _b.Pull(_a);

        // A restart begins a life of its own: the two lines under one number differ from there on.
        backup.State.Begin(1, bootId: 77);
        _ = backup.Count("c", 100);
        ApplyResult result = _b.Take(backup.DeltasFor(reader)[0]);
        Assert.Equal((ApplyOutcome.Rejected, RejectReason.Forked), (result.Outcome, result.Reason));
        var successor = new CrdtReplica(4);
        successor.Pull(_b);
        _ = successor.Count("c", 100);
        _b.Pull(successor);
        Assert.Equal(111, _b.Counter("c"));
    }

    /// <summary>An operation that would leave the range is refused, wherever it is tried; where replicas together have
    /// left it, all of them read its end.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(-1)]
    public void Crdt_S13_CounterNearItsEnd_RefusesAndSaturatesAlikeEverywhere(int sign)
    {
        CrdtReplica[] all = [_a, _b, _c];
        long end = sign > 0 ? long.MaxValue : long.MinValue;
        _ = _a.Count("c", end - (5 * sign));
        CrdtReplica.Settle(all);
        RefuseEverywhere(all, 6 * sign);

        // Each of them alone stays within it.
        _ = _a.Count("c", 5 * sign);
        _ = _b.Count("c", 5 * sign);
        _ = _c.Count("c", 4 * sign);
        CrdtReplica.Settle(all);
        Assert.All(all, replica => Assert.Equal(end, replica.Counter("c")));
        RefuseEverywhere(all, sign);

        // By choice it is no refusal, and adds nothing.
        byte[] path = CrdtReplica.Path((Counter, "c"));
        Assert.Equal(end, _a.Do(path, OperationCode.IncrementWithin, [], CrdtReplica.Amount(sign)));

        // Nothing was cut off: the way back leads through the true sum, 9 beyond the end.
        Assert.Equal(end, _c.Count("c", -9 * sign));
        Assert.Equal(end - sign, _c.Count("c", -sign));
        CrdtReplica.Settle(all);
        Assert.All(all, replica => Assert.Equal(end - sign, replica.Counter("c")));

        // By choice a counter stands still at its end instead: one fits, of seven.
        Assert.Equal(end, _b.Do(path, OperationCode.IncrementWithin, [], CrdtReplica.Amount(7 * sign)));
        Assert.Equal(end, _b.Do(path, OperationCode.IncrementWithin, [], CrdtReplica.Amount(sign)));
        CrdtReplica.Settle(all);
        Assert.All(all, replica => Assert.Equal(end, replica.Counter("c")));
        Assert.Equal(end - sign, _a.Count("c", -sign));
    }

    [Fact]
    public void Crdt_S39_IntervalBehindAGap_IsNotAppliedAndNamesTheGap()
    {
        for (int i = 0; i < 8; i++)
        {
            _ = _a.Do(Set, "s", Add, $"e{i}");
        }

        System.Collections.Generic.List<byte[]> deltas = _a.DeltasFor(_b, lengthMax: 1);
        for (int i = 0; i < 5; i++)
        {
            _ = _b.Take(deltas[i]);
        }

        Assert.Equal(new ApplyResult(ApplyOutcome.Gap, 0, 1, 6, 7), _b.Take(deltas[7]));
        Assert.Equal("e0,e1,e2,e3", _b.Elements(Set, "s"));
    }

    [Fact]
    public void Crdt_S40_IntervalsRepeatedReversedAndOverlapping_GiveTheSameState()
    {
        for (int i = 0; i < 12; i++)
        {
            _ = _a.Do(Set, "s", i % 3 == 2 ? Remove : Add, $"e{i / 2}");
        }

        foreach (int length in new[] { 1, 60, 25, 100 })
        {
            System.Collections.Generic.List<byte[]> deltas = _a.DeltasFor(_c, length);
            deltas.Reverse();
            foreach (byte[] delta in deltas)
            {
                _ = _b.Take(delta);
                _ = _b.Take(delta);
            }
        }

        _b.Pull(_a);
        _a.Pull(_b);
        Assert.Equal(_a.Bytes(), _b.Bytes());
    }

    [Fact]
    public void Crdt_S48_CutCarriedOutAtOneReplicaOnly_BringsNothingBack()
    {
        var control = new CrdtControl([_a, _b]);
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        _b.Pull(_a);
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        _ = _b.Do(RemoveWinsSet, "s", Remove, "x");
        CrdtReplica.Settle(_a, _b);
        control.Cut(_a);
        CrdtReplica.Settle(_a, _b);
        control.Cut(_a);
        Assert.Equal(0, _a.State.Store.Count);
        Assert.NotEqual(0, _b.State.Store.Count);
        Assert.Equal(_a.Elements(RemoveWinsSet, "s"), _b.Elements(RemoveWinsSet, "s"));
        CrdtReplica.Settle(_a, _b);
        Assert.Equal(0, _b.State.Store.Count);
    }

    [Fact]
    public void Crdt_S48_AdditionThatSawTheRemovalButNotWhatStoodBesideIt_EndsAlikeEverywhere()
    {
        var control = new CrdtControl([_a, _b, _c]);
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        CrdtReplica.Settle(_a, _b, _c);
        _ = _b.Do(RemoveWinsSet, "s", Remove, "x");
        _ = _c.Do(RemoveWinsSet, "s", Add, "x");
        _a.Pull(_b);
        _ = _a.Do(RemoveWinsSet, "s", Add, "x");
        _a.Pull(_c);
        _b.Pull(_c);
        _c.Pull(_b);

        // Removal and addition beside it are closed, and only A has what followed: B must not drop both yet.
        control.Cut(_b);
        CrdtReplica.Settle(_a, _b, _c);
        control.Finish();
        Assert.Equal("x", _b.Elements(RemoveWinsSet, "s"));
    }

    [Fact]
    public void Crdt_S52_TwoWhoWantMoreThanTheirRights_AreRefusedAndTheSumStaysAboveZero()
    {
        _ = _a.Count("c", 10, BoundedCounter);
        byte[] path = CrdtReplica.Path((BoundedCounter, "c"));
        _ = _a.Do(path, Grant, [2], [5]);
        _b.Pull(_a);
        foreach (CrdtReplica replica in new[] { _a, _b })
        {
            Assert.Equal(
                OperationRefusal.TooFewRights, replica.TryDo(out _, (path, Increment, [], CrdtReplica.Amount(-6))));
            _ = replica.Count("c", -5, BoundedCounter);
            Assert.Equal(
                OperationRefusal.TooFewRights, replica.TryDo(out _, (path, Increment, [], CrdtReplica.Amount(-1))));
        }

        CrdtReplica.Settle(_a, _b);
        Assert.Equal(0, BoundedCounterRule.Value(_a.State.Store, _a.Row((BoundedCounter, "c"))));
        Assert.Equal(OperationRefusal.NeedsOrder, _a.TryDo(out _, (path, Reset, [], [])));
    }

    [Fact]
    public void Crdt_S54_TransactionOverASetAndACounter_ShowsWholeOrNotAtAll()
    {
        byte[] set = CrdtReplica.Path((Set, "s"));
        byte[] counter = CrdtReplica.Path((Counter, "c"));
        OperationRefusal refusal = _a.TryDo(
            out _, (set, Add, "x"u8.ToArray(), []), (counter, Increment, [], CrdtReplica.Amount(1)));
        Assert.Equal(OperationRefusal.None, refusal);
        foreach (byte[] delta in _a.DeltasFor(_b, lengthMax: 1))
        {
            _ = _b.Take(delta);
            Assert.Equal(_b.Elements(Set, "s").Length, _b.Counter("c"));
        }

        Assert.Equal(1, _b.Counter("c"));
    }

    private static void RefuseEverywhere(CrdtReplica[] replicas, long amount)
    {
        foreach (CrdtReplica replica in replicas)
        {
            (long value, ulong last) = (replica.Counter("c"), replica.Sequence);
            OperationRefusal refusal = replica.TryDo(
                out _, (CrdtReplica.Path((Counter, "c")), Increment, [], CrdtReplica.Amount(amount)));
            Assert.Equal(OperationRefusal.OutOfRange, refusal);
            Assert.Equal((value, last), (replica.Counter("c"), replica.Sequence));
        }
    }

    private static ulong[] DotsOf(CrdtReplica replica, ObjectKind kind, string name)
    {
        var dots = new System.Collections.Generic.List<ulong>();
        DotStore store = replica.State.Store;
        int row = replica.Row((kind, name));
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            dots.Add(new Model.Dot(store[slot].Dot).Sequence);
        }

        return [.. dots];
    }
}
