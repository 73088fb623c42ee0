using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Invalid input to member 3. Each test also shows that the valid form is accepted.</summary>
public class ValidationTests
{
    private readonly Adversary _liar = new(terms: 3);

    private Forger Forge => _liar.Forge;

    private Node Target => _liar.Cluster[3];

    [Fact]
    public void Bft_S07_Reported_views_cannot_be_lowered_or_invented()
    {
        Certificate qc = Forge.QC(Forge.Child(Forger.Genesis).Statement);
        byte[] message = Forger.Certificates(Forger.Genesis, Forge.TC(1, qc.View));
        Assert.Equal(DropReason.Malformed, Show(message));
        message.AsSpan(^View.Bytes).Clear();
        Assert.Equal(DropReason.Forged, Show(message));
        Assert.Equal(DropReason.Malformed, _liar.Send(3, MessageType.HotStuffTimeout, Forge.Timeout(0, 1, new(1, 9))));
        Assert.Equal(1UL, Target.Core.Term);
        Assert.Equal(DropReason.None, Show(Forger.Certificates(qc, Forge.TC(1, qc.View))));
        Assert.Equal(2UL, Target.Core.Term);
    }

    [Fact]
    public void Bft_S09_A_QC_with_any_byte_altered_is_rejected()
    {
        byte[] message = Forger.Certificates(Forge.QC(Forge.Child(Forger.Genesis).Statement));
        for (int i = 0; i < message.Length; i++)
        {
            message[i] ^= 2;
            Assert.InRange(Show(message), DropReason.Malformed, DropReason.Forged);
            message[i] ^= 2;
            _liar.Cluster.Run(4 * Cluster.Hop);
        }

        Assert.Equal(DropReason.None, Show(message));
    }

