using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Crdt.OperationCode;
using static CoreEngine.Protocol.Tests.Crdt.Clients.ClientSteps;

namespace CoreEngine.Protocol.Tests.Crdt.Clients;

/// <summary>Goal: the cases in which a client is not simply another actor. Method: deltas carried by hand.</summary>
public sealed class ClientScenarioTests
{
    private const long DayMs = 24 * 60 * 60 * 1000;
    private static readonly byte[] Cart = CrdtReplica.Path((ObjectKind.Set, "cart"));
    private static readonly byte[] Visits = CrdtReplica.Path((ObjectKind.Counter, "visits"));

    private readonly CrdtReplica _replica = new(1);
    private readonly ClientState _client = new("doc", 11);

    [Theory]
    [InlineData((byte)ImportMode.None)]
    [InlineData((byte)ImportMode.CountsLocally)]
    public void ResetOfACounter_KeepsOnlyWhatTheClientHadNotSeen(byte mode)
    {
        var other = new ClientState("doc", 12);
        _ = _replica.Count("visits", 100);
        _client.Pull(_replica);
        other.Pull(_replica);
        _client.Do(Op(Increment, Visits, null, CrdtReplica.Amount(10)));
        _client.Do(Op(Reset, Visits));
        other.Do(Op(Reset, Visits));
        other.Do(Op(Increment, Visits, null, CrdtReplica.Amount(2)));
        _ = _replica.Count("visits", 1);
        other.Sync(_replica, (ImportMode)mode);
        _client.Sync(_replica, (ImportMode)mode);
        Assert.Equal(3, _replica.Counter("visits"));
        _ = Cuts.Close(_replica);
        _client.Pull(_replica);
        Assert.Equal("/visits:Counter=3", Show(_client.State.Store));
        Assert.Equal(_replica.State.Store.Digest, _client.State.Store.Digest);
    }

    [Fact]
    public void ClientOfflinePastACut_LearnsRemovalsAndKeepsItsEdits()
    {
        Fill(200);
        _client.Pull(_replica);
        _client.Do([.. Op(Remove, Cart, Name(1)), .. Op(Add, Cart, Name(2))]);
        Enumerable.Range(2, 197).ToList().ForEach(i => _replica.Do(Cart, Remove, Name(i), []));
        _ = Cuts.Close(_replica);
        _client.Sync(_replica);
        Assert.Equal("/cart:Set=[0],[199],[2]", Show(_client.State.Store));
    }

    [Fact]
    public void OneRemovalFromALargeSet_IsASmallDelta()
    {
        Fill(5_000);
        _client.Pull(_replica);
        _ = _replica.Do(Cart, Remove, Name(777), []);
        Assert.InRange(_client.Version.ToBytes().Length, 1, 1400);
        Assert.InRange(_replica.DeltaFor(_client).Length, 1, 80);
        _client.Pull(_replica);
        Assert.Equal(_replica.State.Store.Digest, _client.State.Store.Digest);
    }

    [Fact]
    public void ClockOfAClient_CannotPutTimestampsIntoTheFuture()
    {
        byte[] owner = CrdtReplica.Path((ObjectKind.LwwRegister, "owner"));
        _client.Do(Op(Assign, owner, null, Name(1)), 400 * DayMs);
        _client.Do(Op(Assign, owner, null, Name(2)), 400 * DayMs);
        _client.Sync(_replica);
        DotStore store = _replica.State.Store;
        Assert.Equal("2", _replica.Register("owner"));
        Assert.InRange(EntryContent.TimestampOf(store, store.FirstOf(store.Objects.Find(owner))), 1UL, 10UL);
        Assert.Equal(1, store.Objects[store.Objects.Find(owner)].Entries);
    }

    [Fact]
    public void ManyShortSessions_AreForgottenAfterThirtyDays_AndNeverAppliedTwiceSilently()
    {
        ClientChange? first = null;
        for (int session = 1; session <= ClientLedger.SweepEvery + 100; session++)
        {
            var client = new ClientState("doc", (ulong)session);
            client.Do(Op(Add, Cart, Name(session)), session * DayMs / 10);
            _replica.Clock = (ulong)(session * DayMs / 10) << 16;
            first ??= client.Pending()[0];
            Assert.Equal(OperationRefusal.None, _replica.Import(client.Pending()[0]));
        }

        DotStore store = _replica.State.Store;
        Assert.InRange(store.Objects[ClientLedger.Find(store, 0)].Entries, 300, 410);
        Assert.Equal(2, _replica.State.Vector.Length);
        Assert.Equal(OperationRefusal.Expired, _replica.Import(first!));
        Assert.Equal(OperationRefusal.None, _replica.Import(first!, null, ImportMode.EvenIfExpired));
    }

