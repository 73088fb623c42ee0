using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Goal: the rules hold in the model, and the model can tell. Method: <c>tests/models/check.sh</c>, which
/// names its bounds and plants bugs.</summary>
public static class SpinModelTests
{
    [InstalledFact("spin", "cc")]
    [Trait("Category", "Long")]
    public static async Task Model_HoldsAndFindsPlantedBugs()
    {
        string script = Path.Combine(SourceTree.Root, "tests", "models", "check.sh");
        string[] lines = (await ChildProcess.RunAsync(["/bin/sh", script])).RequireSuccess().Split('\n');
        Assert.Equal(6, lines.Count(static line => line.StartsWith("holds:", StringComparison.Ordinal)));
        Assert.Equal(6, lines.Count(static line => line.StartsWith("broken:", StringComparison.Ordinal)));
    }
}
