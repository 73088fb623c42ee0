using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The operator's side of the map: it records a change and watches the mover carry it out.</summary>
internal sealed class MapClient(IReplicaPort port, StoreRouter router, StoreSettings settings)
{
    private const int PollMs = 20;

    /// <summary>Returns the keys to move, and their group or 0 for a new one; or null if the request is invalid.
    /// </summary>
    private delegate (KeyRange Range, uint Group)? Plan(RangeTable<uint> owners);

    internal static bool IsValid(KeyRange range) =>
        !range.IsEmpty && int.Max(range.Start.Length, range.End?.Length ?? 0) <= StoreLimits.KeyBytesMax;

    internal async Task<MapResult> GetAsync(CancellationToken cancellationToken)
    {
        MapState? map = await ReadAsync(port.Time.GetTimestamp(), cancellationToken).ConfigureAwait(false);
        return map is { OutdatedBy: 0 } ? new(MapOutcome.Completed, new RangeMap(map)) : Unreadable(map);
    }

    internal Task<MapResult> SplitAsync(
        StoreKey key, ulong expectedVersion, uint[]? replicas, CancellationToken cancellationToken) =>
        ChangeAsync(
            expectedVersion,
            owners => owners.RangeOf(owners.IndexOf(key)) is var range && range.Start != key
                ? (range with { Start = key }, 0)
                : null,
            $"A range must be split at a key of at most {StoreLimits.KeyBytesMax} bytes that is not its start.",
            replicas,
            cancellationToken);

    internal Task<MapResult> MergeAsync(StoreKey key, ulong expectedVersion, CancellationToken cancellationToken) =>
        ChangeAsync(
            expectedVersion,
            owners => owners.IndexOf(key) is > 0 and var index && owners.RangeOf(index).Start == key
                ? (owners.RangeOf(index), owners[index - 1])
                : null,
            "Two ranges must be merged at the key where the second starts.",
            null,
            cancellationToken);

    /// <param name="group">An existing group, or 0 for a new one on <paramref name="replicas"/>.</param>
    internal Task<MapResult> MoveAsync(
        KeyRange range, uint group, uint[]? replicas, ulong expectedVersion, CancellationToken cancellationToken) =>
        ChangeAsync(
            expectedVersion,
            _ => (range, group),
            $"A range must start before it ends, with keys of at most {StoreLimits.KeyBytesMax} bytes.",
            replicas,
            cancellationToken);

    internal async Task<MapResult> CancelAsync(CancellationToken cancellationToken)
    {
        long start = port.Time.GetTimestamp();
        MapState? map = await ReadAsync(start, cancellationToken).ConfigureAwait(false);
        return map switch
        {
            not { OutdatedBy: 0 } => Unreadable(map),
            { Move: { } move } => await RunAsync(
                move.Id, MapCommands.Stop(move.Id, StoreRefusalCode.Cancelled), map, start, cancellationToken)
                .ConfigureAwait(false),
            _ => new MapResult(MapOutcome.Completed, new RangeMap(map)),
        };
    }

    private static MapResult Refused(MapState? map, StoreRefusalCode code, string? message = null) =>
        new(MapOutcome.Refused, new RangeMap(map), new StoreRefusal(code, message ?? Explain(code)));

    private static string Explain(StoreRefusalCode code) => code switch
    {
        StoreRefusalCode.VersionChanged => "The map is not at the expected version. Check the new map and try again.",
        StoreRefusalCode.MoveInProgress => "Another move has not finished. Wait for it, or cancel it.",
        StoreRefusalCode.RangesOverlap => "The range overlaps several ranges of the map. Move each part by itself.",
        StoreRefusalCode.InvalidTarget => "The target must be a group of the map that does not own the range yet.",
        StoreRefusalCode.MapFull => $"The map would exceed {MapState.MaxRanges} ranges, {MapState.MaxBytes} bytes or "
            + "its group IDs. Merge some ranges.",
        StoreRefusalCode.MapOutdated => "The map is older than the data groups, so it can no longer be used. Keys "
            + "are still served. Back the store up and restore it, which gives it a new map.",
        StoreRefusalCode.Cancelled => "The move was cancelled. Move the remaining keys again if you need to.",
        StoreRefusalCode.StoreFull =>
            "The target group or the memory of one of its replicas is full. Move the remaining keys to another group.",
        _ => "The map's group did not answer. Check that a quorum of its replicas has opened the store, and that "
            + "every replica of a new store has been up once.",
    };

