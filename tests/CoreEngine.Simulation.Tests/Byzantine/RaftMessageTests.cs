using System;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>A faulty HotStuff leader sends the messages that a Raft replica would act on without proof.</summary>
public sealed class RaftMessageTests : IDisposable
{
    private readonly ByzantineWorld _world = Bft.Start(1);

    private ByzantineReplica Victim => _world[2];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Bft_T1_APeerCannotRefuseAProposal() => AssertProposalSurvives(
        MessageType.ForwardReply, correlation => Forger.Words((ulong)RefusalCode.QueueFull, 1, 0, correlation));

    [Fact]
    public void Bft_T2_APeerCannotReturnOtherBytes() => AssertProposalSurvives(MessageType.ForwardReturn, correlation =>
    {
        byte[] proposal = new byte[ProposalReader.SizeOf(sizeof(ulong))];
        ProposalReader.Write(
            proposal, new EntryOrigin(2, Victim.Loop.Shard.BootId, correlation), Forger.Words(Bft.Invented));
        return [.. Forger.Words((ulong)RefusalCode.NotLeader, 3, 0), .. proposal];
    });

    [Fact]
    public void Bft_T3_APeerCannotAcknowledgeAProposal()
    {
        AssertProposalSurvives(
            MessageType.ForwardAnswer, correlation => Forger.Words((ulong)Durability.Memory, correlation, 999, 1));
        Receipt weak = _world.Await(Victim.Group.ProposeAsync(Forger.Words(Bft.Invented), Durability.Memory).AsTask());
        Assert.Equal(RefusalCode.NotSupportedByProtocol, weak.Refusal.Code);
    }

    [Fact]
    public void Bft_T6_OneMemberCannotChangeTheMembership()
    {
        Member[] members = [.. _world.Replicas[..3].Select(each => each.Member)];
        for (int i = 0; i < 2; i++)
        {
            _world[1].Wake();
            Assert.Equal(Outcome.Unknown, _world.Await(_world[1].Group.ReconfigureAsync(members)).Outcome);
        }

        Assert.True(Victim.Driver.Ledger.State.HasApproval(1));
        AssertDropped(MessageType.MemberRequest, Forger.Words(1, 4));
        AssertDropped(MessageType.MemberReply, Forger.Words(9, 1, 0, 0, 0));
        _world.CommitEverywhere();
        Assert.Equal(1UL, Victim.Status.Epoch);

        _world.History.Requested.Add([.. members.Select(member => member.Key!)]);
        Victim.Wake();
        Assert.Equal(Outcome.Committed, _world.Await(Victim.Group.ReconfigureAsync(members)).Outcome);
        Assert.Equal(2UL, Victim.Status.Epoch);
    }

    [Fact]
    public void Bft_T11_APeerCannotDictateCommitsReadsOrVotingRights()
    {
        // The victim hears only the forged frames, so it misses a write.
        Array.ForEach(_world.Replicas, each => each.Outgoing = frame => frame.Header.To == 2 ? null : frame);
        _world.Commit(3);
        ulong committed = Victim.Group.Frontiers.Committed;
        Task<QueryResult<int>> read = _world.Clients.ReadAsync(Victim);
        CommitCertificate proof = Victim.Group.Runtime.Frontiers.Proof;
        var stale = new ReadCertificate(proof.Contract, 1, 1, 1, committed, 1, 15, ReadProof.QuorumBarrier, 0, 1);
        byte[] reply = new byte[ReadIndexReplyBody.Bytes];
        new ReadIndexReplyBody(default, stale).Write(reply);

        AssertDropped(MessageType.ReadIndexReply, reply);
        AssertDropped(MessageType.AppendEntries, Heartbeat(committed, 1, proof with { Index = 999 }));
        AssertDropped(MessageType.Forgotten, Forger.Words(Victim.Address, 999));
        AssertDropped(MessageType.Removed, Forger.Words(999, Victim.Address));
        _world.Deliver(new Forger(_world[1]).Create(MessageType.HotStuffStatus, 2, Forger.Words(998), 999));
        _world.RunFor(100 * Bft.Millisecond);

        Assert.False(read.IsCompleted);
        Assert.Equal(committed, Victim.Group.Frontiers.Committed);
        Array.ForEach(_world.Replicas, each => each.Outgoing = null);
        Assert.Equal(2, _world.Await(read).Value);
        AssertVictimStillVotes();
    }

