using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>"./build.sh upgrade" runs these with the tool of the latest release.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Upgrade")]
public sealed class MixedReleaseTests
{
    [ReleaseTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Every_replica_heals_during_a_rolling_upgrade(int upgraded)
    {
        var servers = new ServerDeployment();
        await using var site = new Site(servers);
        await new Operator(site, new(1)).FormAsync();
        foreach (int id in site.Wanted.Take(upgraded))
        {
            await site.KillAsync(id);
            servers.Servers[id].Tool = null;
            await site.StartAsync(id);
            await site.AuditAsync();
        }

        foreach (int id in site.Wanted)
        {
            await site.WipeAsync([id]);
            await site.StartAsync(id);
            await site.AuditAsync();
        }
    }

    private sealed class ReleaseTheoryAttribute : TheoryAttribute
    {
        public ReleaseTheoryAttribute() =>
            Skip = ServerDeployment.ReleasedTool is null ? "run ./build.sh upgrade" : null;
    }
}
