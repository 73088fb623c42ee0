using System;
using System.Data.Common;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>Fails only for local faults that a restart may clear.</summary>
/// <remarks>Any other restart prolongs the outage, and keeps <c>admin rebuild</c> from reaching the replica.</remarks>
internal sealed class LivenessCheck(IServiceProvider services) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken)
    {
        if (services.GetRequiredService<Engine>() is { Fault: { } fault } engine)
        {
            return Task.FromResult(new HealthCheckResult(
                engine.Host.IsFenced ? HealthStatus.Degraded : HealthStatus.Unhealthy, fault.Reason, fault.Cause));
        }

        EngineService service = services.GetRequiredService<EngineService>();
        (string Name, EngineFault? Fault)[] all =
        [
            .. service.Groups.Select(static group => (group.Name, group.Fault)),
            .. service.Documents.Select(static document => (document.Name, document.Fault)),
        ];
        string[] causes =
        [
            .. from part in all where part.Fault is not null select $"{part.Name}: {part.Fault.Reason}",
            .. service.Groups.SelectMany(static group => group.Problems.Select(text => $"{group.Name}: {text}")),
        ];

        // A restart would take away this replica's votes in the application's groups that still run.
        bool needsRestart = all.All(static it => it.Fault is not null || it.Name == LeaderServices.DefaultGroup)
            && all.Any(static it => it.Fault is { IsTransient: true } || IsTransient(it.Fault?.Cause));
        HealthStatus status = needsRestart ? HealthStatus.Unhealthy
            : causes.Length > 0 ? HealthStatus.Degraded : HealthStatus.Healthy;
        return Task.FromResult(new HealthCheckResult(status, string.Join("; ", causes)));
    }

    /// <summary>Errors of a disk, memory, a lock or a connection. The others recur when the log is replayed.</summary>
    private static bool IsTransient(Exception? error) => error switch
    {
        null or FileNotFoundException or FileLoadException or EndOfStreamException => false,
        IOException or OutOfMemoryException or TimeoutException or SocketException => true,
        DbException { IsTransient: true } => true,

        // BUSY, NOMEM, READONLY, INTERRUPT, IOERR, FULL, CANTOPEN, PROTOCOL
        _ => SqlErrors.CodeOf(error) is 5 or (>= 7 and <= 10) or (>= 13 and <= 15) || IsTransient(error.InnerException),
    };
}