    [Fact]
    public void Bft_T12_AContradictionWithoutAQuorumStopsNobody()
    {
        CommitCertificate proof = Victim.Group.Runtime.Frontiers.Proof;
        AssertDropped(MessageType.AppendEntries, Heartbeat(proof.Index, proof.Term + 1, proof));

        // With valid signatures, this certificate would prove a fork.
        var forger = new Forger(_world[1]);
        byte[] vote = forger.Sign(
            SignatureDomain.Vote, new(new(1, 9), new(1, 8), Victim.Status.Height + 1, Digest.Of([1]), Digest.Of([2])));
        byte[] signature = vote[Statement.Bytes..];
        byte[] qc = [.. vote[..Statement.Bytes], .. Forger.Words(0b1101), .. signature, .. signature, .. signature];
        _world.Deliver(
            forger.Create(MessageType.HotStuffCertificates, 2, [.. qc, .. new byte[Certificate.HeaderBytes]]));

        Assert.Equal(1, Victim.Status.Dropped.Forged);
        AssertVictimStillVotes();
    }

    [Fact]
    public void Bft_T16_APeerCannotVouchForAnIncarnation()
    {
        byte[] body = new byte[IncarnationBody.Bytes];
        new IncarnationBody(3, 777).Write(body);
        AssertDropped(MessageType.LifeReply, body, sequence: long.MaxValue);
        Assert.False(Victim.Loop.Peers.IsSilenced(3));
        AssertVictimStillVotes();
    }

    [Fact]
    public void Bft_T17_AnUnapprovedConfigurationRedirectsNobody()
    {
        var wrong = new IPEndPoint(IPAddress.Loopback, 9);
        _world[1].Wake();
        _ = _world[1].Group.ReconfigureAsync(
            [.. _world.Replicas[..3].Select(each => each.Member with { Address = wrong })]);
        _world.RunUntil(() => Victim.Driver.Ledger.State.HasApproval(1));

        // Nor can there be a Raft group in the shard whose uncommitted configuration would.
        Assert.Throws<EngineOpenException>(() => GroupOpening.Create(
            Victim.Loop,
            new GroupRecovery(ShardBuilder.Recoveries).Find(2),
            new GroupRequest("raft", new JournalMachine(), GroupOptions.Raft() with { Group = 2 }),
            new GroupMembership(_world.Ids, 1, Victim.Address)));
        AssertDropped(MessageType.AppendEntries, Heartbeat(0, 0, default), group: 2);

        AssertVictimStillVotes();
        Assert.DoesNotContain(Victim.Endpoint.Redirected.Values, address => address is null || address.Equals(wrong));
    }

    [Fact]
    public void Bft_T19_FarFutureDigestsDoNotHideDivergence()
    {
        Victim.Crash();
        Victim.CreateMachine = () => new JournalMachine { DivergesAt = 1 };
        Victim.Start();
        KeyRing ring = _world.History.Ring!.WithScope(new(_world.Cluster, 1, 0));
        for (ulong index = 1UL << 40; index < (1UL << 40) + (16 * 64); index += 64)
        {
            byte[] notice = new byte[DigestBody.Bytes];
            new DigestBody(index, 1, default).Write(notice);
            AssertDropped(MessageType.DigestNotice, notice, index);
            byte[] vote =
                CheckpointEntries.Vote(1, SimulatedSignatures.Signer(1), ring, new(true, index, 1, 1, default), 1);
            _world.Order(1, Forger.BatchBody(EntryIdentity.OfControl(SessionControl.Checkpoint, 0, 0), vote));
        }

        Assert.Null(Victim.Group.Fault);
        _world.RunUntil(() => Victim.Group.Fault is not null);
        Assert.Contains("diverged", Victim.Group.Fault!.Reason, StringComparison.Ordinal);
        _world.CommitEverywhere();
    }

