using System.Linq;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Attempts to fork the chain. The cluster's monitor fails a test on any fork.</summary>
public class SafetyTests
{
    [Fact]
    public void Bft_S01_An_equivocating_leader_gets_one_QC_and_is_reported_everywhere()
    {
        var liar = new Adversary();
        Certificate first = liar.Extend(Forger.Genesis, null, 1, 2)!;
        Assert.Null(liar.Extend(Forger.Genesis, null, 2, 3));
        Assert.Single(liar.Cluster[2].Reports);
        Assert.Empty(liar.Cluster[3].Reports);
        liar.Cluster.Filter = null;
        liar.Reveal(first, 3);
        liar.Heal();
        Assert.All(
            liar.Cluster.Nodes[1..], node => Assert.Equal(EvidenceKind.DoubleProposal, node.Reports.Single().Kind));
    }

    [Fact]
    public void Bft_S02_A_second_vote_is_not_counted_and_is_evidence()
    {
        var liar = new Adversary(terms: 0);
        _ = liar.Cluster[1].Submit();
        liar.Cluster.Run(Cluster.Hop);
        int Proposals() => liar.Intercepted.Count(sent => sent.Type == MessageType.HotStuffProposal);
        System.ReadOnlySpan<byte> body = liar.Intercepted.Last().Body;
        body = body[(2 * Certificate.HeaderBytes)..];
        Assert.True(Statement.TryRead(ref body, out Statement vote));
        DropReason Vote(int from, Statement what) =>
            liar.Send(1, MessageType.HotStuffVote, liar.Forge.Vote(from, what), from);
        Assert.Equal(DropReason.None, Vote(0, vote));
        Assert.Equal(DropReason.Stale, Vote(0, vote));
        Assert.Equal(DropReason.Stale, Vote(0, vote with { BlockId = default }));
        Assert.Equal(DropReason.Forged, liar.Send(1, MessageType.HotStuffVote, liar.Forge.Vote(0, vote), from: 2));
        Assert.Equal(EvidenceKind.DoubleVote, liar.Cluster[1].Reports.Single().Kind);
        Assert.Equal(3, Proposals());
        Assert.Equal(DropReason.None, Vote(2, vote));
        Assert.Equal(6, Proposals());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Bft_S03_A_sample_of_the_Twins_scenarios_has_no_fork()
    {
        const int Stride = 1009;
        RandomRuns.Sample(Twins.Scenarios / Stride, scenario => Twins.Run(scenario, rotates: true), Stride);
        RandomRuns.Sample(Twins.Scenarios / Stride, scenario => Twins.Run(scenario, rotates: false), Stride);
    }

    [Fact]
    public void Bft_S04_Random_Twins_and_lying_leaders_cause_no_fork()
    {
        RandomRuns.Sample(50, seed => Twins.RunRandom(seed, isLarge: false));
        RandomRuns.Sample(30, seed => Twins.RunRandom(seed, isLarge: true));
        RandomRuns.Sample(200, RandomRuns.LyingLeader);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Bft_S05_A_commit_shown_to_one_replica_survives_with_or_without_its_timeout(int signer)
    {
        var liar = new Adversary();
        Certificate first = liar.Extend(Forger.Genesis, null, 1, 2)!;
        Certificate second = liar.Extend(first, null, 1, 2)!;
        liar.Reveal(second, 1);
        LogEntry committed = Assert.Single(liar.Cluster[1].Log);
        byte[] message = Forger.Certificates(signer == 1 ? second : first, liar.TimeOut(1, signer, 3));
        Assert.Equal(DropReason.None, liar.Send(3, MessageType.HotStuffCertificates, message));
        liar.Heal();
        Assert.Equal(committed.Encoded, liar.Cluster[3].Log[0].Encoded);
    }

    [Fact]
    public void Bft_S05_No_vote_follows_a_timeout_in_its_term()
    {
        var liar = new Adversary(terms: 2);
        Certificate first = liar.Extend(Forger.Genesis, null, 1, 2)!;
        Certificate? tc = liar.TimeOut(1, 2, 3);
        liar.Reveal(liar.Extend(first, null, 1, 2), 1);
        liar.Reveal(liar.Extend(liar.Extend(Forger.Genesis, tc, 2, 3), null, 2, 3), 3);
        Assert.Empty(liar.Cluster[1].Log);
        Assert.Single(liar.Cluster[3].Log);
    }

    [Fact]
    public void Bft_S06_The_only_holder_of_a_hidden_QC_still_votes()
    {
        var liar = new Adversary(terms: 2);
        liar.Reveal(liar.Extend(Forger.Genesis, null, 1, 2), 1);
        Certificate? rival = liar.Extend(Forger.Genesis, liar.TimeOut(1, 2, 3), 1, 3);
        Assert.True(rival?.Contains(1));
        liar.Heal();
        Assert.Equal(3UL, liar.Cluster[1].Core.Term);
    }

    [Fact]
    public void Bft_S07_A_proposal_below_the_highest_QC_of_its_TC_gets_no_vote()
    {
        var liar = new Adversary(terms: 2);
        liar.Reveal(liar.Extend(liar.Extend(Forger.Genesis, null, 1, 2), null, 1, 2), 1);
        Certificate? rival = liar.Extend(Forger.Genesis, liar.TimeOut(1, 2, 3), 2, 3);
        liar.Reveal(liar.Extend(rival, null, 2, 3), 3);
        Assert.Null(rival);
        liar.Heal();
    }

    /// <summary>The attack on the Fast-HotStuff draft: two branches are certified in alternating terms.</summary>
    [Fact]
    public void Bft_S08_Certificates_in_views_that_are_not_consecutive_commit_nothing()
    {
        var liar = new Adversary(terms: 4);
        Certificate? left = liar.Extend(Forger.Genesis, null, 2, 3);
        Certificate? right = liar.Extend(Forger.Genesis, liar.TimeOut(1, 2, 3), 2, 3);
        Certificate? leftChild = liar.Extend(left, liar.TimeOut(2, 2, 3), 2, 3);
        liar.Reveal(leftChild, 1);
        Certificate? tc = liar.TimeOut(leftChild is null ? 2UL : 3UL, 2, 3);
        liar.Reveal(liar.Extend(right, tc, 2, 3), 3);
        Assert.Null(leftChild);
        Assert.Single(liar.Cluster[3].Log);
        liar.Heal();
    }

    [Fact]
    public void Bft_S14_Blocks_around_failed_terms_are_delivered_once_and_oldest_first()
    {
        var liar = new Adversary(terms: 3);
        Node slow = liar.Cluster[3];
        slow.CanCommit = false;
        Certificate? qc = liar.Extend(Forger.Genesis, null, 1, 2, 3);
        Assert.NotNull(liar.Certify(Forger.Again(qc!, liar.TimeOut(1, 1, 2)!), 1, 2));
        qc = liar.Extend(qc, liar.TimeOut(2, 1, 2), 1, 2, 3);
        for (int i = 0; i < 4; i++)
        {
            qc = liar.Extend(qc, null, 1, 2, 3);
        }

        Assert.Empty(slow.Log);
        slow.CanCommit = true;
        liar.Reveal(qc, 3);
        Assert.False(qc!.Contains(3));
        Assert.Equal([1UL, 3, 3, 3, 3], slow.Log.Select(entry => new Block(entry.Encoded).Term));
    }

    [Fact]
    public void Bft_A01_Conflicting_QCs_stop_the_core_and_name_more_than_f_members()
    {
        var cluster = new Cluster(7);
        var forge = new Forger(cluster);
        cluster[2].IsHonest = cluster[3].IsHonest = cluster[4].IsHonest = false;
        Node auditor = cluster[6];
        foreach (int[] signers in (int[][])[[0, 1, 2, 3, 4], [2, 3, 4, 5, 6]])
        {
            Certificate qc = forge.QC(forge.Child(Forger.Genesis).Statement, signers);
            _ = auditor.Core.Receive(1, MessageType.HotStuffCertificates, Forger.Certificates(qc));
        }

        Assert.Equal([3U, 4, 5], auditor.Reports.Select(report => report.Replica));
        Assert.NotNull(auditor.Core.Fault);
    }

    [Fact]
    public void Bft_A02_A_timeout_that_hides_a_QC_is_evidence_that_cannot_be_altered()
    {
        var liar = new Adversary();
        liar.Reveal(liar.Extend(liar.Extend(Forger.Genesis, null, 1, 2), null, 1, 2), 1);
        _ = liar.Send(1, MessageType.HotStuffTimeout, liar.Forge.Timeout(0, 1));
        byte[] evidence = liar.Cluster[1].Reports.Single().Bytes;
        var auditor = new Committee(Cluster.RingOf(4));
        Assert.True(Equivocation.Verify(evidence, auditor, out uint replica, out EvidenceKind kind));
        Assert.Equal((1U, EvidenceKind.Amnesia), (replica, kind));
        Assert.False(Equivocation.Verify(evidence, new Committee(Cluster.RingOf(4, epoch: 2)), out _, out _));
        for (int i = 0; i < evidence.Length; i++)
        {
            evidence[i] ^= 1;
            Assert.False(Equivocation.Verify(evidence, auditor, out _, out _));
            evidence[i] ^= 1;
        }
    }
}
