using System;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.HotStuff;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>A change of four HotStuff members is safe, or refused. Replicas 5 to 7 run but are not members.</summary>
public sealed class MembershipTests : IDisposable
{
    private readonly ByzantineWorld _world = new(new ByzantineOptions
    {
        Spares = 3,
        Snapshots = WorldOptions.NoSnapshots with { LogBytes = 64 * 1024, KeptLogBytes = 0 },
    });

    public MembershipTests()
    {
        _world.StartAll();
        _world.Commit(1);
        _world.RunFor(Bft.Second);
    }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_replica_does_not_approve_a_key_of_its_own_that_it_lacks()
    {
        MembershipOutcome outcome = Await(Approve(1, new() { Set = [WithUnloadedKey(1)] }));

        Assert.Equal(new Refusal(RefusalCode.KeyNotLoaded, 1), outcome.Refusal);
        Assert.Empty(_world[1].Group.PendingApprovals);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_change_that_leaves_no_quorum_with_loaded_keys_is_refused(bool mayLag)
    {
        MembershipChange change = new() { Set = [WithUnloadedKey(3), WithUnloadedKey(4)], AllowLagging = mayLag };

        Assert.Equal(new Refusal(RefusalCode.KeyNotLoaded, 3), Change(change).Refusal);
    }

    [Fact]
    public void After_Committed_the_old_keys_are_not_needed()
    {
        Array.ForEach(_world.Replicas[..4], replica => replica.AddKey());

        Assert.Equal(Outcome.Committed, Change(new() { Set = Members(1, 2, 3, 4) }).Outcome);
        RestartWithNewKeysOnly();

        AssertProves(1);
    }

    [Fact]
    public void Three_members_warn_that_they_tolerate_no_fault_and_must_keep_two_endorsers()
    {
        bool hasWarned = false;
        _world.Trace.Writer = line => hasWarned |= line.Contains("tolerates no fault", StringComparison.Ordinal);

        Assert.Equal(Outcome.Committed, Change(new() { Remove = [4] }).Outcome);

        Assert.True(hasWarned);
        Assert.Equal(new Refusal(RefusalCode.TooFewMembersKept, 1, 2), Change(new() { Remove = [2, 3] }).Refusal);
    }

    [Fact]
    public void A_waiting_call_does_not_undo_another_change()
    {
        _world[3].AddKey();
        Task<MembershipOutcome> waiting = ApproveList(3, Members(1, 2, 3, 4));
        _world.RunUntil(() => _world[1].Group.PendingApprovals.Count == 1);
        _world[1].AddKey();

        MembershipOutcome first = Change(new() { Set = Members(1) });

        Assert.Equal(new Refusal(RefusalCode.ConfigurationChanged, 1, first.Epoch), Await(waiting).Refusal);
        Assert.Empty(_world[1].Group.PendingApprovals);
        MembershipChange outdated = new() { Set = Members(3), ExpectedEpoch = 1 };
        Assert.Equal(RefusalCode.ConfigurationChanged, Change(outdated).Refusal.Code);
        Assert.Equal(Outcome.Committed, Change(outdated with { ExpectedEpoch = first.Epoch }).Outcome);
    }

    [Fact]
    public void An_absent_member_that_the_quorum_needs_is_added_only_on_request()
    {
        _world[4].Crash();
        _world[5].Crash();
        MembershipChange change = new() { Set = Members(5) };

        Assert.Equal(new Refusal(RefusalCode.MemberUnreachable, 5), Change(change).Refusal);
        _world.Commit(1);

        _ = Change(change with { AllowLagging = true });
        Assert.Equal(2UL, _world[1].Status.Epoch);
        _world[5].Start();
        _world.RunUntil(() => _world[5].Status.IsVoting);
        AssertProves(1);
    }

    [Fact]
    public void New_members_fetch_a_snapshot_and_the_log_before_the_change_and_others_get_nothing()
    {
        ulong large = _world.Commit(1, padding: 100_000).Coordinate.Index;
        _world.RunUntil(() => _world.Replicas[..4].All(replica => replica.Group.Frontiers.Trimmed >= large));
        ulong index = _world.Commit(1).Coordinate.Index;
        _world[4].Crash();
        Task<MembershipOutcome> first = Approve(1, new() { Set = Members(5) });
        _ = Approve(2, new() { Set = Members(5) });

        _world.RunUntil(() => _world[5].Group.Frontiers.Committed >= index);

        Assert.Equal((1UL, 0UL), (_world[1].Status.Epoch, _world[6].Group.Frontiers.Committed));
        Assert.Equal(Outcome.Committed, Await(first).Outcome);
    }

    [Fact]
    public void A_new_member_that_cannot_catch_up_is_named()
    {
        _world[4].Crash();
        _world[5].Outgoing = frame => frame.Type == MessageType.HotStuffSyncRequest ? null : frame;

        Refusal refusal = Change(new() { Set = Members(5) }).Refusal;

        Assert.Equal((RefusalCode.MemberLags, 5UL), (refusal.Code, refusal.First));
    }

    [Fact]
    public void Approvals_are_visible_and_that_of_a_change_ends_with_its_call()
    {
        Task<MembershipOutcome> change = Approve(1, new() { Remove = [4] });
        Task<MembershipOutcome> list = ApproveList(2, Members(1, 2, 4));
        _world.RunUntil(() => _world[3].Group.PendingApprovals.Count == 2);

        MembershipApproval[] approvals = [.. _world[3].Group.PendingApprovals];
        Assert.Equal([1U, 2U], approvals.Select(static approval => approval.Replica));
        Assert.Equal(Members(1, 2, 3), approvals[0].Members);
        Assert.NotEqual(approvals[0].ListId, approvals[1].ListId);
        Assert.Equal((Outcome.Unknown, Outcome.Unknown), (Await(change).Outcome, Await(list).Outcome));
        _world.RunUntil(() => _world[3].Group.PendingApprovals.Count == 1);
        _world[3].Crash();
        _world[3].Start();
        _world.RunUntil(() => _world[3].Group.PendingApprovals.Count == 1);
        Assert.Equal(approvals[1].ListId, _world[3].Group.PendingApprovals[0].ListId);
    }

    [Fact]
    public void A_member_without_an_address_keeps_its_stored_one()
    {
        Member moved = _world[3].Member with { Address = new IPEndPoint(IPAddress.Loopback, 9) };
        Assert.Equal(Outcome.Committed, Change(new() { Set = [moved] }).Outcome);
        _world[3].AddKey();

        Assert.Equal(Outcome.Committed, Change(new() { Set = Members(3) }).Outcome);

        Assert.Equal(_world[3].Member with { Address = moved.Address }, _world[1].Group.Members.Members[2]);
    }

    [Fact]
    public void A_priority_is_accepted_with_a_warning()
    {
        bool hasWarned = false;
        _world.Trace.Writer = line => hasWarned |= line.Contains("Priority of replica 1", StringComparison.Ordinal);
        _world[1].AddKey();

        Assert.Equal(Outcome.Committed, Change(new() { Set = [_world[1].Member with { Priority = 200 }] }).Outcome);

        Assert.True(hasWarned);
    }

    [Fact]
    public void Settings_that_HotStuff_would_ignore_are_refused()
    {
        Assert.Throws<ArgumentException>(() => { _ = Approve(1, new() { Set = Members(4), Remove = [4] }); });
        Assert.Equal(RefusalCode.NotSupportedByProtocol, Change(new() { CommitSize = 2 }).Refusal.Code);
        Assert.Equal(new Refusal(RefusalCode.NoSuchMember, 9), Change(new() { Remove = [9] }).Refusal);
    }

    [Fact]
    public void A_lost_handover_is_replaced_once_every_member_has_voted()
    {
        // As 0.2.0 did, approve keys that nobody has loaded.
        Member[] members = [WithUnloadedKey(1), WithUnloadedKey(2), WithUnloadedKey(3), WithUnloadedKey(4)];
        _world.History.Requested.Add([.. members.Select(static member => member.Key!)]);
        foreach (ByzantineReplica replica in _world.Replicas[..2])
        {
            LedgerState state = replica.Driver.Ledger.State;
            replica.Driver.Batches.Add(default, state.ApprovalOf(Roster.Of(state.Ring.Scheme, members)));
            replica.Wake();
        }

        _world.RunUntil(() => _world.Replicas[..4].All(static replica =>
            replica.Status.Epoch == 2 && replica.Group.Frontiers.Durable == replica.Group.Frontiers.Committed));
        RestartWithNewKeysOnly();
        Assert.Equal(RefusalCode.HandoverPending, Change(new() { Set = Members(5) }).Refusal.Code);
        Assert.All(_world.Ids[..3], id => Assert.Equal(Outcome.Unknown, Await(RestartSigners(id)).Outcome));

        Assert.Equal(Outcome.Committed, Await(RestartSigners(4)).Outcome);

        RestartWithNewKeysOnly();
        AssertProves(2);
        Assert.True(_world.Await(_world[2].Group.SnapshotAsync().AsTask()).IsTaken);
        Assert.Equal(Outcome.Committed, Change(new() { Remove = [4] }).Outcome);
    }

    private static Member WithUnloadedKey(uint id) =>
        new() { Replica = id, Key = MemberKey.Create(id, SimulatedSignatures.Signer(id, 1)) };

    private Member[] Members(params uint[] ids) => Array.ConvertAll(ids, id => _world[id].Member);

    private MembershipOutcome Await(Task<MembershipOutcome> call) => _world.Await(call);

    private MembershipOutcome Change(MembershipChange change)
    {
        Task<MembershipOutcome> other = Approve(2, change);
        MembershipOutcome outcome = Await(Approve(1, change));
        Assert.Equal(outcome.Outcome, Await(other).Outcome);
        return outcome;
    }

    private Task<MembershipOutcome> Approve(uint replica, MembershipChange change)
    {
        _world.History.Requested.Add(
        [
            .. change.Set.UnionBy(_world[replica].Group.Members.Members, static member => member.Replica)
                .Where(member => !change.Remove.Contains(member.Replica))
                .OrderBy(static member => member.Replica).Select(static member => member.Key!),
        ]);
        _world[replica].Wake();
        return _world[replica].Group.ReconfigureAsync(change);
    }

    private Task<MembershipOutcome> ApproveList(uint replica, Member[] members)
    {
        _world[replica].Wake();
        return _world[replica].Group.ReconfigureAsync(members);
    }

    private Task<MembershipOutcome> RestartSigners(uint replica)
    {
        _world[replica].Wake();
        return _world[replica].Group.RestartSignersAsync();
    }

    private void RestartWithNewKeysOnly()
    {
        foreach (ByzantineReplica replica in _world.Replicas[..4])
        {
            replica.Crash();
            replica.Keys = new GroupKeys(replica.Id, SimulatedSignatures.Signer(replica.Id, 1), replica.Keys.Trusted);
        }

        Array.ForEach(_world.Replicas[..4], static replica => replica.Start());
        _world.RunFor(Bft.Second);
    }

    private void AssertProves(uint replica)
    {
        Receipt receipt = _world.Commit(replica);
        _world[replica].Wake();
        Task<ProofResult> proof = _world[replica].Group.GetProofAsync(receipt.Coordinate).AsTask();
        Assert.NotNull(_world.Await(proof).Proof);
    }
}
