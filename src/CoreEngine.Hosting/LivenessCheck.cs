using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>Fails only for local faults: restarting replicas that lack a quorum would prolong the outage.</summary>
internal sealed class LivenessCheck(IServiceProvider services) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken)
    {
        if (services.GetRequiredService<Engine>().Fault is { } fault)
        {
            return Task.FromResult(HealthCheckResult.Unhealthy(fault.Reason, fault.Cause));
        }

        EngineService service = services.GetRequiredService<EngineService>();
        (string Name, string? Fault)[] all =
        [
            .. service.Groups.Select(static group => (group.Name, group.Fault?.Reason)),
            .. service.Documents.Select(static document => (document.Name, document.Fault)),
        ];
        string[] faults = [.. from part in all where part.Fault is not null select $"{part.Name}: {part.Fault}"];
        string[] causes =
        [
            .. faults,
            .. service.Groups.SelectMany(static group => group.Problems.Select(text => $"{group.Name}: {text}")),
        ];

        // A restart solves no problem, and would take away this replica's votes in the groups that still run.
        HealthStatus status = causes.Length == 0 ? HealthStatus.Healthy
            : faults.Length < all.Length ? HealthStatus.Degraded
            : HealthStatus.Unhealthy;
        return Task.FromResult(new HealthCheckResult(status, string.Join("; ", causes)));
    }
}
