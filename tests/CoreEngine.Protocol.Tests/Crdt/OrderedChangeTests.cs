// Goal: what needs one order is worked out on a state, changes nothing there, and shows at every replica alike once the
// control group has taken it; rights and references hold through it. Method: replicas by hand around the plain state.
using System;
using System.Text;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.ObjectKind;

namespace CoreEngine.Protocol.Tests.Crdt;

public sealed class OrderedChangeTests
{
    private const uint Shop = 7;
    private static readonly byte[] Stock = CrdtReplica.Path((BoundedCounter, "stock"));
    private static readonly byte[] Customers = CrdtReplica.Path((Set, "customers"));
    private static readonly byte[] Orders = CrdtReplica.Path((Set, "orders"));
    private readonly ControlState _control = new();
    private readonly CrdtReplica _a = new(1);
    private readonly CrdtReplica _b = new(2);
    private readonly CrdtReplica _c = new(3);

    public OrderedChangeTests()
    {
        Members(1, 1, 2, 3);
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Document(Shop, "shop"u8)).Verdict);
        for (uint replica = 1; replica <= 3; replica++)
        {
            Assert.Equal(replica, Apply(ControlCommand.Assign(replica, 1)).Value);
        }
    }

    [Fact]
    public void What_is_worked_out_changes_nothing_until_it_is_ordered()
    {
        _ = _a.Do(Set, "cart", OperationCode.Add, "apple");
        _ = _a.Count("visits", 3);
        byte[] before = _a.Bytes();
        OrderedChange change = WorkOut(
            _a,
            (CrdtReplica.Path((Set, "cart")), OperationCode.Remove, "apple", []),
            (CrdtReplica.Path((Counter, "visits")), OperationCode.Increment, "", CrdtReplica.Amount(2)),
            (CrdtReplica.Path((Counter, "visits")), OperationCode.Increment, "", CrdtReplica.Amount(2)));
        Assert.Equal(before, _a.Bytes());
        Assert.Equal((true, 3), (change.RemovesOwnDots, change.Count));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 3), Apply(ControlCommand.Strict(Shop, change)));

        // What it rests on comes first, also where the control group is heard before the other replica; after a restart
        // it still waits.
        Hear(_b);
        Assert.Equal(0UL, _b.State.Vector[0]);
        CrdtReplica restarted = _b.Restart();
        restarted.Pull(_a);
        restarted.State.ApplyControlEvents();
        Assert.Equal(3UL, restarted.State.Vector[0]);
        Learn();
        Assert.Equal(("", 7), (_c.Elements(Set, "cart"), _c.Counter("visits")));
        _ = _b.Count("visits", 1);
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal(8, _a.Counter("visits"));
    }

    [Fact]
    public void A_change_without_effect_takes_its_place_too()
    {
        OrderedChange change = WorkOut(_a, (Orders, OperationCode.Remove, "none", []));
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), Apply(ControlCommand.Strict(Shop, change)));
        Learn();
        Assert.Equal(1UL, _c.State.Vector[0]);
    }

    [Fact]
    public void Crdt_S53_RightsOfARemovedHolder_AreReclaimedThroughTheOrder_Once()
    {
        _ = _a.Count("stock", 10, BoundedCounter);
        _ = _a.Do(Stock, OperationCode.Grant, [2], [6]);
        CrdtReplica.Settle(_a, _b, _c);
        _ = _b.Count("stock", -1, BoundedCounter);
        CrdtReplica.Settle(_a, _b, _c);

        // It spends on while it is removed: nobody takes that any more, and its five are not given away before all
        // know.
        _ = _b.Count("stock", -2, BoundedCounter);
        Members(2, 1, 3);
        Assert.Equal(OperationRefusal.TooFewRights, TryWorkOut(_c, out _, (Stock, OperationCode.Grant, "\x3", [5])));
        Hear(_a, _c);
        Report(_a, _c);
        Hear(_a, _c);
        Assert.True(_c.State.Ends[2].IsFinal);
        Assert.Equal(RejectReason.Fenced, _c.Take(_b.DeltasFor(_c)[^1]).Reason);

        // Nor while it may be taking, since it has not heard of its end.
        var grant = new ByteBuffer();
        Operation.Write(grant, OperationCode.Grant, Stock, [3], [5]);
        Assert.Equal(
            OperationRefusal.TooFewRights,
            _c.State.PrepareOrdered(grant.Written, _c.Clock++, new ByteBuffer(), out _, locked: [2]));

        OrderedChange claim = WorkOut(_c, (Stock, OperationCode.Grant, "\x3", [5]));
        OrderedChange rival = WorkOut(_a, (Stock, OperationCode.Grant, "\x1", [5]));
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Strict(Shop, claim)).Verdict);
        Assert.Equal(ControlVerdict.Stale, Apply(ControlCommand.Strict(Shop, rival)).Verdict);
        Hear(_a, _c);
        Assert.Equal(OperationRefusal.TooFewRights, TryWorkOut(_a, out _, (Stock, OperationCode.Grant, "\x1", [1])));
        _ = _c.Count("stock", -5, BoundedCounter);
        _ = _a.Count("stock", -4, BoundedCounter);
        CrdtReplica.Settle(_a, _c);
        Assert.Equal(0, BoundedCounterRule.Value(_a.State.Store, _a.Row((BoundedCounter, "stock"))));
    }

    [Fact]
    public void A_bounded_counter_is_reset_when_all_its_rights_are_in_the_reserve()
    {
        _ = _a.Count("stock", 10, BoundedCounter);
        CrdtReplica.Settle(_a, _b, _c);
        var reset = (Stock, OperationCode.Reset, "", Array.Empty<byte>());
        Assert.Equal(OperationRefusal.NeedsOrder, _a.TryDo(out _, (Stock, OperationCode.Reset, [], [])));
        Assert.Equal(OperationRefusal.TooFewRights, TryWorkOut(_b, out _, reset));
        _ = _a.Do(Stock, OperationCode.Grant, [0], [10]);
        CrdtReplica.Settle(_a, _b, _c);
        OrderedChange change = WorkOut(_b, reset);
        _ = _a.Count("stock", 3, BoundedCounter);
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Strict(Shop, change)).Verdict);
        Learn();
        Assert.Equal(3, BoundedCounterRule.Value(_c.State.Store, _c.Row((BoundedCounter, "stock"))));
    }

    [Fact]
    public void Crdt_S60_AnOrderAddedWithItsCustomer_RevivesIt()
    {
        _ = _a.Do(Customers, OperationCode.Add, "Ada"u8.ToArray(), []);
        CrdtReplica.Settle(_a, _b, _c);
        OperationRefusal refusal = _a.TryDo(
            out _,
            (Customers, OperationCode.Add, "Ada"u8.ToArray(), []),
            (Orders, OperationCode.Add, "Ada's"u8.ToArray(), []));
        Assert.Equal(OperationRefusal.None, refusal);
        _ = _b.Do(Customers, OperationCode.Remove, "Ada"u8.ToArray(), []);
        CrdtReplica.Settle(_a, _b, _c);
        Assert.Equal(("Ada", "Ada's"), (_c.Elements(Set, "customers"), _c.Elements(Set, "orders")));
    }

    [Fact]
    public void Crdt_S60_StrictlyOneOfTheTwoComesFirst_AndTheOtherSeesIt()
    {
        _ = _a.Do(Customers, OperationCode.Add, "Ada"u8.ToArray(), []);
        CrdtReplica.Settle(_a, _b, _c);
        OrderedChange removal = WorkOut(_b, (Customers, OperationCode.Remove, "Ada", []));
        OrderedChange order = WorkOut(_a, (Orders, OperationCode.Add, "Ada's", []));
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Strict(Shop, removal)).Verdict);
        Assert.Equal(new ControlReply(ControlVerdict.Stale, 1), Apply(ControlCommand.Strict(Shop, order)));
        Learn();
        Assert.Equal(("", ""), (_a.Elements(Set, "customers"), _a.Elements(Set, "orders")));
    }

    private static OrderedChange WorkOut(
        CrdtReplica at, params (byte[] Path, OperationCode Code, string Element, byte[] Value)[] operations)
    {
        Assert.Equal(OperationRefusal.None, TryWorkOut(at, out OrderedChange? change, operations));
        return change!;
    }

    private static OperationRefusal TryWorkOut(
        CrdtReplica at,
        out OrderedChange? change,
        params (byte[] Path, OperationCode Code, string Element, byte[] Value)[] operations)
    {
        var command = new ByteBuffer();
        foreach ((byte[] path, OperationCode code, string element, byte[] value) in operations)
        {
            Operation.Write(command, code, path, Encoding.UTF8.GetBytes(element), value);
        }

        return at.State.PrepareOrdered(command.Written, at.Clock++, new ByteBuffer(), out change);
    }

    /// <summary>All hear of each other and of the control group, and are equal.</summary>
    private void Learn()
    {
        for (int round = 0; round < 2; round++)
        {
            foreach (CrdtReplica replica in new[] { _a, _b, _c })
            {
                replica.Pull(_a);
                replica.Pull(_b);
                replica.State.ApplyControlEvents();
                Hear(replica);
            }
        }

        CrdtReplica.Settle(_a, _b, _c);
    }

    private void Hear(params CrdtReplica[] replicas)
    {
        foreach (CrdtReplica replica in replicas)
        {
            byte[]? news = ControlUpdates.Since(
                _control.Find(Shop)!, replica.State.Seen, _control.Index, 1 << 16);
            Assert.True(news is null || replica.State.ApplyUpdates(news));
        }
    }

    private void Report(params CrdtReplica[] replicas)
    {
        foreach (CrdtReplica replica in replicas)
        {
            DocumentState state = replica.State;
            var report = new ControlReport(
                Shop,
                (ushort)state.Actor,
                state.Version,
                state.Seen,
                replica.Sequence,
                state.Vector.Sequences.TrimEnd(0UL).ToArray());
            Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Report(report)).Verdict);
        }
    }

    private void Members(ulong epoch, params uint[] replicas)
    {
        ControlMember[] members = Array.ConvertAll(replicas, static one => new ControlMember(one, 1));
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Members(epoch, members)).Verdict);
    }

    private ControlReply Apply(byte[] command) => _control.Apply(_control.Index + 1, command);
}
