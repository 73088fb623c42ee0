using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Moves ranges, one at a time, until they suit a change of the cluster's machines.</summary>
/// <remarks>It has no state: each step follows from the map.</remarks>
internal sealed class RangePlacer(IReplicaPort port, StoreRouter router, MapClient client, StoreSettings settings)
{
    /// <inheritdoc cref="IGroupOwner.MoveGroupsAsync"/>
    internal async Task<string?> StepAsync(
        ReplicaChange change,
        IReadOnlyList<uint> members,
        IReadOnlySet<uint> degraded,
        bool isCheck,
        CancellationToken cancellationToken)
    {
        uint[] added = [.. change.Add.Select(static peer => peer.Replica)];
        uint[] running = await router.SurveyAsync(cancellationToken).ConfigureAwait(false);
        MapResult read = await client.GetAsync(cancellationToken).ConfigureAwait(false);
        if (read.Outcome != MapOutcome.Completed)
        {
            return $"the map cannot be read: {read.Refusal}";
        }

        RangeMap map = read.Map;
        ZoneLayout zones = await ZoneLayout.LearnAsync(port, running, cancellationToken).ConfigureAwait(false);
        uint[] candidates = [.. members.Intersect(isCheck ? running.Concat(added) : running)];
        RangeAssignment? next = map.Ranges.Where(Moves).MinBy(range => range.Replicas.Any(running.Contains))
            ?? Spread(map, added.Intersect(candidates), candidates, zones);
        if (map.Moving is { } moving && !isCheck)
        {
            // A target that lacks a replica may never have formed.
            return moving.Replicas.Except(members).Except(running).Any()
                ? await RunAsync(client.CancelAsync, "cancelling a move", cancellationToken).ConfigureAwait(false)
                : Describe(map, moving.Range, moving.Replicas);
        }

        if (next is null)
        {
            return null;
        }

        uint[] hosts = zones.Choose(
            candidates.OrderBy(id => !next.Replicas.Contains(id)),
            SizeOf(next),
            map.Ranges.Where(range => range != next).Select(static range => range.Replicas.ToArray()));
        string? obstacle = FindObstacle(next, running, hosts, SizeOf(next));
        return obstacle is not null || isCheck ? obstacle : await RunAsync(
            stop => client.MoveAsync(next.Range, 0, hosts, map.Version, stop),
            Describe(map, next.Range, hosts),
            cancellationToken).ConfigureAwait(false);

        bool IsLeaving(uint id) => !members.Contains(id) && (change.Remove.Contains(id) || !running.Contains(id));

        int SizeOf(RangeAssignment range) => int.Min(
            members.Count, int.Max(range.Replicas.Count, added.Length > 0 ? settings.SizeAmong(members.Count) : 0));

        bool Moves(RangeAssignment range) =>
            degraded.Contains(range.Group) || range.Replicas.Any(IsLeaving) || range.Replicas.Count < SizeOf(range);
    }

    /// <inheritdoc cref="IGroupOwner.FindLossAsync"/>
    internal async Task<string?> FindLossAsync(IReadOnlySet<uint> surviving, CancellationToken cancellationToken)
    {
        const string Remedy = "restore a backup, or start a replica that still has it";
        MapResult read = await client.GetAsync(cancellationToken).ConfigureAwait(false);
        if (read.Outcome != MapOutcome.Completed)
        {
            return $"the map cannot be read ({read.Refusal}). If that lasts, {Remedy}";
        }

        string lost = string.Join(", ", read.Map.Ranges.Where(range => !surviving.Contains(range.Group))
            .Select(static range => $"{range.Range} on replicas [{string.Join(", ", range.Replicas)}]"));
        return lost is "" ? null
            : $"no running replica has the range {lost}. Copy what you need from the other ranges and {Remedy}";
    }

    private static string Describe(RangeMap map, KeyRange range, IEnumerable<uint> target) =>
        $"moving {range} to replicas [{string.Join(", ", target)}], at map version {map.Version}";

    private static string? FindObstacle(RangeAssignment range, uint[] running, uint[] hosts, int size) =>
        !range.Replicas.Any(running.Contains)
            ? $"no replica of the range {range.Range} is running. Start one, or restore a backup"
            : hosts.Length < size
            ? $"the range {range.Range} needs {size} running replicas to move to, but there are only "
                + $"[{string.Join(", ", hosts)}]. Start the others, or retire them in the same call"
            : null;

    /// <summary>Waits only briefly for a change of the map, so that a long move is reported as it advances.</summary>
    private async Task<string> RunAsync(
        Func<CancellationToken, Task<MapResult>> call, string what, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1), port.Time);
        using var step = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            MapResult result = await call(step.Token).ConfigureAwait(false);
            return result.Outcome == MapOutcome.Completed ? what : $"{what}: {result}";
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return what;
        }
    }

    /// <summary>Finds a range in which a newcomer should replace a replica: for a better spread over zones, or for an
    /// equal one if that replica has at least two ranges more. Each such move is an improvement, so they end.</summary>
    private static RangeAssignment? Spread(RangeMap map, IEnumerable<uint> added, uint[] candidates, ZoneLayout zones)
    {
        ILookup<uint, uint> load = map.Ranges.SelectMany(static range => range.Replicas).ToLookup(static id => id);
        return map.Ranges.FirstOrDefault(range => range.Replicas.All(candidates.Contains)
            && added.Except(range.Replicas).Any(id => range.Replicas.Any(old => Improves(range, old, id))));

        bool Improves(RangeAssignment range, uint old, uint newcomer)
        {
            uint[] others = [.. range.Replicas.Except([old])];
            int order = zones.Crowding(newcomer, others).CompareTo(zones.Crowding(old, others));
            return order < 0 || (order == 0 && load[old].Count() > load[newcomer].Count() + 1);
        }
    }
}
