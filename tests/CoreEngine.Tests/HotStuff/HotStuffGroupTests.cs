using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>The Group API on real engines that run HotStuff.</summary>
public class HotStuffGroupTests
{
    [Theory]
    [InlineData(0, true)]
    [InlineData(2, false)]
    public async Task Commands_from_every_replica_commit_over_TLS(int roundsPerLeader, bool isInline)
    {
        using var tls = new TrialCertificates(Cluster.Id);
        await using var cluster = new SignedCluster
        {
            Protocol = new() { RoundsPerLeader = roundsPerLeader },
            Options = o => o with { TransportSecurity = tls.Write(o.Replica, tls.Authority, tls.Authority.RootPem) },
            Machine = () => new RecordingMachine { InlineSafe = isInline },
        };
        await cluster.StartAsync(1, 2, 3, 4);
        for (uint replica = 1; replica <= 4; replica++)
        {
            (byte[] command, byte[] reply) = (RecordingMachine.Command(replica, 256 * 1024), new byte[100]);
            Receipt receipt = await cluster.RetryAsync(
                () => cluster[replica].ProposeAsync(command, reply), static r => r.Outcome != Outcome.Refused);

            Assert.Equal(Outcome.Committed, receipt.Outcome);
            Assert.Equal(command[..100], reply);
            Assert.Equal(AuthKind.Cert, receipt.Guarantee.Auth.Kind);
            Assert.InRange(ulong.PopCount(receipt.Certificate.Voters), 3UL, 4UL);
        }

        await cluster.AssertAppliedAsync([1, 2, 3, 4], 1, 2, 3, 4);
        Assert.Equal(0, cluster[1].HotStuffStatus?.Dropped.Forged);
        Assert.Empty(cluster[1].Evidence);
    }

