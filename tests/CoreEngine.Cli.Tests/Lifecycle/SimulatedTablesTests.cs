using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Simulation;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: an application can take a transactional class through a <see cref="HostSimulation"/>.</summary>
[Trait("Time", "Virtual")]
public sealed class SimulatedTablesTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Every_host_has_the_acknowledged_rows_and_the_seed_replays()
    {
        var simulation = new HostSimulation
        {
            Configure = static it => it.Services.AddCoreEngine(it.Configuration).AddGroup<Vouchers>("vouchers"),
            Test = IssueAsync,
            Seeds = 1,
        };
        SimulationReport report = await simulation.RunAsync();

        Assert.True(report is { IsSound: true, Faults: > 3, Acknowledged: > 100 }, $"{report}");
        Assert.Equal(report, await simulation.RunAsync());
    }

    private static async Task IssueAsync(SimulatedHosts hosts)
    {
        (TablesPart part, HashSet<int> acknowledged, int last) = (new(), [], 0);
        await hosts.RunWithFaultsAsync(async (services, token) =>
        {
            int number = ++last;
            return await part.WriteAsync(services.GetRequiredService<IGroup<Vouchers>>(), number, token)
                && acknowledged.Add(number);
        });
        foreach (IGroup<Vouchers> group in hosts.Running.Select(static it => it.GetRequiredService<IGroup<Vouchers>>()))
        {
            Assert.Empty(acknowledged.Except(await part.ReadAsync(group, default)));
        }
    }
}
