using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Histories;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Shards;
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
        if (!services.GetRequiredService<EngineService>().IsRunning)
        {
            return HealthCheckResult.Unhealthy("The host is starting or stopping.");
        }

        Engine engine = services.GetRequiredService<Engine>();
        Standing standing = engine.Host.Standing.Current;
        Finding[] findings;
        if (standing.MayServe)
        {
            findings = await ProbeAsync(engine, cancellationToken).ConfigureAwait(false);
            standing = engine.Host.Standing.Current;
        }
        else
        {
            findings = [.. engine.Host.Histories.Problems().Select(static text => new Finding(true, text))];
        }

        HeapBudget budget = engine.Host.Options.Budget!;
        string?[] warnings =
        [
            budget.Problem, budget.EvictionProblem, FindLoneStartRisk(engine),
            .. services.GetService<LeaderServices>()?.Problems ?? [],
            .. services.GetKeyedServices<ServiceMonitor>(KeyedService.AnyKey).Select(static it => it.Problem),
        ];
        return Summarize(engine, standing, [.. findings, .. warnings.Select(static text => new Finding(true, text))]);
    }

    /// <summary>A Byzantine read takes up to six round trips and writes. A probe must still end within five seconds.
    /// </summary>
    internal static TimeSpan ReadTimeoutOf(IEnumerable<ReplicaStatus> peers, TimeSpan? diskLatency)
    {
        TimeSpan step = (peers.Max(static peer => peer.RoundTrip) ?? default) + (diskLatency ?? default);
        return TimeSpan.FromSeconds(double.Min(2 + (6 * step.TotalSeconds), 4.5));
    }

    private static async Task<Finding[]> ProbeAsync(Engine engine, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Ambient.CancelAfter(timeout, ReadTimeoutOf(engine.Peers, engine.DiskLatency));

        // Ask first: a history that a peer reports as formed then has the whole timeout to serve here too.
        uint[] up = [.. engine.Peers.Where(static peer => peer.IsReachable).Select(static peer => peer.Replica)];
        Task<Rollout> asking = Rollout.AskAsync(engine, up);
        IHistory[] histories = await engine.Host.Histories.ListAsync(timeout.Token).ConfigureAwait(false);
        Finding[] findings =
            await Task.WhenAll(histories.Select(it => it.ProbeAsync(timeout.Token))).ConfigureAwait(false);
        bool mayExcuse = up.Length > 0 && histories.Where((it, i) => it.Declaration is not null && findings[i].Serves)
            .Any();
        for (int i = 0; i < findings.Length; i++)
        {
            string? cause = HistoryList.Describe(histories[i], [findings[i].Cause, .. histories[i].ServiceProblems]);
            findings[i] = findings[i] with { Cause = cause };
            if (mayExcuse && findings[i] is { Serves: false, NeedsPeers: true } && histories[i].Declaration is { } name
                && (await asking.ConfigureAwait(false)).Excuse(name) is { } excuse)
            {
                findings[i] = new(true, $"{findings[i].Cause} ({excuse})");
            }
        }

        return findings;
    }

    private static HealthCheckResult Summarize(Engine engine, Standing standing, Finding[] findings)
    {
        IReadOnlyList<ReplicaStatus> peers = engine.Peers;
        int? tolerance = engine.FaultTolerance;
        string[] down = [.. peers.Where(static peer => !peer.IsReachable)
            .Select(static peer => $"replica {peer.Replica} is unreachable since {peer.Since:u}")];
        var zones = new ZoneHealth(engine.Host, peers, [.. findings.SelectMany(static it => it.RemoteHolders)]);
        List<string?> causes = [standing.Reason, .. findings.Select(static it => it.Cause), zones.Problem, .. down];
        if (down.Length > 0 && tolerance >= 0)
        {
            causes.Add($"fault tolerance: {tolerance}");
        }

        HealthStatus status = causes.OfType<string>().Any() ? HealthStatus.Degraded : HealthStatus.Healthy;
        return new HealthCheckResult(
            standing.MayServe && findings.All(static it => it.Serves) ? status : HealthStatus.Unhealthy,
            string.Join("; ", causes.Append(zones.Summary).OfType<string>()),
            data: new Dictionary<string, object>
            {
                ["standing"] = standing.Name,
                ["peers"] = peers,
                ["faultTolerance"] = tolerance ?? -1,
                ["survivesLossOf"] = zones.Survives,
            });
    }

    private string? FindLoneStartRisk(Engine engine)
    {
        HostSettings settings = services.GetRequiredService<HostSettings>();
        if (!settings.BootstrapsAlone || !engine.Host.Roster.HasGroups)
        {
            return null;
        }

        if (engine.Members.Count > 1)
        {
            return "after a lost disk, this replica would start a new cluster unless a member reaches it. Add the "
                + $"other members to {settings.Path}:Peers";
        }

        uint knownBy = engine.Host.Loop.Peers.KnownBy;
        return knownBy == 0 ? null : $"replica {knownBy} has this replica as a member with an earlier data directory. "
            + "Stop whichever of the two is obsolete";
    }
}
