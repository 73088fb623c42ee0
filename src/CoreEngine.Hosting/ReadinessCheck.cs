using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Histories;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>Passes if the replica's standing allows it and every history serves. While some do, those that a rolling
/// upgrade adds or drops may wait.</summary>
/// <remarks>An orchestrator takes a pass as permission to destroy the next replica.</remarks>
internal sealed class ReadinessCheck(IServiceProvider services) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken)
    {
        if (services.Client() is { } client)
        {
            return client.CheckReadiness();
        }

        if (!services.GetRequiredService<EngineService>().IsRunning)
        {
            return HealthCheckResult.Unhealthy(HostFindings.NotRunning);
        }

        ReplicaHealth health =
            await services.GetRequiredService<Engine>().Findings.ProbeAsync(cancellationToken).ConfigureAwait(false);
        string[] causes = health.Causes;
        return new HealthCheckResult(
            !health.IsReady ? HealthStatus.Unhealthy : causes is [] ? HealthStatus.Healthy : HealthStatus.Degraded,
            string.Join("; ", causes.Append(health.Zones.Summary).OfType<string>()),
            data: new Dictionary<string, object>
            {
                ["standing"] = health.Standing.Name,
                ["peers"] = health.Peers,
                ["faultTolerance"] = health.FaultTolerance ?? -1,
                ["survivesLossOf"] = health.Zones.Survives,
            });
    }
}
