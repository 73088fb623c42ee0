using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Feed;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Shards;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Hosting;

/// <summary>Passes if every group and store serves an up-to-date read and every document is open. While some do,
/// those that a rolling upgrade adds or drops may wait.</summary>
/// <remarks>The read proves at once that there is a leader with a quorum and that this replica has caught up.</remarks>
internal sealed class ReadinessCheck(IServiceProvider services) : IHealthCheck
{
    private string NotMember => services.GetRequiredService<Engine>().Host.Pilot is { Asks: false }
        ? "this replica is not a member, because it was retired. Stop it. It can return with an empty directory"
        : "this replica is not a member. Run 'coreengine admin add', or 'admin replace' if its data was lost "
            + "(Engine.ChangeReplicasAsync)";

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken)
    {
        EngineService service = services.GetRequiredService<EngineService>();
        if (!service.IsRunning)
        {
            return HealthCheckResult.Unhealthy("The host is starting or stopping.");
        }

        Engine engine = services.GetRequiredService<Engine>();
        if (engine.Host.Pilot is { Asks: true, Problem: { } waiting })
        {
            return HealthCheckResult.Unhealthy(waiting);
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ReadTimeoutOf(engine.Peers, engine.DiskLatency));

        // Ask first: a group that a peer reports as formed then has the whole timeout to serve here too.
        uint[] up = [.. engine.Peers.Where(static peer => peer.IsReachable).Select(static peer => peer.Replica)];
        Task<Rollout> asking = Rollout.AskAsync(engine, service, up);
        Finding[] findings = await Task.WhenAll(
        [
            .. service.Groups.Select(group => CheckAsync(group.Name, group, timeout.Token)),
            .. service.Documents.Select(document => CheckAsync(document, timeout.Token)),
            .. service.Stores.SelectMany(store => Check(engine, store, [.. up, engine.Replica], timeout.Token)),
        ]).ConfigureAwait(false);
        if (up.Length > 0 && findings.Any(static it => it.Serves) && findings.Any(static it => !it.Serves))
        {
            Rollout rollout = await asking.ConfigureAwait(false);
            findings = Array.ConvertAll(findings, it => it is { Serves: false, NeedsPeers: true }
                && rollout.Excuse(it.Owner) is { } why ? new(it.Owner, true, $"{it.Cause} ({why})") : it);
        }

        HeapBudget budget = engine.Host.Options.Budget!;
        Finding[] all = [.. findings, new("", true, budget.Problem), new("", true, budget.EvictionProblem)];
        return Summarize(engine, [.. all, .. CheckIdentity(engine, findings.Any(static it => it.Serves))]);
    }

    internal static string MapOf(ShardedStore store) => $"{store.Name}@map";

    /// <summary>The problems of a group, and of its outbox, locks and feed. None keeps it from serving.</summary>
    internal static IEnumerable<string> ProblemsOf(Group group, IServiceProvider? services)
    {
        IEnumerable<string> problems = group.Problems
            .Concat(services?.GetKeyedService<OutboxDispatcher>(group.Name)?.Problems ?? [])
            .Concat(services?.GetKeyedService<LockProvider>(group.Name)?.Problems ?? []);
        return GroupFeed.Of(group.Runtime)?.Measure().Consumers >= GroupFeed.ConsumersMax
            ? problems.Append("the change feed refuses further consumers. Dispose some, or use other replicas")
            : problems;
    }

    /// <summary>A HotStuff read takes up to six round trips and writes. A probe must still end within five seconds.
    /// </summary>
    internal static TimeSpan ReadTimeoutOf(IEnumerable<ReplicaStatus> peers, TimeSpan? diskLatency)
    {
        TimeSpan step = (peers.Max(static peer => peer.RoundTrip) ?? default) + (diskLatency ?? default);
        return TimeSpan.FromSeconds(double.Min(2 + (6 * step.TotalSeconds), 4.5));
    }

    private static HealthCheckResult Summarize(Engine engine, Finding[] findings)
    {
        (IReadOnlyList<ReplicaStatus> peers, int? tolerance) = (engine.Peers, engine.FaultTolerance);
        string[] down = [.. peers.Where(static peer => !peer.IsReachable)
            .Select(static peer => $"replica {peer.Replica} is unreachable since {peer.Since:u}")];
        var zones = new ZoneHealth(engine.Host, peers, [.. findings.SelectMany(static it => it.Ranges)
            .Select(static it => it.Replicas).Where(hosts => !hosts.Contains(engine.Replica))]);
        string[] causes = [.. findings.Select(static it => it.Cause).Append(zones.Problem).OfType<string>(), .. down];
        causes = down.Length > 0 && tolerance >= 0 ? [.. causes, $"fault tolerance: {tolerance}"] : causes;
        return new HealthCheckResult(
            findings.Any(static it => !it.Serves) ? HealthStatus.Unhealthy
                : causes.Length > 0 ? HealthStatus.Degraded : HealthStatus.Healthy,
            string.Join("; ", causes.Append(zones.Summary).OfType<string>()),
            data: new Dictionary<string, object>
            {
                ["peers"] = peers,
                ["faultTolerance"] = tolerance ?? -1,
                ["survivesLossOf"] = zones.Survives,
            });
    }

    /// <summary>Also covers named documents, which open on first use and have no finding of their own.</summary>
    private IEnumerable<Finding> CheckIdentity(Engine engine, bool servesAny)
    {
        HostSettings settings = services.GetRequiredService<HostSettings>();
        yield return new("", true, engine.Host.Pilot?.Problem ?? engine.Host.Pilot?.Mismatch);
        yield return new("", true, services.GetService<LeaderServices>()?.Problems.FirstOrDefault());
        uint knownBy = engine.Host.Loop.Peers.KnownBy;
        bool isOutside = !servesAny && !engine.Host.Roster.HasGroups && (knownBy != 0 || engine.Host.Roster.IsJoining);
        if (isOutside || engine.Host.Documents.IsExcluded)
        {
            yield return new("", false, NotMember);
        }
        else if (settings.BootstrapsAlone && engine.Members.Count > 1)
        {
            yield return new("", true, "after a lost disk, this replica would start a new cluster unless a member "
                + $"reaches it. Add the other members to {settings.Path}:Peers");
        }
        else if (settings.BootstrapsAlone && knownBy != 0)
        {
            yield return new("", true, $"replica {knownBy} has this replica as a member with an earlier data "
                + "directory. Stop whichever of the two is obsolete");
        }
    }

    private async Task<Finding> CheckAsync(string owner, Group group, CancellationToken timeout)
    {
        if (group.Members.IsRemoved)
        {
            return new(owner, false, $"{group.Name}: {NotMember}");
        }

        string? refusal;
        try
        {
            ReadResult read = await group.ReadAsync(group.ReadinessRead, timeout).ConfigureAwait(false);
            refusal = read.IsGranted ? null : read.Refusal.Statement;
        }
        catch (OperationCanceledException)
        {
            refusal = "a read did not complete in time; this replica may still be catching up";
        }

        ProgressReport progress = group.ExplainProgress();
        string? stall = progress.Failing == ProgressCondition.None ? refusal : progress.Statement;
        string causes = string.Join("; ", ProblemsOf(group, services).Prepend(stall).OfType<string>().Distinct());
        bool needsPeers = progress.Failing is ProgressCondition.Quorum or ProgressCondition.Authority
            || (progress.Failing == ProgressCondition.None && group.Status.Leader == 0);
        return new(owner, refusal is null, causes.Length == 0 ? null : $"{group.Name}: {causes}", needsPeers);
    }

    private static async Task<Finding> CheckAsync(HostedDocument document, CancellationToken timeout)
    {
        await ((Task)document.GetAsync(timeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (string name, string? fault) = (document.Name, document.Fault?.Reason);
        return document.Opening.IsCompletedSuccessfully && fault is null
            ? new(name, true, null)
            : new(name, false, $"{name}: {fault ?? "the document is not open yet"}", fault is null);
    }

    /// <summary>A range's group that has not formed belongs to a move in progress, and holds no keys yet.</summary>
    private IEnumerable<Task<Finding>> Check(
        Engine engine, ShardedStore store, uint[] up, CancellationToken timeout) =>
        engine.Groups.Where(group => group.Name.StartsWith($"{store.Name}@", StringComparison.Ordinal)
                && (group.Name == MapOf(store) || group.Members is { Epoch: > 0, IsRemoved: false }))
            .Select(group => CheckAsync(MapOf(store), group, timeout))
            .Append(CheckMapAsync(store, up, engine.Host.Options.GridFailures >= 0, timeout));

    private static async Task<Finding> CheckMapAsync(
        ShardedStore store, uint[] up, bool isGrid, CancellationToken timeout)
    {
        Task<MapResult> read = store.GetMapAsync(timeout);
        await ((Task)read).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        MapResult? map = read.IsCompletedSuccessfully ? await read.ConfigureAwait(false) : null;
        if (map?.Outcome != MapOutcome.Completed)
        {
            string cause = map?.Refusal.ToString() ?? "the map cannot be read";
            return new(MapOf(store), false, $"{store.Name}: {cause}", true);
        }

        // A read decides: the map still lists replicas that a forced recovery removed, and not every replica is a peer.
        (RangeAssignment Range, Task Read)[] probes = [.. map.Map.Ranges
            .Where(range => range.Replicas.Count(up.Contains)
                <= (isGrid ? range.Replicas.Count - 1 : range.Replicas.Count / 2))
            .Select(range => (range, store.GetAsync(range.Range.Start, timeout).AsTask()))];
        await Task.WhenAll(probes.Select(static it => it.Read)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string lost = string.Join(", ", probes.Where(static it => !it.Read.IsCompletedSuccessfully)
            .Select(static it => $"{it.Range.Range} on replicas [{string.Join(", ", it.Range.Replicas)}]"));
        return new(MapOf(store), true, lost.Length == 0 ? null
            : $"{store.Name}: no quorum answers for {lost}. Start them, or restore a backup if all are lost")
        {
            Ranges = map.Map.Ranges,
        };
    }

    /// <param name="Owner">The name under which <see cref="Rollout"/> lists it.</param>
    /// <param name="NeedsPeers">It is waiting for other replicas, rather than faulted or catching up.</param>
    private sealed record Finding(string Owner, bool Serves, string? Cause, bool NeedsPeers = false)
    {
        internal IReadOnlyList<RangeAssignment> Ranges { get; init; } = [];
    }
}