    [SimulatedFact]
    public async Task Sessions_and_keys_survive_leader_loss_and_a_full_restart()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4);
        Session session = await cluster.OpenSessionAsync(2, new() { Timeout = TimeSpan.FromHours(1) });
        Receipt first = await session.ProposeAsync(RecordingMachine.Command(1));
        (ulong id, ulong next) = (session.Number, session.Detach());
        uint leader = await cluster.RetryAsync(() => new ValueTask<uint>(cluster[2].Status.Leader), l => l != 0);

        await cluster.StopAsync(leader);
        Receipt second = await cluster.CommitAsync(cluster[(leader % 4) + 1], 2);
        await cluster.StartAsync(leader);
        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAsync(1, 2, 3, 4);

        Assert.Equal(second.Coordinate, (await cluster.CommitAsync(cluster[leader], 2)).Coordinate);
        session = await cluster.RetryAsync(() => cluster[3].ResumeSessionAsync(id, next), static s => s.IsOpen);
        Assert.Equal(first.Coordinate, (await session.RepeatAsync(1, RecordingMachine.Command(1))).Coordinate);
        await cluster.AssertAppliedAsync([1, 2], 1, 2, 3, 4);
    }

    [SimulatedFact]
    public async Task Idle_sessions_expire_and_pinned_ones_stay_with_their_replica()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4);
        Session idle = await cluster.OpenSessionAsync(2, new() { Timeout = new(0, 0, 1), KeepAlive = false });
        Session pinned = await cluster.OpenSessionAsync(3, new() { Pinned = true });

        Session foreign = await cluster[2].ResumeSessionAsync(pinned.Number, 1);
        await cluster.UntilAsync(() => cluster[2].Runtime.Sessions.Open == 1);

        Assert.Equal(RefusalCode.SessionPinned, foreign.Opening.Refusal.Code);
        Assert.Equal(RefusalCode.SessionExpired, (await idle.ProposeAsync("a"u8)).Refusal.Code);
        Assert.Equal(Outcome.Committed, (await pinned.ProposeAsync("b"u8)).Outcome);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Unsupported_and_invalid_calls_are_refused()
    {
        await using var cluster = new SignedCluster();
        cluster.Protocol = cluster.Protocol with { ValidateCommand = static command => command[0] != 'b' };
        await cluster.StartAsync(1, 2, 3);
        Group group = cluster[1];
        _ = await cluster.CommitAsync(group, 1);

        Refusal[] refusals =
        [
            (await group.ReadAsync(Read.Lease)).Refusal,
            (await group.ReadAsync(Read.Lease.ForKey(1))).Refusal,
            (await group.ProposeAsync("a"u8, Durability.Memory)).Refusal,
            (await group.TransferLeadershipAsync(2, Cluster.Patience)).Refusal,
            (await group.RemoveAsync(4)).Refusal,
            (await group.ForceRecoverAsync(acceptDataLoss: true)).Refusal,
        ];
        Assert.All(refusals, static refusal => Assert.Equal(RefusalCode.NotSupportedByProtocol, refusal.Code));
        Assert.Equal(RefusalCode.InvalidCommand, (await group.ProposeAsync("boom"u8)).Refusal.Code);
        Assert.Equal(RefusalCode.InvalidCommand, (await group.ProposeAsync([])).Refusal.Code);
        Assert.Equal(RefusalCode.EntryTooLarge, (await group.ProposeAsync(new byte[(256 * 1024) + 1])).Refusal.Code);
        Assert.Equal(RefusalCode.TooFewMembersKept, (await group.ReconfigureAsync(cluster.Members(1, 5))).Refusal.Code);
        await Assert.ThrowsAsync<ArgumentException>(() => group.ReconfigureAsync([new Member { Replica = 1 }]));
        await Assert.ThrowsAsync<ArgumentException>(() => group.ReconfigureAsync(cluster.Members(1, 2, 2)));

        await cluster.StopAsync(3);
        await cluster.UntilAsync(() => group.ExplainProgress().Failing == ProgressCondition.Quorum);
        ValueTask<ReadResult> read = group.ReadAsync(Read.Linearizable);
        Assert.Equal(RefusalCode.TooFewReachable, (await group.ProposeAsync("a"u8)).Refusal.Code);
        Assert.Equal(RefusalCode.TooFewReachable, (await read).Refusal.Code);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Bft_R03_Members_and_keys_change_under_load()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4, 5, 6, 7);
        Group writer = cluster[2];
        Task changes = ChangeMembersAsync(cluster);
        List<ulong> heads = [];
        while (!changes.IsCompleted)
        {
            // Without a key, only the protocol keeps a command from running in two epochs.
            heads.Add((ulong)heads.Count);
            Receipt receipt = await cluster.RetryAsync(
                () => writer.ProposeAsync(RecordingMachine.Command(heads[^1])), r => r.Outcome != Outcome.Refused);
            Assert.Equal(Outcome.Committed, receipt.Outcome);
        }

        await changes;
        await cluster.UntilAsync(() => cluster[1].Members.IsRemoved);
        Assert.Equal(RefusalCode.NotSigningMember, (await cluster[1].ProposeAsync("a"u8)).Refusal.Code);
        await cluster.AssertAppliedAsync(heads, 2, 5, 6, 7);
        await cluster.StopAsync(1, 2, 3, 4, 5, 6, 7);
        await cluster.StartAsync(2, 6, 7);
        await cluster.AssertAppliedAsync(heads, 2, 6, 7);
        Assert.Equal(cluster.Members(2, 5, 6, 7), cluster[7].Members.Members);
    }

    [SimulatedFact]
    public async Task Bft_T6_One_approval_changes_nothing_and_can_be_withdrawn()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.AssertAppliedAsync([], 1, 2);

        Task<MembershipOutcome> alone = cluster[1].ReconfigureAsync(cluster.Members(1, 2));
        await cluster.UntilAsync(() => cluster[1].PendingApprovals is [{ Replica: 1 }]);
        await cluster.ReconfigureAsync([.. cluster[1].Members.Members], 1);
        _ = cluster[2].ReconfigureAsync(cluster.Members(1, 2));
        await cluster.UntilAsync(() => cluster[2].PendingApprovals is [{ Replica: 2 }]);

        Assert.Equal(Outcome.Unknown, (await alone).Outcome);
        Assert.Equal(1UL, cluster[2].HotStuffStatus?.Epoch);
    }

    private static async Task ChangeMembersAsync(SignedCluster cluster)
    {
        await cluster.ReconfigureAsync(cluster.Members(1, 2, 3, 4, 5), 1, 2);
        _ = cluster.Keys(2).AddSigner(cluster.NewKey());
        await cluster.ReconfigureAsync(cluster.Members(1, 2, 3, 4, 5, 6, 7), 3, 5);
        await cluster.ReconfigureAsync(cluster.Members(2, 5, 6, 7), 1, 6, 7);
    }
}
