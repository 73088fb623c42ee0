using CoreEngine.Protocol.Tests.Harness;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

/// <summary>
/// Goal: a missing voter delays the first election only after a crash of all, and not for long. Method: replica 3 is
/// cut off from the start.
/// </summary>
public sealed class ColdStartTests
{
    [Theory]
    [InlineData(2u, true)]
    [InlineData(1u, false)]
    [InlineData(0u, false)]
    public void AQuorum_WaitsForTheLastVoterOnlyIfAllOfItHasCrashed(uint crashed, bool waits)
    {
        var cluster = new Cluster(3, change: options => options with { MayBeCopy = options.Replica <= crashed });
        cluster.Isolate(3);
        cluster.TimeOut(1);
        cluster.Settle();
        Assert.Equal(waits ? Role.PreCandidate : Role.Leader, cluster[1].Role);
        cluster.Run(4000);
        Assert.Contains(cluster.Nodes, static node => node.Role == Role.Leader);
    }
}
