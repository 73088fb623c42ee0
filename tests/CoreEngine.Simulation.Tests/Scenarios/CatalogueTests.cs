using System.Linq;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Runs each scenario of the catalogue. Select one with <c>--filter DisplayName~Raft_S18_</c>.</summary>
public sealed class CatalogueTests
{
    public static TheoryData<string> Names { get; } = [.. Catalogue.All.Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void AScenario_HoldsWithEachSeed(string name)
    {
        Scenario scenario = Catalogue.Find(name);
        Play.Seeds(scenario.Seeds, scenario.Run);
    }
}
