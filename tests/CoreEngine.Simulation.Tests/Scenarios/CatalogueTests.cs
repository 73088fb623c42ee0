using System.Linq;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>Runs each scenario of the catalogue. Select one with <c>--filter DisplayName~Raft_S18_</c>.</summary>
public sealed class CatalogueTests
{
    public static TheoryData<string> Names { get; } = [.. Catalogue.All.Select(static scenario => scenario.Name)];

    public static TheoryData<string> NamesWithMoreSeeds { get; } =
        [.. Catalogue.All.Where(static scenario => scenario.Seeds > 1).Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void AScenario_HoldsWithItsFirstSeed(string name) => Catalogue.Find(name).Run(1);

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(NamesWithMoreSeeds))]
    public void AScenario_HoldsWithItsOtherSeeds(string name)
    {
        Scenario scenario = Catalogue.Find(name);
        for (ulong seed = 2; seed <= scenario.Seeds; seed++)
        {
            scenario.Run(seed);
        }
    }
}
