using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Member 3 reads, while a faulty leader controls the network and claims that nothing is committed.</summary>
public sealed class ReadTests
{
    private readonly Adversary _liar = new(terms: 2);

    [Fact]
    public void A_read_waits_for_a_commit_that_a_restarted_voter_has_not_seen()
    {
        Certificate? proof = CommitAtMember1();
        _liar.Cluster[2].Restart();

        Assert.False(_liar.Read(3, 2));
        _liar.Reveal(proof, 3);
        Assert.False(_liar.Cluster[3].IsReading);
    }

    [Fact]
    public void A_read_waits_for_a_committed_block_that_is_certified_again()
    {
        _ = CommitAtMember1();
        Assert.NotNull(_liar.Certify(Forger.Again(_liar.QCs[1], _liar.TimeOut(1, 2, 3)!), 2, 3));

        Assert.False(_liar.Read(3, 2));
    }

    [Fact]
    public void A_certified_block_without_a_child_delays_no_read()
    {
        Draft block = _liar.Forge.Child(Forger.Genesis, null, _liar.Forge.Batch(0, 1));
        _liar.Reveal(_liar.Certify(block, 2, 3), 2);

        Assert.True(_liar.Read(3, 2));
    }

    [Fact]
    public void A_member_with_a_corrupt_record_does_not_answer()
    {
        _ = CommitAtMember1();
        _liar.Cluster[2].Disk = ([1], 0, 0);
        _liar.Cluster[2].Restart();

        Assert.False(_liar.Read(3, 2));
    }

    [Fact]
    public void The_block_that_ends_an_epoch_confirms_no_read()
    {
        Certificate? proof = CommitAtMember1(Node.EndEpoch);
        Assert.False(_liar.Read(3, 2));

        _liar.Reveal(proof, 3);

        Assert.True(_liar.Cluster[3].HasEnded);
        Assert.True(_liar.Cluster[3].IsReading);
    }

    [Fact]
    public void Answers_from_before_a_restart_or_under_another_key_do_not_count()
    {
        const MessageType Answer = MessageType.HotStuffReadAnswer;
        byte[] old = _liar.Forge.ReadAnswer(2, _liar.StartRead(3));
        _ = CommitAtMember1();
        _liar.Cluster[3].Restart();
        byte[] lie = _liar.Forge.ReadAnswer(0, _liar.StartRead(3));

        Assert.Equal(DropReason.None, _liar.Send(3, Answer, lie));
        Assert.Equal(DropReason.Stale, _liar.Send(3, Answer, lie));
        Assert.Equal(DropReason.Stale, _liar.Send(3, Answer, old, from: 2));
        Assert.Equal(DropReason.Forged, _liar.Send(3, Answer, lie, from: 2));
        Assert.True(_liar.Cluster[3].IsReading);
    }

    [Fact]
    public void Queries_get_a_bounded_number_of_signatures_and_none_with_a_term()
    {
        byte[] query = _liar.StartRead(3);
        Node target = _liar.Cluster[2];
        Assert.Equal(DropReason.Malformed, _liar.Send(2, MessageType.HotStuffReadQuery, [1, .. query[1..]]));
        for (int i = 0; i < 1000; i++)
        {
            _ = target.Core.Receive(1, MessageType.HotStuffReadQuery, query);
            _liar.Cluster.Run(Cluster.Hop / 1000);
        }

        Assert.InRange(target.Committee.Signatures, 1, 11);
    }

    /// <summary>Members 1 and 2 vote for a block and its child. Only member 1 gets the child's QC.</summary>
    private Certificate? CommitAtMember1(byte command = 0)
    {
        Draft block = _liar.Forge.Child(Forger.Genesis, null, _liar.Forge.Batch(0, 1, command));
        Certificate? proof = _liar.Extend(_liar.Certify(block, 1, 2), null, 1, 2);
        _liar.Reveal(proof, 1);
        Assert.Single(_liar.Cluster[1].Log);
        return proof;
    }
}
