using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Simulation.Hosting;

/// <summary>How a host's process ends.</summary>
internal enum HostEnd
{
    Stop,
    Kill,
    PowerCut,
}

/// <summary>One machine of a <see cref="HostSimulation"/>: its disk, its address, and the host that runs there.
/// </summary>
internal sealed class SimulatedHost(
    VirtualEnvironment environment, Action<IHostApplicationBuilder> configure, string root, int id)
{
    internal const int Replicas = 3;

    private const int Port = 7100;
    private const string ReadinessCheck = "coreengine-ready";

    private readonly string _directory = Path.Combine(root, $"replica-{id}");
    private readonly IPEndPoint _address = new(IPAddress.Loopback, Port + id);
    private IHost? _host;

    /// <summary>Raised when the process can no longer reach its disk or its peers, or begins to stop.</summary>
    internal event Action? Ending;

    internal int Id => id;

    /// <summary>Null unless the host has started.</summary>
    internal IServiceProvider? Services { get; private set; }

    internal Volume Disk => environment.VolumeAt(_directory);

    internal VirtualNetwork.Machine Network => environment.Network.MachineAt(_address);

    internal async Task StartAsync()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = root });
        _ = builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["CoreEngine:Cluster"] = "simulation",
            ["CoreEngine:Replicas"] = $"{Replicas}",
            ["CoreEngine:Replica"] = $"{id}",
            ["CoreEngine:Address"] = $"127.0.0.1:{Port / 10}{{id}}",
            ["CoreEngine:Directory"] = _directory,

            // Short segments are quick to recover, and let the log be trimmed within a run.
            ["CoreEngine:SegmentBytes"] = $"{4 * 1024 * 1024}",
        });
        _ = builder.Services.AddSingleton(environment.Time).AddSingleton<IHostLifetime>(new NoSignals());
        configure(builder);
        Disk.Attach();
        _host = builder.Build();
        await _host.StartAsync().ConfigureAwait(false);
        Services = _host.Services;
    }

    internal Task EndAsync(HostEnd end) => _host is null ? Task.CompletedTask
        : end == HostEnd.Stop ? StopAsync()
        : environment.CrashAsync(_directory, _address, end == HostEnd.PowerCut, StopAsync);

    /// <summary>Only while the host is down.</summary>
    internal void ReplaceDisk()
    {
        Disk.SyncAll();
        Directory.Delete(_directory, recursive: true);
    }

    /// <returns>Null if the replica is Healthy; otherwise what its readiness check says.</returns>
    internal async Task<string?> FindProblemAsync()
    {
        HealthReport? report = Services!.GetService<HealthCheckService>() is { } health
            ? await health.CheckHealthAsync(static check => check.Name == ReadinessCheck).ConfigureAwait(false)
            : null;
        if (report is null || !report.Entries.TryGetValue(ReadinessCheck, out HealthReportEntry entry))
        {
            throw new InvalidOperationException(
                "The hosts have no engine. Call builder.Services.AddCoreEngine(builder.Configuration) in Configure.");
        }

        return entry.Status == HealthStatus.Healthy ? null : $"replica {id} is {entry.Status}: {entry.Description}";
    }

    private async Task StopAsync()
    {
        (IHost host, bool hasStarted) = (_host!, Services is not null);
        (_host, Services) = (null, null);
        Ending?.Invoke();
        try
        {
            await (hasStarted ? host.StopAsync() : Task.CompletedTask).ConfigureAwait(false);
        }
        finally
        {
            await ((IAsyncDisposable)host).DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>The default lifetime would take over the test process's signals.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
