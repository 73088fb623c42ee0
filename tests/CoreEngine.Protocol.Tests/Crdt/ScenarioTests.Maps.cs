using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.ObjectKind;
using static CoreEngine.Protocol.Crdt.OperationCode;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>Maps, registers and clocks.</summary>
public sealed partial class ScenarioTests
{
    [Fact]
    public void Crdt_S14_ResetOfACounterInAMap_KeepsConcurrentIncrementsOnly()
    {
        byte[] counter = CrdtReplica.Path((Map, "m"), (Counter, "k"));
        _ = _a.Do(counter, Increment, [], CrdtReplica.Amount(5));
        _b.Pull(_a);
        _ = _b.Do(counter, Increment, [], CrdtReplica.Amount(2));
        _ = _a.Do(counter, Increment, [], CrdtReplica.Amount(1));
        _ = _a.Do(Map, "m", Remove, "k");
        _ = _b.Do(counter, Increment, [], CrdtReplica.Amount(1));
        CrdtReplica.Settle(_a, _b);
        Assert.Equal(3, CounterRule.Value(_a.State.Store, _a.Row((Map, "m"), (Counter, "k"))));
    }

    [Theory]
    [InlineData((byte)Map, "new")]
    [InlineData((byte)UpdateWinsMap, "new,old")]
    public void Crdt_S15_S17_KeyRemovedWhileItsSetIsChanged(byte kind, string expected)
    {
        var map = (ObjectKind)kind;
        byte[] set = CrdtReplica.Path((map, "m"), (Set, "k"));
        _ = _a.Do(set, Add, "old"u8.ToArray(), []);
        _b.Pull(_a);
        Assert.Equal(1, _a.Do(map, "m", Remove, "k"));
        Assert.Equal("", _a.Elements((map, "m"), (Set, "k")));
        _ = _b.Do(set, Add, "new"u8.ToArray(), []);
        CrdtReplica.Settle(_a, _b);
        Assert.Equal(expected, _a.Elements((map, "m"), (Set, "k")));
    }

    [Fact]
    public void Crdt_S16_KeyRemovedTwiceWhileItsCounterIsChanged_IsResetOnce()
    {
        byte[] counter = CrdtReplica.Path((Map, "m"), (Counter, "k"));
        _ = _c.Do(counter, Increment, [], CrdtReplica.Amount(5));
        CrdtReplica.Settle(_a, _b, _c);
        _ = _a.Do(Map, "m", Remove, "k");
        _ = _b.Do(Map, "m", Remove, "k");
        _ = _c.Do(counter, Increment, [], CrdtReplica.Amount(2));
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal(2, CounterRule.Value(_a.State.Store, _a.Row((Map, "m"), (Counter, "k"))));
    }

    [Fact]
    public void Crdt_S17_ChangeOfAHiddenKey_BeginsAnewAndLeavesNothingBehind()
    {
        byte[] set = CrdtReplica.Path((UpdateWinsMap, "m"), (Set, "k"));
        _ = _a.Do(set, Add, "old"u8.ToArray(), []);
        _ = _a.Do(UpdateWinsMap, "m", Remove, "k");
        Assert.False(MapRule.IsVisible(_a.State.Store, _a.Row((UpdateWinsMap, "m"))));
        Assert.Equal(0, _a.Do(set, Remove, "old"u8.ToArray(), []));
        _ = _a.Do(set, Add, "new"u8.ToArray(), []);
        Assert.Equal("new", _a.Elements((UpdateWinsMap, "m"), (Set, "k")));
        Assert.Equal(1, _a.State.Store.Count);
        _ = _a.Do(UpdateWinsMap, "m", Remove, "k");
        new CrdtControl([_a, _b]).Finish();
        Assert.Equal(0, _a.State.Store.Count);
        Assert.Equal(0, _a.State.Store.BytesInUse);
    }