    [Theory]
    [InlineData(20, RefusalCode.CounterOutOfRange)]
    [InlineData(40, RefusalCode.DeltaExpired)]
    public void RefusedChange_NeverPassesForApplied_EvenIfItsRecordIsEvicted(int day, RefusalCode expected)
    {
        // The session's later change keeps it in the ledger after the refusal has left.
        _client.Do(Op(Add, Cart, Name(1)));
        _client.Do(Op(Add, Cart, Name(2)), 15 * DayMs);
        _replica.Clock = (ulong)(day * DayMs) << 16;
        byte[] refused = Op(
            Import, ClientLedger.PathUnder([]), [0, (byte)RefusalCode.CounterOutOfRange],
            _client.Pending()[0].WithoutSteps().Bytes);
        Assert.Equal(OperationRefusal.None, _replica.State.Execute(refused, _replica.Clock, new ByteBuffer()));
        Assert.Equal(OperationRefusal.None, _replica.Import(_client.Pending()[1]));
        for (int session = 100; session <= 100 + ClientLedger.SweepEvery; session++)
        {
            var other = new ClientState("doc", (ulong)session);
            other.Do(Op(Add, Cart, Name(3)), day * DayMs);
            Assert.Equal(OperationRefusal.None, _replica.Import(other.Pending()[0]));
        }

        _client.Pull(_replica);
        Assert.Equal(0, _client.PendingCount);
        Assert.Equal(expected, Assert.Single(_client.Refused).Code);
    }

    [Fact]
    public void ChangeBeforeItsPredecessor_IsRefused()
    {
        _client.Do(Op(Add, Cart, Name(1)));
        var peer = new ClientState("doc", 12);
        peer.Pull(_client);
        _client.Do(Op(Add, Cart, Name(2)));
        byte[] second = _client.Export(peer.SentVersion());
        Assert.Equal(RefusalCode.DeltaOutOfOrder, new ClientState("doc", 13).Take(second));
        Assert.Equal(OperationRefusal.OutOfOrder, _replica.Import(_client.Pending()[1]));
        Assert.Equal(0, _replica.State.Store.Count);
    }

    [Fact]
    public void EventsThatTheClusterLost_LeaveTheClientToo()
    {
        var lost = new CrdtReplica(2);
        Fill(2);
        lost.Pull(_replica);
        _replica.Pull(lost);
        _ = lost.Do(Cart, Remove, Name(0), []);
        _ = lost.Do(Cart, Add, Name(9), []);
        _client.Pull(lost);
        _client.Do(Op(Add, Cart, Name(5)));
        ((IDictionary<int, ActorEnd>)_replica.State.Ends)[2] = new ActorEnd(1, true);
        VersionVector basis = ClientChange.BasisOf(_client.Pending());
        Assert.True(_replica.State.Vector.Includes(ClientDelta.WithoutLostEvents(basis, _replica.State)));
        _client.Sync(_replica);
        Assert.Equal("/cart:Set=[0],[1],[5]", Show(_client.State.Store));
    }

    [Fact]
    public void RefusedChange_RetriedInAnotherHistory_RemovesNothingUnseen()
    {
        Fill(1);
        _client.Pull(_replica);
        _client.Do([.. Op(Remove, Cart, Name(0)), .. Op(Add, Cart, Name(5))]);
        byte[] refusal = Op(
            OperationCode.Import,
            ClientLedger.PathUnder([]),
            [0, (byte)RefusalCode.RefusedByType],
            _client.Pending()[0].WithoutSteps().Bytes);
        Assert.Equal(default, _replica.State.Execute(refusal, _replica.Clock, new ByteBuffer()));
        _client.Pull(_replica);
        Assert.Equal((0, "/cart:Set=[0]"), (_client.PendingCount, Show(_client.State.Store)));

        var restored = new CrdtReplica(1);
        _ = restored.Do(Cart, Add, Name(9), []);
        Assert.Equal(RefusalCode.None, _client.Take(restored.DeltaFor(_client, history: 1)));
        Assert.Equal(OperationRefusal.None, _client.Retry(0, skipsOrdered: false, NsPerMs));
        Assert.Equal("/cart:Set=[5],[9]", Show(_client.State.Store));
    }

    [Fact]
    public void DamagedDeltas_AreRefusedOrHarmless()
    {
        Fill(3);
        _ = _replica.Count("visits", 4);
        _client.Pull(_replica);
        _client.Do([.. Op(Remove, Cart, Name(1)), .. Op(Add, Cart, Name(7)), .. Op(Reset, Visits)]);
        byte[] delta = _client.Export(new ClientVersion());
        for (int at = 0; at < delta.Length; at++)
        {
            var receiver = new ClientState("doc", 12);
            Assert.Equal(RefusalCode.DeltaInvalid, receiver.Take(delta[..at]));
            for (int bit = 0; bit < 8; bit++)
            {
                byte[] damaged = [.. delta];
                damaged[at] ^= (byte)(1 << bit);
                Assert.Equal(RefusalCode.DeltaInvalid, receiver.Take(damaged));
                Assert.Equal(0, receiver.State.Store.Count);
                TakeWithValidChecksum(damaged);
            }
        }
    }

    private static void TakeWithValidChecksum(byte[] damaged)
    {
        var bytes = new ByteBuffer();
        bytes.Raw(damaged.AsSpan(..^sizeof(uint)));
        var receiver = new ClientState("doc", 12);
        RefusalCode code = receiver.Take(DeltaEnvelope.End(bytes));
        Assert.True(code == RefusalCode.None || receiver.State.Store.Count == 0);
        receiver.Do(Op(Add, Cart, Name(8)));
        new ClientState("doc", 13).Pull(receiver);
    }

    private static byte[] Name(int number) => Encoding.UTF8.GetBytes($"{number}");

    private void Fill(int count) =>
        Enumerable.Range(0, count).ToList().ForEach(i => _replica.Do(Cart, Add, Name(i), []));
}
