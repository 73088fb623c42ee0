using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Tests.Harness;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

/// <summary>A log whose end was lost to damage, and nobody knows where it was.</summary>
public sealed class DoubtTests
{
    /// <summary>Regression: the last hard state said that three entries were committed, and of the third
    /// only the version was left that a leader had replaced before. A sound leader seemed to contradict it.</summary>
    [Fact]
    public void Raft_OlderVersionsUnderALostEnd_GiveWayToTheLeader()
    {
        var cluster = new Cluster(3);
        ulong[] whole = [1, 1, 3, 3, 3];
        cluster.Plant(1, 3, whole);
        cluster.Plant(2, 3, whole);
        cluster.Plant(3, 3, whole);
        cluster.Rot(3, commit: 3, 1, 1, 2);
        Assert.Equal(StateLoss.Log, cluster[3].State.Repair.PossibleLoss);
        cluster.Elect(1);
        cluster.Settle();
        cluster.CheckLogMatching();
        Assert.Equal(6ul, cluster[3].Commit);
        Assert.Equal(3ul, cluster[3].State.Log.TermAt(3));
    }

    /// <summary>A member had acknowledged entries, cannot read them any more, and its leader has trimmed them: it is
    /// given a snapshot, though the leader knew that it had them.</summary>
    [Fact]
    public void Raft_AcknowledgedEntriesThatRotBelowT_AreReplacedByASnapshot()
    {
        var cluster = new Cluster(3);
        for (uint replica = 1; replica <= 3; replica++)
        {
            cluster.Plant(replica, 1, [1, 1, 1, 1, 1]);
        }

        cluster.Elect(1);
        cluster.Settle();
        Node leader = cluster[1];
        int place = leader.Core.IndexOf(3);
        Assert.Equal(leader.LastIndex, leader.State.Peers[place].Match);
        leader.Turn((core, outputs) => core.Trim(
            new TrimCertificate(4, 4, core.Log.TermAt(4), 0, 0, core.CommitProof), outputs));
        LogSuffix log = cluster[3].State.Log;
        log.ReleaseThrough(log.LastIndex);
        log.ReleaseBuffers();
        cluster[3].Turn((core, outputs) => Assert.True(RuntimeCorruption.TryRecord(cluster[3].State, 3, 4, outputs)));
        Assert.Equal(1, log.Holes.Count);
        cluster.Block(2, 3);
        cluster.Run(4 * leader.Options.HeartbeatNs / 1_000_000);
        Assert.Equal(1UL << place, leader.Core.SnapshotPeers);
    }

    /// <summary>Regression: the machine waits for no entry that it has taken in, and what it does wait
    /// for is asked for first.</summary>
    [Theory]
    [InlineData(5, 9, 10)]
    [InlineData(12, 19, 20)]
    [InlineData(25, 39, 40)]
    [InlineData(45, ulong.MaxValue, 10)]
    public void Raft_HolesBelowA_StopNoMachine(ulong applied, ulong readable, ulong wanted)
    {
        var holes = new LogHoles();
        holes.Add(new Hole(40, 44, 1, 0, IsChecked: false));
        holes.Add(new Hole(10, 12, 1, 0, IsChecked: false));
        holes.Add(new Hole(20, 24, 1, 0, IsChecked: false));
        Assert.Equal(readable, holes.ReadableAfter(applied));
        Assert.Equal(wanted, holes.Wanted(applied).First);
        Assert.Equal(9ul, holes.ReadableLast);
    }
}