    [Fact]
    public void Crdt_S18_SameKeyMadeAsTwoKinds_KeepsBothAndNamesTheConflict()
    {
        _ = _a.Do(CrdtReplica.Path((Map, "m"), (Counter, "k")), Increment, [], CrdtReplica.Amount(5));
        _ = _b.Do(CrdtReplica.Path((Map, "m"), (Set, "k")), Add, "x"u8.ToArray(), []);
        Assert.Equal([Counter], KindsAt(_a, "k"));
        Assert.Equal([Set], KindsAt(_b, "k"));
        CrdtReplica.Settle(_a, _b);
        foreach (CrdtReplica replica in new[] { _a, _b })
        {
            Assert.Equal(5, CounterRule.Value(replica.State.Store, replica.Row((Map, "m"), (Counter, "k"))));
            Assert.Equal("x", replica.Elements((Map, "m"), (Set, "k")));
            Assert.Equal([Counter, Set], KindsAt(replica, "k"));
        }

        Assert.Equal(2, _a.Do(Map, "m", Remove, "k"));
        Assert.Empty(KindsAt(_a, "k"));
    }

    [Fact]
    public void Crdt_S19_MiddleOfThreeMapsRemoved_ComesBackWithTheNewLeafOnly()
    {
        (ObjectKind, string)[] steps = [(Map, "top"), (Map, "middle"), (Map, "low"), (Set, "leaf")];
        byte[] leaf = CrdtReplica.Path(steps);
        _ = _a.Do(leaf, Add, "old"u8.ToArray(), []);
        _ = _a.Do(CrdtReplica.Path((Map, "top"), (Map, "middle"), (Counter, "n")), Increment, [], [2]);
        _b.Pull(_a);
        _ = _a.Do(Map, "top", Remove, "middle");
        Assert.Equal(-1, _a.Row(steps));
        _ = _b.Do(leaf, Add, "new"u8.ToArray(), []);
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("new", _a.Elements(steps));
        Assert.Equal(0, CounterRule.Value(_a.State.Store, _a.Row((Map, "top"), (Map, "middle"), (Counter, "n"))));
    }

    [Theory]
    [InlineData("zzz", "aaa")]
    [InlineData("aaa", "zzz")]
    [InlineData("same", "same")]
    public void Crdt_S20_EqualStamps_HigherActorWinsEverywhere(string lower, string higher)
    {
        (_a.Clock, _b.Clock) = (50, 50);
        _ = _b.Do(LwwRegister, "r", Assign, "", higher);
        _ = _a.Do(LwwRegister, "r", Assign, "", lower);
        _c.Pull(_b);
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal(2, DotsOf(_c, LwwRegister, "r").Length);
        Assert.All([_a, _b, _c], replica => Assert.Equal(higher, replica.Register("r")));
    }

    /// <summary>Where the actor is the same too, values would have to be compared. There is never more than one: of
    /// two writes of one transaction the later replaces the earlier, and a second writer under the same number is
    /// refused.</summary>
    [Fact]
    public void Crdt_S20_EqualStampsOfOneActor_LeaveOneValueToChooseFrom()
    {
        byte[] path = CrdtReplica.Path((LwwRegister, "r"));
        (CrdtReplica copy, CrdtReplica reader) = (_a.Restart(), _a.Restart());
        copy.State.Begin(1, bootId: 77);
        _a.State.Begin(1, bootId: 78);
        (_a.Clock, copy.Clock) = (50, 50);
        OperationRefusal refusal = _a.TryDo(
            out _, (path, Assign, [], "zzz"u8.ToArray()), (path, Assign, [], "aaa"u8.ToArray()));
        Assert.Equal(OperationRefusal.None, refusal);
        _ = copy.Do(LwwRegister, "r", Assign, "", "other");
        _b.Pull(_a);
        Assert.Equal(RejectReason.Forked, _b.Take(copy.DeltasFor(reader)[0]).Reason);
        CrdtReplica.Settle(_a, _b);
        Assert.Equal([_a.Sequence], DotsOf(_b, LwwRegister, "r"));
        Assert.Equal("aaa", _b.Register("r"));
    }