    private MapResult Unreadable(MapState? map) => router.IsClosed
        ? new MapResult(MapOutcome.Refused, new RangeMap(null), StoreRefusal.Closed)
        : Refused(null, map is null ? StoreRefusalCode.Unavailable : StoreRefusalCode.MapOutdated);

    private bool HasTime(long start) => !router.IsClosed && port.Time.GetElapsedTime(start) < settings.Options.Timeout;

    private async Task<MapState?> ReadAsync(long start, CancellationToken cancellationToken)
    {
        do
        {
            MapState? map = await router.ReadMapAsync(cancellationToken).ConfigureAwait(false);
            if (map is { IsCreated: true } or { OutdatedBy: > 0 })
            {
                return map;
            }

            await router.DelayAsync(PollMs, cancellationToken).ConfigureAwait(false);
        }
        while (HasTime(start));
        return null;
    }

    private async Task<MapResult> ChangeAsync(
        ulong expectedVersion, Plan plan, string invalid, uint[]? replicas, CancellationToken cancellationToken)
    {
        long start = port.Time.GetTimestamp();

        // The survey precedes the read, so that a rolled-back map is noticed before it changes anything.
        uint[] running = await router.SurveyAsync(cancellationToken).ConfigureAwait(false);
        MapState? map = await ReadAsync(start, cancellationToken).ConfigureAwait(false);
        if (map is not { OutdatedBy: 0 })
        {
            return Unreadable(map);
        }

        if (map.Version != expectedVersion || map.HasWork)
        {
            bool isCurrent = map.Version == expectedVersion;
            return Refused(map, isCurrent ? StoreRefusalCode.MoveInProgress : StoreRefusalCode.VersionChanged);
        }

        if (plan(map.Owners) is not var (range, group) || !IsValid(range))
        {
            return Refused(map, StoreRefusalCode.InvalidRange, invalid);
        }

        (uint[] hosts, MapResult? refused) = group != 0
            ? ([], null)
            : await PlaceAsync(map, replicas, running, start, cancellationToken).ConfigureAwait(false);
        refused ??= await CheckSourceAsync(map, range, start, cancellationToken).ConfigureAwait(false);
        UInt128 id = port.NewId();
        return refused ?? await RunAsync(
            id, MapCommands.Begin(id, expectedVersion, range, new(group, hosts)), map, start, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>A move that cannot start would keep all others from starting.</summary>
    private async Task<MapResult?> CheckSourceAsync(
        MapState map, KeyRange range, long start, CancellationToken cancellationToken)
    {
        while (map.Owners.ValueOf(range) is { } source
            && !await router.HasQuorumAsync(source, cancellationToken).ConfigureAwait(false))
        {
            // Another change may have emptied and deleted the group.
            MapState latest = await router.ReadMapAsync(cancellationToken).ConfigureAwait(false) ?? map;
            if (latest.Version > map.Version)
            {
                return Refused(latest, StoreRefusalCode.VersionChanged);
            }

            if (!HasTime(start))
            {
                return Refused(map, StoreRefusalCode.Unavailable, $"The group that holds {range} did not answer. "
                    + $"Start a majority of its replicas [{string.Join(", ", map.Groups[source].Replicas)}].");
            }

            await router.DelayAsync(5 * PollMs, cancellationToken).ConfigureAwait(false);
        }

        return null;
    }

    /// <summary>A new group forms only once all its replicas have met, so they must be running.</summary>
    private async Task<(uint[] Hosts, MapResult? Refused)> PlaceAsync(
        MapState map, uint[]? wanted, uint[] running, long start, CancellationToken cancellationToken)
    {
        if (wanted is not null && !(Placement.IsValid(wanted) && wanted.All(port.Replicas.Contains)))
        {
            return ([], Refused(map, StoreRefusalCode.InvalidTarget, $"A group needs 1 to {Placement.MaxReplicas} "
                + $"distinct replicas of the cluster ({string.Join(", ", port.Replicas)})."));
        }

        // A machine may host ranges without being a member of the other groups, unless it was retired from them.
        List<uint> candidates = [.. wanted ?? port.Members];
        foreach (uint other in wanted is null ? running.Except(port.Members) : [])
        {
            GroupReply reply = await port.CallAsync(other, new(CallKind.IsJoining), cancellationToken)
                .ConfigureAwait(false);
            candidates.AddRange(reply.Outcome == GroupOutcome.Applied ? [other] : []);
        }

        int count = wanted?.Length ?? settings.SizeAmong(candidates.Count);
        HashSet<uint> seen = [.. running];
        while (true)
        {
            ZoneLayout zones = await ZoneLayout.LearnAsync(port, [.. seen], cancellationToken).ConfigureAwait(false);
            uint[] hosts = zones.Choose(
                seen.Intersect(candidates).Order(), count, map.Groups.Values.Select(static it => it.Replicas));
            if (hosts.Length == count)
            {
                return (hosts, null);
            }

            if (!HasTime(start))
            {
                return ([], Refused(map, StoreRefusalCode.Unavailable, $"The new group needs {count} running "
                    + $"replicas, but only [{string.Join(", ", hosts)}] answered. Start the others or choose others."));
            }

            await router.DelayAsync(5 * PollMs, cancellationToken).ConfigureAwait(false);
            seen.UnionWith(await router.SurveyAsync(cancellationToken).ConfigureAwait(false));
        }
    }

    /// <summary>Proposes a command about a move until the map answers, then waits for the move to end.</summary>
    private async Task<MapResult> RunAsync(
        UInt128 id, ReadOnlyMemory<byte> command, MapState map, long start, CancellationToken cancellationToken)
    {
        bool mayHaveRun = false;
        Refusal cause = default;
        do
        {
            GroupReply reply = await router.ProposeToMapAsync(command, cancellationToken).ConfigureAwait(false);
            if (reply is { Outcome: GroupOutcome.Applied, Payload.Length: 1 })
            {
                var code = (StoreRefusalCode)reply.Payload.Span[0];
                if (code == StoreRefusalCode.None)
                {
                    router.WakeReplicas();
                    return await WaitAsync(id, map, cancellationToken).ConfigureAwait(false);
                }

                MapState? latest = await ReadAsync(start, cancellationToken).ConfigureAwait(false);
                return Refused(latest is { OutdatedBy: > 0 } ? null : latest ?? map, code);
            }

            mayHaveRun |= reply.Outcome == GroupOutcome.Unknown;
            cause = StoreRefusal.Latest(cause, reply.Refusal);
            await router.DelayAsync(PollMs, cancellationToken).ConfigureAwait(false);
        }
        while (HasTime(start));
        MapResult result = mayHaveRun ? new MapResult(MapOutcome.Unknown, new RangeMap(map)) : Unreadable(null);
        return result with { Refusal = result.Refusal.Because(cause, "The map's group did not record the change.") };
    }

    private async Task<MapResult> WaitAsync(UInt128 id, MapState map, CancellationToken cancellationToken)
    {
        for (long progress = port.Time.GetTimestamp(); HasTime(progress);)
        {
            await router.DelayAsync(PollMs, cancellationToken).ConfigureAwait(false);
            MapState next = await router.ReadMapAsync(cancellationToken).ConfigureAwait(false) ?? map;
            if (next.OutdatedBy != 0)
            {
                return Unreadable(next) with { Outcome = MapOutcome.Stopped };
            }

            if (next.ResultOf(id) is { } stop)
            {
                return stop == StoreRefusalCode.None
                    ? new MapResult(MapOutcome.Completed, new RangeMap(next))
                    : Refused(next, stop) with { Outcome = MapOutcome.Stopped };
            }

            progress = next.Version > map.Version ? port.Time.GetTimestamp() : progress;
            map = next;
        }

        return new MapResult(MapOutcome.InProgress, new RangeMap(map));
    }
}
