using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>Passes if every group serves a linearizable read and every document is open.</summary>
/// <remarks>The read proves at once that there is a leader with a quorum and that this replica has caught up.</remarks>
internal sealed class ReadinessCheck(IServiceProvider services) : IHealthCheck
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(2);

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken)
    {
        EngineService service = services.GetRequiredService<EngineService>();
        if (!service.IsRunning)
        {
            return HealthCheckResult.Unhealthy("The host is starting or stopping.");
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ReadTimeout);
        HealthCheckResult[] groups =
            await Task.WhenAll(service.Groups.Select(group => CheckAsync(group, timeout.Token))).ConfigureAwait(false);
        HealthCheckResult[] all = [HealthCheckResult.Healthy(), .. groups, .. service.Documents.Select(Check)];
        return new HealthCheckResult(
            all.Min(static result => result.Status),
            string.Join("; ", all.Select(static result => result.Description).OfType<string>()));
    }

    private static async Task<HealthCheckResult> CheckAsync(Group group, CancellationToken timeout)
    {
        if (group.Members.IsRemoved)
        {
            return HealthCheckResult.Unhealthy(
                $"{group.Name}: this replica is not a member. If its data was lost, remove it and add it again");
        }

        string? refusal;
        try
        {
            ReadResult read = await group.ReadAsync(Read.Linearizable, timeout).ConfigureAwait(false);
            refusal = read.IsGranted ? null : read.Refusal.Statement;
        }
        catch (OperationCanceledException)
        {
            refusal = "a read did not complete in time; this replica may still be catching up";
        }

        ProgressReport progress = group.ExplainProgress();
        string? stall = progress.Failing == ProgressCondition.None ? refusal : progress.Statement;
        string causes = string.Join("; ", group.Problems.Prepend(stall).OfType<string>().Distinct());
        return causes.Length == 0
            ? HealthCheckResult.Healthy()
            : new(refusal is null ? HealthStatus.Degraded : HealthStatus.Unhealthy, $"{group.Name}: {causes}");
    }

    private static HealthCheckResult Check(HostedDocument document) =>
        document is { Opening.IsCompletedSuccessfully: true, Fault: null }
            ? HealthCheckResult.Healthy()
            : HealthCheckResult.Unhealthy($"{document.Name}: {document.Fault ?? "the document is not open yet"}");
}
