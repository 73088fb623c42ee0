using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>
/// Goal: the expected results of the Raft scenarios, "Transfer, snapshots and flow", on whole replicas.
/// Method: scripted worlds with real loops, logs, recovery and cores over simulated disks and network.
/// </summary>
public sealed class FlowTests
{
    [Fact]
    public void Raft_S43_TheWindowFillsAndDrains() => Play.Seeds(3, FlowScenarios.WindowFillsAndDrains);

    [Fact]
    public void Raft_S43_LostMessagesLeadToAProbeAndItResumes() =>
        Play.Seeds(3, FlowScenarios.LostMessagesLeadToAProbe);

    [Fact]
    public void Raft_S44_ASlowFollowerDelaysNobodyAndCostsBoundedMemory() =>
        Play.Seeds(2, FlowScenarios.SlowFollower);

    [Fact]
    public void Raft_S44_APeerThatReadsNothingStopsNoGroup() =>
        Play.Seeds(2, FlowScenarios.ABlockedPeerStopsNoGroup);

    [Fact]
    public void GatheredProposals_NeedFewerWrites() => Play.Seeds(2, GatheringScenarios.FewerWritesServeAsMany);

    [Fact]
    public void HostsThatTakeTurns_ComeTogether() =>
        Play.Seeds(3, GatheringScenarios.HostsThatTakeTurns_ComeTogether);

    [Fact]
    public void GatheredProposals_DelayNobodyWhoIsAlone() => Play.Seeds(3, GatheringScenarios.TheFirstOneLeavesAtOnce);

    [Fact]
    public void Raft_S45_TheUncommittedLimitRefusesAndReturnsToZero() =>
        Play.Seeds(2, FlowScenarios.UncommittedLimit);
}
