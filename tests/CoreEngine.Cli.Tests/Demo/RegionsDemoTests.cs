using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;

namespace CoreEngine.Cli.Tests.Demo;

public sealed class RegionsDemoTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task The_demo_passes_and_reports_three_regions_and_then_two()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        ChildResult demo =
            await RunToolAsync("demo", "--regions", "--verbose", "--seconds", "10", "--keep", scratch.Sub("demo"));

        string[] report = demo.RequireSuccess().Split("\nthroughput")[^1].Split('\n');
        Assert.Equal(5, report.Count(static line => line.Contains("linearizable read", StringComparison.Ordinal)));
    }
}
