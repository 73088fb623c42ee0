// Goal: numbers are given once, names are not mixed up, operations are kept until all have them, and nobody but the
// members' change frees a cut from who is silent. Method: commands by hand against the plain state.
using System;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

public sealed class ControlStateTests
{
    private const uint Carts = 7;
    private readonly ControlState _state = new();
    private ulong _version;

    public ControlStateTests()
    {
        Assert.Equal(ControlVerdict.Done, Members(2, 1, 2, 3).Verdict);
        Assert.Equal(ControlVerdict.Done, Register(Carts, "carts").Verdict);
    }

    [Fact]
    public void An_actor_number_is_given_once_and_again_to_who_has_it()
    {
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), Assign(1, 100));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 2), Assign(2, 200));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), Assign(1, 100));
        Assert.Equal(ControlVerdict.NotMember, Assign(4, 400).Verdict);
    }

    [Fact]
    public void Crdt_S12_ANewIncarnationGetsANewNumber_AndTheOldOneIsFenced()
    {
        _ = Assign(1, 100);
        Assert.Equal(new ControlReply(ControlVerdict.Done, 2), Assign(1, 101));
        Assert.Equal(new ControlReply(ControlVerdict.Fenced, 1), Assign(1, 100));
        Assert.Equal(RetireReason.Replaced, _state.Actors[1].Reason);
        Assert.Equal(ControlVerdict.Fenced, Report(1, 5, 5).Verdict);

        // Whoever finds two writers under a number may say so; the replica needs another incarnation then.
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Retire(2, RetireReason.Copied)).Verdict);
        Assert.Equal(new ControlReply(ControlVerdict.Fenced, 2), Assign(1, 101));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 3), Assign(1, 102));
    }

    [Fact]
    public void Two_names_under_one_number_are_refused()
    {
        Assert.Equal(ControlVerdict.Done, Register(Carts, "carts").Verdict);
        Assert.Equal(new ControlReply(ControlVerdict.NameTaken, Carts), Register(Carts, "orders"));
        Assert.Equal(ControlVerdict.Malformed, Apply([(byte)ControlKind.Document, 8, 2, 0xC3, 0x28]).Verdict);
    }

    [Fact]
    public void Crdt_S45_WhoIsSilentHoldsTheCutBack_UntilTheMembersChange()
    {
        AssignAll();
        _ = Report(1, 10, 10, 8, 3);
        _ = Report(2, 8, 9, 8, 3);
        Assert.Equal(0UL, CutOf().Number);
        _ = Report(3, 3, 4, 2, 3);
        Assert.Equal((1UL, 2UL), (CutOf().Number, CutOf().Epoch));
        Assert.Equal([0, 4, 2, 3], CutOf().Vector);
        _ = Report(1, 20, 20, 8, 3);
        _ = Report(2, 8, 20, 8, 3);
        Assert.Equal(1UL, CutOf().Number);

        Assert.Equal(ControlVerdict.Done, Members(50, 1, 2).Verdict);
        Assert.Equal((2UL, 50UL), (CutOf().Number, CutOf().Epoch));
        Assert.Equal([0, 20, 8, 3], CutOf().Vector);
        Assert.Equal(RetireReason.Removed, _state.Actors[3].Reason);
        Assert.Equal(ControlVerdict.Stale, Members(50, 1, 2, 3).Verdict);
    }

    [Fact]
    public void Crdt_S47_WhatIsStableInOneDocument_SaysNothingOfAnother()
    {
        const uint Orders = 8;
        AssignAll();
        Assert.Equal(ControlVerdict.Done, Register(Orders, "orders").Verdict);
        for (ushort actor = 1; actor <= 3; actor++)
        {
            _ = Report(actor, 10, 10, 10, 10);
        }

        Assert.Equal([0, 10, 10, 10], CutOf().Vector);
        Assert.Equal(0UL, _state.Find(Orders)!.Cut.Number);
    }

    [Fact]
    public void Where_every_member_is_beyond_an_end_the_first_ones_state_counts()
    {
        AssignAll();
        _ = Members(60, 1, 2);
        _ = Report(1, 0, [0, 0, 0, 5], _state.Index);
        _ = Report(2, 0, [0, 0, 0, 5], _state.Index);
        Assert.Equal(5UL, _state.Find(Carts)!.Fences[0].Final);

        // One has more than counts: it can take the other's state. Both have: nobody's could be taken.
        _ = Report(1, 0, [0, 0, 0, 8], _state.Index);
        Assert.Equal(5UL, _state.Find(Carts)!.Fences[0].Final);
        _ = Report(2, 0, [0, 0, 0, 9], _state.Index);
        Assert.Equal(new ControlFence(3, _state.Find(Carts)!.Fences[0].Index, 8, _state.Index),
            _state.Find(Carts)!.Fences[0]);
    }

    [Fact]
    public void A_retired_actor_ends_at_the_most_that_some_member_had_when_all_stood_still()
    {
        AssignAll();
        _ = Report(1, 0, 0, 0, 5);
        _ = Report(2, 0, 0, 0, 3);
        _ = Members(60, 1, 2);
        ulong fenced = _state.Index;
        Assert.Equal(0UL, _state.Find(Carts)!.Fences[0].FinalIndex);

        // Said before it had heard of the fence: it may have taken more since.
        _ = Report(1, 0, [0, 0, 0, 6], fenced - 1);
        _ = Report(2, 0, [0, 0, 0, 3], fenced);
        Assert.Equal(0UL, _state.Find(Carts)!.Fences[0].FinalIndex);
        _ = Report(1, 0, [0, 0, 0, 7], fenced);
        Assert.Equal(new ControlFence(3, fenced, 7, _state.Index), _state.Find(Carts)!.Fences[0]);
        Assert.Empty(CutOf().Closed);
    }

    [Fact]
    public void Crdt_S12_WhatTwoHaveWrittenUnderOneNumber_IsNeverStable_AndTheOriginalCounts()
    {
        // The third replica's directory was replaced by an older copy, which goes on in another life. The second has
        // taken from the copy, the first from the original.
        AssignAll();
        ActorBoots original = Lives((1, 100), (6, 101));
        ActorBoots copy = Lives((1, 100), (6, 102));
        _ = Report(1, 0, [0, 0, 0, 8], 0, original);
        Assert.Equal(new ControlReply(ControlVerdict.Done, _version + 1), Report(2, 0, [0, 0, 0, 9], 0, copy));
        Assert.Equal(RetireReason.Copied, _state.Actors[3].Reason);
        Assert.Equal(0UL, CutOf().Number);

        ulong fenced = _state.Index;
        Assert.Equal(new ControlReply(ControlVerdict.Done, 4), Assign(3, 33));
        _ = Report(1, 0, [0, 0, 0, 8], fenced, original);
        _ = Report(2, 0, [0, 0, 0, 9], fenced, copy);
        _ = Report(4, 0, [0, 0, 0, 5], fenced, copy);
        ControlFence end = _state.Find(Carts)!.Fences[0];
        Assert.Equal((8UL, 101UL), (end.Final, end.Boots!.At(3, 8)));
        Assert.Equal([0, 0, 0, 5], CutOf().Vector);

        // The writer has taken the original's events by now, and its word of the copy does not count any more.
        _ = Apply(ControlCommand.Retire(2, RetireReason.Copied));
        fenced = _state.Index;
        Assert.Equal(new ControlReply(ControlVerdict.Done, 5), Assign(2, 22));
        _ = Report(5, 0, [0, 0, 0, 9], fenced, copy);
        _ = Report(4, 0, [0, 0, 0, 8], fenced, original);
        _ = Report(1, 0, [0, 0, 0, 8], fenced, original);
        end = _state.Find(Carts)!.Fences[0];
        Assert.Equal((8UL, 101UL), (end.Final, end.Boots!.At(3, 8)));
        Assert.Equal([0, 0, 0, 5], CutOf().Vector);
        AssertRoundTrip();
    }

    [Fact]
    public void A_strict_operation_is_kept_until_every_member_has_it_and_refused_when_there_is_no_room()
    {
        AssignAll();
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), Order(0));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 2), Order(1));
        Assert.Equal(ControlVerdict.UnknownDocument, Apply(ControlCommand.Strict(8, ChangeOn([]))).Verdict);
        _ = Report(1, 0, [2], 0);
        _ = Report(2, 0, [1], 0);
        Assert.Equal(2, _state.Find(Carts)!.Strict.Kept.Count);
        _ = Report(3, 0, [2], 0);
        Assert.Equal(2UL, Assert.Single(_state.Find(Carts)!.Strict.Kept).Sequence);
        Assert.Equal(ControlVerdict.Forgotten, Report(1, 0, [3], 0).Verdict);

        const int Large = StrictOperations.EventBytesMax - 64;
        ControlReply reply = Order(_state.Find(Carts)!.Strict.Last, Large);
        for (int i = 0; i < 100 && reply.Verdict == ControlVerdict.Done; i++)
        {
            reply = Order(reply.Value, Large);
        }

        Assert.Equal(new ControlReply(ControlVerdict.Full, StrictOperations.BytesMax), reply);
    }

    [Fact]
    public void A_change_is_ordered_only_on_the_newest_ordered_state()
    {
        AssignAll();
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), Order(0));
        Assert.Equal(new ControlReply(ControlVerdict.Stale, 1), Order(0));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 2), Order(1));
        Assert.Equal(ControlVerdict.Malformed, Order(9).Verdict);

        // Only the control group itself tells of cuts.
        var cut = new EventWriter();
        cut.End(EventFlags.Orders, default, [1]);
        OrderedChange forged = ChangeOn([2]) with { Events = cut.Written.ToArray() };
        Assert.Equal(ControlVerdict.Malformed, Apply(ControlCommand.Strict(Carts, forged)).Verdict);

        // A cut in between is no other change, unless the change names its own dots, or lacks what is stable now.
        _ = Report(1, 1, [2, 1], 0);
        _ = Report(2, 0, [2, 1], 0);
        _ = Report(3, 0, [2, 1], 0);
        Assert.Equal(3UL, _state.Find(Carts)!.Strict.Last);
        Assert.Equal(ControlVerdict.Stale, Order(2).Verdict);
        OrderedChange own = ChangeOn([2, 1]) with { RemovesOwnDots = true };
        Assert.Equal(ControlVerdict.Stale, Apply(ControlCommand.Strict(Carts, own)).Verdict);
        ControlReply done = Apply(ControlCommand.Strict(Carts, own with { RemovesOwnDots = false }));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 4), done);
    }

    [Fact]
    public void A_change_from_a_clock_far_ahead_is_not_ordered()
    {
        const ulong Second = 1000UL << 16;
        OrderedChange change = ChangeOn([]) with { Timestamp = 9 * Second };
        byte[] command = ControlCommand.Strict(Carts, change);
        Assert.Equal(ControlVerdict.FutureStamp, _state.Apply(_state.Index + 1, command, 8 * Second).Verdict);
        Assert.Equal(ControlVerdict.Done, _state.Apply(_state.Index + 1, command, 9 * Second).Verdict);
    }

    [Fact]
    public void Crdt_S59_BytesThatMakeNoSense_ChangeNothingAndReserveNothing()
    {
        AssignAll();
        _ = Report(1, 3, 3, 1, 1);
        byte[] before = Bytes(_state);
        Assert.Equal(ControlVerdict.Malformed, Apply([]).Verdict);
        Assert.Equal(ControlVerdict.Malformed, Apply([99]).Verdict);
        Assert.Equal(
            ControlVerdict.Malformed,
            Apply([(byte)ControlKind.Report, 7, 1, 9, 0, 0, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x1F]).Verdict);
        var chance = new Prng(5);
        byte[] sound = ControlCommand.Report(new ControlReport(Carts, 1, 100, 1, 9, [0, 9, 9]));
        for (int i = 0; i < 2_000; i++)
        {
            byte[] bytes = sound[..(int)chance.Between(0, sound.Length)];
            Assert.Equal(ControlVerdict.Malformed, Apply(bytes).Verdict);
        }

        // Index and digest move with every command, and stand at the beginning.
        Assert.Equal(before[^40..], Bytes(_state)[^40..]);
    }

    [Fact]
    public void News_fit_into_one_entry_however_many_actors_there_are()
    {
        const int BytesOfSequence = 7;
        const int BytesOfVector = 3 + (BytesOfSequence * (ControlActors.Max + 1));
        Assert.InRange((2 * BytesOfVector) + 64, 0, Limits.EntryBytesMax);
        Assert.InRange(StrictOperations.EventBytesMax + BytesOfVector + 64, 0, Limits.EntryBytesMax);
    }

    internal static byte[] Bytes(ControlState state)
    {
        var target = new ByteBuffer();
        state.Write(target);
        return target.Written.ToArray();
    }

    /// <summary>Who has told of events that it cannot give to the others has the end found again, and tells of less.
    /// </summary>
    [Fact]
    public void AnEndThatNotAllHaveReached_IsFoundAgain()
    {
        AssignAll();
        _ = Report(3, 9, 1, 1, 9);
        _ = Assign(3, 301);
        ulong fenced = _state.Index;
        _ = Report(1, 1, [0, 1, 1, 5], fenced);
        _ = Report(2, 1, [0, 1, 1, 5], fenced);
        _ = Report(4, 0, [0, 1, 1, 9], fenced);
        Assert.Equal(9UL, _state.Find(Carts)!.Fences[0].Final);

        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Reopen(Carts, 3)).Verdict);
        Assert.Equal(new ControlFence(3, _state.Index), _state.Find(Carts)!.Fences[0]);
        ulong reopened = _state.Index;
        _ = Report(1, 1, [0, 1, 1, 5], reopened);
        _ = Report(2, 1, [0, 1, 1, 5], reopened);
        _ = Report(4, 0, [0, 1, 1, 5], reopened);
        ControlFence found = _state.Find(Carts)!.Fences[0];
        Assert.Equal(5UL, found.Final);

        // All have reached it: something may rest on it, and it stays.
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Reopen(Carts, 3)).Verdict);
        Assert.Equal(found, _state.Find(Carts)!.Fences[0]);
        Assert.Equal(ControlVerdict.Malformed, Apply(ControlCommand.Reopen(Carts, 0)).Verdict);
        Assert.Equal(ControlVerdict.UnknownDocument, Apply(ControlCommand.Reopen(Carts + 1, 3)).Verdict);
    }

    private StableCut CutOf() => _state.Find(Carts)!.Cut;

    private void AssignAll()
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            Assert.Equal(new ControlReply(ControlVerdict.Done, replica), Assign(replica, replica));
        }
    }

    private ControlReply Members(ulong epoch, params uint[] replicas) =>
        Apply(ControlCommand.Members(epoch, Array.ConvertAll(replicas, static one => new ControlMember(one, 1))));

    private ControlReply Assign(uint replica, ulong incarnation) =>
        Apply(ControlCommand.Assign(replica, incarnation));

    private ControlReply Register(uint number, string name) =>
        Apply(ControlCommand.Document(number, Encoding.UTF8.GetBytes(name)));

    /// <summary>Orders a change that was worked out when there were so many events of actor 0.</summary>
    private ControlReply Order(ulong known, int bytes = 1) =>
        Apply(ControlCommand.Strict(Carts, ChangeOn(known == 0 ? [] : [known], bytes)));

    /// <summary>A change of one event, worked out on what a vector says.</summary>
    internal static OrderedChange ChangeOn(ulong[] known, int bytes = 1)
    {
        var objects = new DotStore().Objects;
        int row = objects.Open(CrdtReplica.Path((ObjectKind.MvRegister, "r")));
        var events = new EventWriter();
        events.Add(default, objects, row, 0, default, new byte[bytes]);
        return new OrderedChange(known, RemovesOwnDots: false, events.Count, 0, events.Written.ToArray());
    }

    /// <summary>What a member has of the actors from 1 on.</summary>
    private ControlReply Report(ushort actor, ulong last, params ulong[] applied) =>
        Report(actor, last, applied is [0] ? [] : [0, .. applied.AsSpan().TrimEnd(0UL)], 0);

    private ControlReply Report(ushort actor, ulong last, ulong[] applied, ulong seen, ActorBoots? lives = null) =>
        Apply(ControlCommand.Report(new ControlReport(Carts, actor, ++_version, seen, last, applied, lives)));

    /// <summary>The lives of the third actor, by their first events.</summary>
    private static ActorBoots Lives(params (ulong First, ulong Life)[] begun)
    {
        var lives = new ActorBoots();
        foreach ((ulong first, ulong life) in begun)
        {
            lives.Begin(3, first, life);
        }

        return lives;
    }

    private void AssertRoundTrip()
    {
        var written = new ByteBuffer();
        _state.Write(written);
        Assert.True(ControlState.TryRead(written.Written, out ControlState read));
        var again = new ByteBuffer();
        read.Write(again);
        Assert.Equal(written.Written.ToArray(), again.Written.ToArray());
    }

    private ControlReply Apply(byte[] command) => _state.Apply(_state.Index + 1, command);
}
