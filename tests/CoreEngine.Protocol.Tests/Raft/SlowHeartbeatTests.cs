using System.Linq;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Tests.Harness;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

/// <summary>How slow heartbeats are negotiated. The simulator's scenarios cover failover.</summary>
public sealed class SlowHeartbeatTests
{
    [Fact]
    public void Offer_AndAcceptance_AreFlagOne()
    {
        Cluster cluster = Crowded();
        Assert.True(SlowHeartbeats.AreOn(cluster[1].State));
        Assert.Equal(1, cluster.History.Last(static m => m.Type == MessageType.AppendEntries).Header.Flags);
        Assert.Equal(0x801, cluster.History.Last(static m => m.Type == MessageType.AppendReply).Header.Flags);
        Assert.InRange(HeartbeatsInTwoSeconds(cluster), 3, 5);
    }

    [Fact]
    public void Follower_ThatIgnoresTheFlag_GetsEveryHeartbeat()
    {
        // Without quiescence a follower treats the flag as the released build does.
        Cluster cluster = Crowded(ignoring: 3);
        Assert.False(SlowHeartbeats.AreOn(cluster[1].State));
        Assert.InRange(HeartbeatsInTwoSeconds(cluster), 39, 41);
    }

    [Fact]
    public void Leader_ThatIsNoLongerCrowded_ReturnsToEveryHeartbeat()
    {
        Cluster cluster = Crowded();
        cluster.Run(400);
        cluster[1].Core.ReportLoad(isCrowded: false, 0);
        Assert.InRange(HeartbeatsInTwoSeconds(cluster), 39, 41);
        Assert.False(cluster[3].State.TrustsLeaderNode);
    }

    [Fact]
    public void NodeHeartbeats_ConfirmNoRead_AndKeepNoLeaderForEver()
    {
        Cluster cluster = Crowded();
        cluster.Isolate(1);
        cluster.Read(1, 7);
        cluster.Run(4_000);
        Assert.False(cluster.Outcome(1, 7).Proof.IsValid);
        Assert.NotEqual(Role.Leader, cluster[1].Role);
        cluster.Run(4_000);
        Assert.Contains(cluster.Nodes, static node => node.Role == Role.Leader);
    }

    [Theory]
    [InlineData(0, 1_000)]
    [InlineData(1_000_000, 10_000)]
    public void Leader_OnABusyShard_BecomesQuiescentTenTimesLater(long noticeDelayNs, long idleMs)
    {
        var cluster = new Cluster(3, change: static options => options with { QuiesceAfterNs = 1_000_000_000 });
        cluster.Elect(1);
        cluster[1].Core.ReportLoad(isCrowded: true, noticeDelayNs);
        cluster.Run(idleMs - 100);
        Assert.False(cluster[1].State.IsQuiescent);
        cluster.Run(1_200);
        Assert.True(cluster[1].State.IsQuiescent);
    }

    private static Cluster Crowded(uint ignoring = 0)
    {
        var cluster = new Cluster(
            3, change: options => options with { QuiesceAfterNs = options.Replica == ignoring ? 0 : long.MaxValue });
        cluster.Elect(1);
        cluster[1].Core.ReportLoad(isCrowded: true, 0);
        cluster.Run(200);
        return cluster;
    }

    private static int HeartbeatsInTwoSeconds(Cluster cluster)
    {
        cluster.History.Clear();
        cluster.Run(2_000);
        Assert.Equal(Role.Leader, cluster[1].Role);
        Assert.DoesNotContain(cluster.History, static m => m.Type == MessageType.PreVoteRequest);
        return cluster.History.Count(static m => m is { Type: MessageType.AppendEntries, To: 3 });
    }
}
