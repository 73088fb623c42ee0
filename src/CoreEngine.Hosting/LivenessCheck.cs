using System;
using System.Data.Common;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Histories;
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
        if (services.Client() is not null)
        {
            // A restart brings no replica back.
            return Task.FromResult(HealthCheckResult.Healthy());
        }

        Engine engine = services.GetRequiredService<Engine>();
        string[] causes = engine.Findings.List().CausesOf(static it => it.IsLocal);
        HealthStatus status = NeedsRestart(engine) ? HealthStatus.Unhealthy
            : causes is [] ? HealthStatus.Healthy : HealthStatus.Degraded;
        return Task.FromResult(new HealthCheckResult(status, string.Join("; ", causes), engine.Fault?.Cause));
    }

    private static bool NeedsRestart(Engine engine)
    {
        if (engine.Fault is not null)
        {
            return !engine.Host.Standing.IsStopped;
        }

        // A restart would take this replica away from the application's data that it still serves.
        IHistory[] all = engine.Host.Histories.ToArray();
        return all.All(static it => it.Fault is not null || !it.HoldsData)
            && all.Any(static it => it.Fault is { IsTransient: true } || IsTransient(it.Fault?.Cause));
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