    [Fact]
    public void Bft_T20_HeartbeatsDoNotKeepAStalledLeader()
    {
        _world[1].Outgoing = frame => frame.Type == MessageType.HotStuffStatus ? frame : null;
        Task<Receipt> write = _world.Clients.WriteAsync(Victim);
        for (ulong round = 1; round <= 20; round++)
        {
            AssertDropped(MessageType.NodeBeat, Forger.Words(1, Victim.Loop.Shard.BootId, round), round, group: 0);
            AssertDropped(MessageType.Quiesce, Forger.Words(1, 0), round);
            _world.RunFor(45 * Bft.Millisecond);
        }

        Assert.True(write.IsCompleted);
        Assert.Equal(Outcome.Committed, write.Result.Outcome);
        Assert.Equal(2UL, Victim.Status.Term);
    }

    [Fact]
    public void Bft_T23_DocumentFramesAreDropped()
    {
        AssertDropped(MessageType.Document, Forger.Words(1, 1, 1, 1), group: 0);
        AssertDropped(MessageType.Document, Forger.Words(1, 1, 1, 1));
        AssertVictimStillVotes();
    }

    private static byte[] Heartbeat(ulong index, ulong term, CommitCertificate proof)
    {
        byte[] body = new byte[AppendEntriesBody.Bytes];
        new AppendEntriesBody(index, term, 0, proof).Write(body);
        return body;
    }

    /// <summary>Sends a verdict on a proposal that has left the victim, using the proposal's real correlation.
    /// </summary>
    private void AssertProposalSurvives(MessageType type, Func<ulong, byte[]> createBody)
    {
        bool hasLeft = false;
        _world[1].Incoming = frame => hasLeft |= frame.Type == MessageType.HotStuffBatch;
        _world[1].Outgoing = frame => frame.Type == MessageType.HotStuffProposal ? null : frame;
        Task<Receipt> write = _world.Clients.WriteAsync(Victim);
        Assert.True(new ProposalReader(Victim.Group.Runtime.Queue.Peek(1024)).TryRead(out Proposal queued));
        ulong correlation = queued.Origin.Correlation;
        _world.RunUntil(() => hasLeft);

        AssertDropped(type, createBody(correlation));

        Assert.False(write.IsCompleted);
        _world[1].Outgoing = null;
        Assert.Equal(Outcome.Committed, _world.Await(write).Outcome);
        _world.CommitEverywhere();
        Assert.Equal(3, Victim.Machine.Entries.Count);
    }

    /// <summary>Sends a body under a HotStuff header and under a Raft header. Both must be counted.</summary>
    private void AssertDropped(MessageType type, byte[] body, ulong sequence = 1, uint group = 1)
    {
        long Dropped() =>
            Victim.Loop.Shard.Counters.MessagesMalformed + Victim.Loop.Shard.Counters.FramesForUnknownGroup;
        long before = Dropped();
        FrameHeader header = new Forger(_world[1]).Create(type, 2, body, sequence).Header with { Group = group };
        _world.Deliver(new Frame(header, body));
        _world.Deliver(new Frame(header with { Correlation = Victim.Loop.Shard.BootId }, body));
        Assert.Equal(before + 2, Dropped());
    }

    /// <summary>Without the faulty replica, a quorum needs all the others.</summary>
    private void AssertVictimStillVotes()
    {
        _world[1].Crash();
        _world.CommitEverywhere();
    }
}