    [Fact]
    public void Bft_S10_A_QC_of_the_wrong_shape_is_rejected_without_allocation()
    {
        Statement vote = Forge.Child(Forger.Genesis).Statement;
        byte[] valid = Forger.Certificates(Forge.QC(vote));
        byte[] Bitmap(byte bits) => [.. valid[..Statement.Bytes], bits, .. valid[(Statement.Bytes + 1)..]];
        byte[][] invalid =
            [Forger.Certificates(Forge.QC(vote, [0, 1])), Bitmap(0b10011), Bitmap(0b1111), valid[..^1], [.. valid, 0]];
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            foreach (byte[] message in invalid)
            {
                Assert.True(Target.Core.Receive(1, MessageType.HotStuffCertificates, message) == DropReason.Malformed);
            }
        }));
        Assert.Equal(DropReason.None, Show(valid));
    }

    [Fact]
    public void Bft_S11_A_cached_signature_counts_only_for_its_signer_and_statement()
    {
        Draft draft = Forge.Child(Forger.Genesis);
        _ = _liar.Propose(3, draft);
        SignedStatement cached = Forge.Sign(3, SignatureDomain.Vote, draft.Statement);
        Certificate otherSigner = Forge.QC(draft.Statement, [0, 3]);
        otherSigner.Add(1, cached);
        Assert.Equal(DropReason.Forged, Show(Forger.Certificates(otherSigner)));
        Certificate otherStatement = Forge.QC(draft.Statement with { View = new View(1, 1) }, [1, 2]);
        otherStatement.Add(3, cached);
        Assert.Equal(DropReason.Forged, Show(Forger.Certificates(otherStatement)));
        long before = Target.Committee.Verifications;
        Assert.Equal(DropReason.None, Show(Forger.Certificates(Forge.QC(draft.Statement, [1, 2, 3]))));
        Assert.Equal(before + 2, Target.Committee.Verifications);
    }

    [Fact]
    public void Bft_S12_Signatures_from_another_domain_cluster_group_or_epoch_are_rejected()
    {
        Statement vote = Forge.Child(Forger.Genesis).Statement;
        SigningScope own = _liar.Cluster.Ring.Scope;
        SigningScope[] scopes = [own with { Cluster = new(2, 2) }, own with { Group = 2 }, own with { Epoch = 2 }];
        foreach (SigningScope scope in scopes)
        {
            var foreign = new Forger(_liar.Cluster, _liar.Cluster.Ring.WithScope(scope));
            Assert.Equal(DropReason.Forged, Show(Forger.Certificates(foreign.QC(vote))));
        }

        Assert.Equal(DropReason.Forged, Show(Forger.Certificates(Forge.QC(vote, domain: SignatureDomain.Proposal))));
        Assert.Equal(DropReason.None, Show(Forger.Certificates(Forge.QC(vote))));
    }

    [Fact]
    public void Bft_S15_A_wrong_parent_height_term_round_or_proposer_is_rejected()
    {
        Draft valid = Forge.Child(Forger.Genesis);
        Draft again = Forger.Again(Forger.Genesis, Forge.TC(1));
        Draft[] invalid =
        [
            Forger.Edit(valid, 0, 2),
            Forger.Edit(valid, 8, 2),
            Forger.Edit(valid, 24, 1),
            valid with { Statement = valid.Statement with { Height = 2 } },
            valid with { Statement = valid.Statement with { ParentId = new Digest(1, 1, 1, 1) } },
            valid with { Statement = valid.Statement with { View = new View(1, 1) } },
            again with { TC = Forger.NoTC },
            again with { Statement = again.Statement with { View = new View(2, 1) } },
            again with { Block = valid.Block },
        ];
        Assert.Equal(DropReason.Malformed, _liar.Send(3, MessageType.HotStuffProposal, Forge.Proposal(valid, 1), 1));
        Assert.Equal(DropReason.Forged, _liar.Send(3, MessageType.HotStuffProposal, Forge.Proposal(valid, 1)));
        Assert.All(invalid, draft => Assert.Equal(DropReason.Malformed, _liar.Propose(3, draft)));
        Assert.DoesNotContain(_liar.Intercepted, sent => sent.Type == MessageType.HotStuffVote);
        Assert.True(GetsVote(again));
    }

    [Theory]
    [InlineData(Cluster.Skew, true)]
    [InlineData(Cluster.Skew + 1, false)]
    [InlineData(-Cluster.Skew, true)]
    [InlineData(-2 * Cluster.Skew, false)]
    public void Bft_S15_A_timestamp_must_be_near_the_clock(long offset, bool isValid) =>
        Assert.Equal(isValid, GetsVote(Forger.Edit(Forge.Child(Forger.Genesis), 16, _liar.Cluster.Wall + offset)));

    [Theory]
    [InlineData(0, true)]
    [InlineData(-1, false)]
    public void Bft_S15_A_timestamp_must_not_precede_its_parent(long offset, bool isValid)
    {
        Draft parent = Forge.Child(Forger.Genesis);
        Draft child = Forge.Child(_liar.Certify(parent, 2, 3)!);
        Assert.Equal(isValid, GetsVote(Forger.Edit(child, 16, new Block(parent.Block).TimestampNs + offset)));
    }

    [Fact]
    public void Bft_L11_Messages_from_far_terms_cost_no_memory_and_bounded_checks()
    {
        Draft far = Forger.Again(Forger.Genesis, Forge.TC(1002)) with { TC = Forger.NoTC };
        (MessageType Type, byte[] Body)[] flood =
        [
            (MessageType.HotStuffProposal, Forge.Proposal(far)),
            (MessageType.HotStuffVote, Forge.Vote(0, far.Statement)),
            (MessageType.HotStuffTimeout, Forge.Timeout(0, 1000)),
            (MessageType.HotStuffCertificates,
                Forger.Certificates(Forge.QC(far.Statement, null, SignatureDomain.Batch))),
        ];
        long now = 0;
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            for (int i = 0; i < 20_000; i++)
            {
                Target.Core.Tick(now += Cluster.Hop / 101, 0);
                Assert.True(Target.Core.Receive(1, flood[i % 4].Type, flood[i % 4].Body) != DropReason.None);
            }
        }));
        Assert.InRange(Target.Committee.Verifications, 1, new PeerBudget(4).Burst + (now / Cluster.Hop));
        Assert.NotEqual(0, Target.Core.Dropped(DropReason.OverBudget));
        Assert.Equal(1UL, Target.Core.Term);
        Assert.Equal(DropReason.None, Target.Core.Receive(2, MessageType.HotStuffBatch, Forge.Batch(1, 1)));
    }

    [Theory]
    [InlineData(1, BatchQueue.MaxBatches)]
    [InlineData(BatchHeader.MaxBodyBytes, 7)]
    public void Bft_L11_An_origin_has_a_bounded_queue_that_gaps_cannot_block(int bytes, int capacity)
    {
        DropReason Offer(int counter) =>
            _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, counter, new byte[bytes]));
        Assert.All(Enumerable.Range(2, capacity), counter => Assert.Equal(DropReason.None, Offer(counter)));
        Assert.Equal(DropReason.OverBudget, Offer(100));
        _liar.Cluster.Run(5 * Cluster.Timeout);
        Assert.Empty(_liar.Intercepted);
        Assert.Equal(DropReason.None, Offer(1));
    }

    [Fact]
    public void A_full_queue_admits_the_batch_that_withdraws_it()
    {
        DropReason Offer(int counter) => _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, counter));
        Assert.All(Enumerable.Range(1, BatchQueue.MaxBatches), it => Assert.Equal(DropReason.None, Offer(it)));
        Assert.Equal(DropReason.OverBudget, Offer(BatchQueue.MaxBatches + 1));
        Assert.Equal(DropReason.OverBudget, _liar.Send(3, MessageType.HotStuffBatch, Forge.BatchOfBoot(0, 2, 2)));
        Assert.Equal(DropReason.None, _liar.Send(3, MessageType.HotStuffBatch, Forge.BatchOfBoot(0, 2, 1)));
    }

    [Fact]
    public void Bft_D01_A_withheld_block_gets_no_vote_and_is_fetched_from_its_voters()
    {
        Draft draft = Forge.Child(Forger.Genesis, null, Forge.Batch(0, 1, 7));
        Assert.False(GetsVote(draft with { Block = draft.Block[..^1] }));
        Assert.False(GetsVote(draft with { Block = [.. draft.Block[..^1], 8] }));
        Assert.False(GetsVote(Forge.Child(_liar.Certify(draft, 1, 2)!)));
        Assert.Equal(
            DropReason.Forged, _liar.Send(3, MessageType.HotStuffBlock, Forger.BlockReply([.. draft.Block[..^1], 8])));
        _liar.Cluster.Filter = (_, _, type, _) => type != 0;
        _liar.Cluster.Commit(Target.Submit());
        Assert.Equal(draft.Block, Target.Log[0].Encoded);
    }

    [Fact]
    public void Bft_D02_Of_two_batches_with_one_sequence_one_executes()
    {
        _ = _liar.Send(1, MessageType.HotStuffBatch, Forge.Batch(0, 1, 1));
        _ = _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, 1, 2));
        _ = _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, 2, 2));
        _liar.Heal();
        Assert.Single(
            Target.Log.SelectMany(entry => entry.Batches), batch => batch.Origin == 1 && batch.Sequence % 2 == 1);
        Assert.Equal(EvidenceKind.DoubleBatch, Target.Reports.Single().Kind);
    }

    [Fact]
    public void Bft_D03_A_batch_that_is_already_in_the_chain_gets_no_vote()
    {
        for (int distance = 0; distance < 4; distance++)
        {
            var liar = new Adversary();
            byte[] batch = liar.Forge.Batch(0, 1);
            Certificate qc = liar.Certify(liar.Forge.Child(Forger.Genesis, null, batch), 1, 2)!;
            for (int i = 0; i < distance; i++)
            {
                qc = liar.Extend(qc, null, 1, 2)!;
            }

            liar.Cluster[1].Restart();
            Draft replay = liar.Forge.Child(qc, null, batch);
            liar.Reveal(liar.Extend(liar.Certify(replay, 1, 2), null, 1, 2), 1);
            Assert.False(liar.HasVoted(1, replay) || liar.HasVoted(2, replay));
            liar.Heal();
        }
    }

    [Theory]
    [InlineData(1, 0, 1, false)]
    [InlineData(3, 0, 1, false)]
    [InlineData(2, Node.Invalid, 1, false)]
    [InlineData(2, 0, 0, false)]
    [InlineData(2, 0, 1, true)]
    public void Bft_D03_Batches_must_be_consecutive_valid_and_signed(int counter, byte body, int signer, bool isValid)
    {
        byte[] second = [1, .. Forge.Batch(signer, counter, body)[1..]];
        Assert.Equal(isValid, GetsVote(Forge.Child(Forger.Genesis, null, Forge.Batch(1, 1, 0), second)));
    }

    [Fact]
    public void The_proposal_signature_covers_the_batches_of_the_leader_only()
    {
        Draft draft = Forge.Child(Forger.Genesis, null, Forge.Batch(0, 1), Forge.Batch(0, 2), Forge.Batch(1, 1));
        _ = _liar.Propose(3, draft);
        _liar.Cluster.Run(4 * Cluster.Hop);
        Assert.True(_liar.HasVoted(3, draft));
        Assert.Equal(2, Target.Committee.Verifications);
    }

    [Fact]
    public void A_leader_whose_proposed_batch_differs_from_the_one_it_sent_is_reported()
    {
        _ = _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, 1, 1));
        _ = _liar.Propose(3, Forge.Child(Forger.Genesis, null, Forge.Batch(0, 1, 2)));
        Assert.Equal(EvidenceKind.DoubleBatch, Target.Reports.Single().Kind);
    }

    [Fact]
    public void Bft_D05_Oversized_counts_and_lengths_are_rejected_before_allocation()
    {
        Draft valid = Forge.Child(Forger.Genesis, null, Forge.Batch(0, 1, 7));
        long[] values = [-1, Block.MaxBatches + 1, int.MaxValue, (long)int.MaxValue << 32, long.MinValue];
        byte[][] blocks =
        [
            .. values.Select(value => Forger.BlockReply(Forger.Edit(valid, 56, value).Block)),
            .. values.Select(value => Forger.BlockReply(Forger.Edit(valid, 64, value).Block)),
            .. values.Select(BitConverter.GetBytes),
        ];
        byte[] batch = Forge.Batch(0, 1, new byte[BatchHeader.MaxBodyBytes + 1]);
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            Assert.True(Target.Core.Receive(2, MessageType.HotStuffBatch, batch) == DropReason.Malformed);
            foreach (byte[] block in blocks)
            {
                Assert.True(Target.Core.Receive(1, MessageType.HotStuffBlock, block) == DropReason.Malformed);
            }
        }));
        Assert.Equal(DropReason.Malformed, _liar.Send(3, MessageType.HotStuffBatch, Forge.Batch(0, 2, Node.Invalid)));
        Assert.True(GetsVote(valid));
    }

    [Theory]
    [InlineData(ulong.MaxValue, 0UL)]
    [InlineData(1UL, ulong.MaxValue)]
    public void Bft_A_QC_whose_justifying_view_has_no_successor_is_rejected(ulong term, ulong round)
    {
        Statement vote = Forge.Child(Forger.Genesis).Statement;
        Certificate invalid = Forge.QC(vote with { Justify = new View(term, round) });
        Assert.Equal(DropReason.Malformed, Show(Forger.Certificates(invalid)));
        Assert.Equal(DropReason.None, Show(Forger.Certificates(Forge.QC(vote))));
    }

    private DropReason Show(byte[] certificates) => _liar.Send(3, MessageType.HotStuffCertificates, certificates);

    private bool GetsVote(Draft draft)
    {
        _ = _liar.Propose(3, draft);
        return _liar.HasVoted(3, draft);
    }
}
