using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Tests.Harness;
using CoreEngine.Protocol.Wire;
using Xunit;
// Goal: the survivor of a forced recovery follows like any member. Method: bare cores; replica 3 survives, and 4 leads.

namespace CoreEngine.Protocol.Tests.Membership;

public sealed class SurvivorTests
{
    [Theory]
    [InlineData(4u)]
    [InlineData(6u)]
    public void A_survivor_that_missed_its_removal_can_be_added_again(uint leader)
    {
        Cluster cluster = Recover();
        cluster[3].Crash();
        Apply(cluster, 4, Change.Remove(3));
        Apply(cluster, 4, Change.Add(6));
        Transfer(cluster, 4, leader);
        cluster[3].Restart();

        Apply(cluster, leader, Change.Learn(3, isPromoted: true));

        Assert.Contains(3u, Change.Voters(cluster[leader]));
        Assert.Equal(cluster[leader].Commit, cluster[3].Commit);
    }

    [Fact]
    public void An_idle_group_quiesces_with_its_survivor()
    {
        Cluster cluster = Recover(quiesceAfterNs: 2_000_000_000);

        cluster.Run(5000);

        Assert.True(cluster[4].Core.IsQuiescent);
    }

    [Fact]
    public void A_survivor_learns_that_its_directory_is_an_older_copy()
    {
        Cluster cluster = Recover();
        Disk disk = cluster[3].Disk;
        byte[][] copy = [.. disk.Records];
        cluster[4].Propose("forgotten");
        cluster.Run(100);
        cluster[3].Crash();
        disk.Plant(disk.Term, disk.Vote, copy);
        cluster[3].Restart();

        cluster[4].Link(3, connected: true);
        cluster.Deliver(static mail => mail.Type == MessageType.AppendEntries);
        cluster.Deliver(static mail => mail.Type == MessageType.AppendReply);
        cluster.Deliver(static mail => mail.Type == MessageType.Forgotten);

        Assert.NotEqual(StateLoss.None, cluster[3].State.Repair.PossibleLoss);
    }

    [Fact]
    public void A_survivor_that_alone_has_its_removal_can_still_commit_it()
    {
        Cluster cluster = Recover();
        Apply(cluster, 4, Change.Remove(5));
        Transfer(cluster, 4, 3);
        cluster[3].Change(Change.Remove(3));
        cluster[3].Persist();
        Assert.Equal(-1, cluster[3].State.Self);
        Assert.Contains(3u, Change.Voters(cluster[4]));
        cluster.Drop();
        cluster[3].Crash();
        cluster[3].Restart();

        cluster.Run(5000);

        Assert.Equal(Role.Leader, cluster[4].Role);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_survivor_whose_removal_was_overwritten_votes_and_catches_up(bool losesLeader)
    {
        Cluster cluster = Recover();
        Transfer(cluster, 4, 3);
        cluster[3].Change(Change.Remove(3));
        cluster[3].Persist();
        Assert.Equal(-1, cluster[3].State.Self);
        cluster.Drop();
        cluster[3].Crash();
        cluster.Run(5000);
        Node leader = cluster[4].Role == Role.Leader ? cluster[4] : cluster[5];
        leader.Propose("missed");
        cluster.Run(100);
        ulong missed = leader.Commit;
        Assert.True(missed > cluster[3].LastIndex);
        if (losesLeader)
        {
            leader.Crash();
        }

        cluster[3].Restart();
        cluster.Run(5000);

        Assert.InRange(cluster[3].Commit, missed, ulong.MaxValue);
    }

    [Theory]
    [InlineData(1003ul)]
    [InlineData(2003ul)]
    public void A_directory_that_lacks_the_recovery_does_not_count_as_the_survivor(ulong incarnation)
    {
        Cluster cluster = Recover();
        cluster[5].Crash();
        cluster[3].Crash();
        cluster[3].Wipe(incarnation);
        cluster[3].Restart();

        cluster[4].Link(3, connected: true);
        cluster.Deliver(static mail => mail.To == 3);
        cluster[3].Persist();

        Assert.Equal(ReceiveResult.Stranger, cluster[4].Deliver(cluster.Wire.Last(static mail => mail.From == 3)));
    }

    [Fact]
    public void A_copy_from_before_the_recovery_cannot_continue_a_snapshot_transfer()
    {
        Cluster cluster = Recover();

        Assert.Equal(ReceiveResult.Accepted, Reply(cluster[3].State.Incarnation));
        Assert.Equal(ReceiveResult.Stranger, Reply(cluster[3].Options.Incarnation));

        ReceiveResult Reply(ulong incarnation)
        {
            byte[] body = new byte[InstallReplyBody.Bytes];
            new InstallReplyBody(new SnapshotIdentity(1, 1, 1, 8192), incarnation, 4096).Write(body);
            return cluster[4].Deliver(new Mail(cluster[3].State.HeaderTo(MessageType.InstallReply, 4u, 0), body));
        }
    }

    private static Cluster Recover(long quiesceAfterNs = 0)
    {
        var first = new Configuration(Configuration.FirstEpoch, [Change.Voter(1), Change.Voter(2), Change.Voter(3)]);
        var cluster = new Cluster(6, change: options => options with
        {
            First = options.Replica <= 3 ? first : Configuration.None,
            QuiesceAfterNs = quiesceAfterNs,
        });
        cluster.Elect(1);
        cluster.Run(100);
        cluster[1].Crash();
        cluster[2].Crash();
        cluster.Run(2000);
        Assert.Equal(RefusalCode.None, cluster[3].Force().Refusal.Code);
        cluster.Run(200);
        Apply(cluster, 3, Change.Add(4, 5));
        Transfer(cluster, 3, 4);
        return cluster;
    }

    private static void Apply(Cluster cluster, uint leader, MemberChange change)
    {
        Assert.Equal(RefusalCode.None, cluster[leader].Change(change).Refusal.Code);
        cluster.Run(1000);
    }

    private static void Transfer(Cluster cluster, uint from, uint to)
    {
        cluster[from].Transfer(1, to, withinMs: 1000);
        cluster.Run(1000);
        Assert.Equal(Role.Leader, cluster[to].Role);
    }
}
