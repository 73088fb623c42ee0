using System;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Simulation;

/// <summary>Runs an application's own registrations on three hosts, on virtual time and under the faults that a seed
/// chooses. The engines, hosted services and health checks are the real ones.</summary>
/// <remarks>Immutable. The test project needs the package <c>CoreEngine.Hosting</c> too.</remarks>
public sealed record HostSimulation
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);

    /// <summary>Registers the application's services, at every start of a host. It must pass the builder's
    /// configuration to <c>AddCoreEngine</c>: that has the cluster, the addresses and the directory.</summary>
    public required Action<IHostApplicationBuilder> Configure { get; init; }

    /// <summary>Runs once for each seed, when a new cluster is ready. The seed fails if it throws.</summary>
    public required Func<SimulatedHosts, Task> Test { get; init; }

    /// <summary>The first seed. The default is 1.</summary>
    public ulong FirstSeed { get; init; } = 1;

    /// <summary>The number of seeds. The default is 10.</summary>
    public int Seeds { get; init; } = 10;

    /// <summary>Runs every seed, or until one fails. Thread-safe.</summary>
    /// <returns>What was run, and the seed that failed, if any. The same seeds give the same report.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><see cref="Seeds"/> is not positive.</exception>
    public async Task<SimulationReport> RunAsync()
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Seeds);
        var report = new SimulationReport(0, TimeSpan.Zero, 0, 0, 0, null, null);
        while (report.IsSound && report.Seeds < Seeds)
        {
            report = await RunSeedAsync(unchecked(FirstSeed + (ulong)report.Seeds), report).ConfigureAwait(false);
        }

        return report;
    }

    private async Task<SimulationReport> RunSeedAsync(ulong seed, SimulationReport before)
    {
        var environment = new VirtualEnvironment(seed, keepsContext: true);
        var hosts = new SimulatedHosts(environment, Configure);
        string? failure = null;
        try
        {
            await environment.RunAsync(() => hosts.RunAsync(Test), Limit).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            // The application's test: its failure is the report's.
            failure = $"{error}\n{hosts.Story}";
        }

        hosts.DeleteFiles();
        return new SimulationReport(
            before.Seeds + 1,
            before.Simulated + environment.Elapsed,
            before.Operations + hosts.Operations,
            before.Acknowledged + hosts.Acknowledged,
            before.Faults + hosts.Faults,
            failure is null ? null : seed,
            failure);
    }
}