    [Fact]
    public void Crdt_S21_StampLaterThanItsIntervalSays_IsRefused()
    {
        _a.Clock = 5_000;
        _ = _a.Do(LwwRegister, "r", Assign, "", "x");
        byte[] delta = _a.DeltasFor(_b)[0];
        Assert.True(Interval.TryRead(delta, out Interval interval));
        Assert.Equal(5_000UL, interval.MaxTimestamp);

        // The head is what a receiver compares with its own clock: it cannot hide a later one in the events.
        int at = delta.AsSpan().IndexOf(BitConverter.GetBytes(5_000UL));
        BinaryPrimitives.WriteUInt64LittleEndian(delta.AsSpan(at), 4_999);
        Assert.Equal(RejectReason.Malformed, _b.Take(delta).Reason);
        Assert.True(_b.State.MaxTimestamp < 4_999);
    }

    [Fact]
    public void Crdt_S22_StampFromLongAgo_IsTakenAndLoses()
    {
        _a.Clock = 1UL << 40;
        _ = _a.Do(LwwRegister, "r", Assign, "", "now");
        _b.Clock = 1;
        _ = _b.Do(LwwRegister, "r", Assign, "", "long ago");
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("now", _b.Register("r"));
        _ = _b.Do(LwwRegister, "r", Assign, "", "later");
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("later", _a.Register("r"));
    }

    [Fact]
    public void Crdt_S23_SeventyThousandEventsInAMillisecond_KeepTheirOrderOverARestart()
    {
        var clock = new HybridClock();
        CrdtReplica replica = _a;
        ulong last = 0;
        for (int i = 0; i < 70_000; i++)
        {
            ulong stamp = clock.Next(1_000_000_000);
            Assert.True(stamp > last);
            last = stamp;
        }

        replica.Clock = last;
        _ = replica.Do(LwwRegister, "r", Assign, "", "before");
        replica = replica.Restart();

        // The wall clock has stepped back meanwhile.
        replica.Clock = 1;
        _ = replica.Do(LwwRegister, "r", Assign, "", "after");
        _b.Pull(_a);
        _b.Pull(replica);
        Assert.Equal("after", _b.Register("r"));
        Assert.True(replica.State.MaxTimestamp > last);
    }

    [Fact]
    public void Crdt_S24_ConcurrentWrites_AreTwoSiblingsThenOne()
    {
        _ = _a.Do(MvRegister, "r", Assign, "", "1");
        _ = _b.Do(MvRegister, "r", Assign, "", "2");
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal("1,2", _c.Elements(MvRegister, "r"));
        _ = _c.Do(MvRegister, "r", Assign, "", "3");
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal("3", _a.Elements(MvRegister, "r"));
    }

    [Fact]
    public void Crdt_S25_SameValueWrittenTwice_ShowsOnceAndKeepsTwoDots()
    {
        _ = _a.Do(MvRegister, "r", Assign, "", "1");
        _ = _b.Do(MvRegister, "r", Assign, "", "1");
        CrdtReplica.Settle(_a, _b);
        Assert.Equal("1", _a.Elements(MvRegister, "r"));
        Assert.Equal(2, DotsOf(_a, MvRegister, "r").Length);
    }

    [Fact]
    public void Crdt_S26_TwoClientsWithTheSameStaleContext_MakeTwoSiblings()
    {
        _ = _a.Do(MvRegister, "r", Assign, "", "read by both");
        var context = new ByteBuffer();
        context.Varint(1);
        BinaryPrimitives.WriteUInt64LittleEndian(context.Take(8), new Dot(1, _a.Sequence).Value);
        byte[] path = CrdtReplica.Path((MvRegister, "r"));
        _ = _a.Do(path, Assign, context.Written.ToArray(), "one"u8.ToArray());
        _ = _a.Do(path, Assign, context.Written.ToArray(), "other"u8.ToArray());
        Assert.Equal("one,other", _a.Elements(MvRegister, "r"));
        _b.Pull(_a);
        Assert.Equal("one,other", _b.Elements(MvRegister, "r"));
    }

    private static List<ObjectKind> KindsAt(CrdtReplica replica, string key)
    {
        var kinds = new List<ObjectKind>();
        int map = replica.Row((Map, "m"));
        for (int kind = 0; MapRule.TryNextAt(replica.State.Store, map, Encoding.UTF8.GetBytes(key), ref kind);)
        {
            kinds.Add((ObjectKind)kind);
        }

        return kinds;
    }
}
