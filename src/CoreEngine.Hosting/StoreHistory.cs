using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Hosting;

/// <summary>A store's ranges as its map assigns them. Those that are here are also histories of their own.</summary>
internal sealed class StoreHistory(Engine engine, ShardedStore store) : IHistory
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(50);

    public uint? Id => null;

    public string Name => store.Name;

    public string Declaration => $"{store.Name}@map";

    public bool HoldsData => false;

    public EngineFault? Fault => null;

    public IEnumerable<string> Problems => store.Problems;

    /// <summary>The map, and the ranges that list this data directory. A replica that lost its disk is no copy.
    /// </summary>
    internal IEnumerable<Group> LocalGroups => engine.Groups.Where(group => group.Name == Declaration
        || (group.Name.StartsWith($"{store.Name}@", StringComparison.Ordinal) && !group.Members.IsRemoved
            && !group.Runtime.IsClosing && group.Runtime.Context.IsListed));

    public async Task<Finding> ProbeAsync(CancellationToken timeout)
    {
        for (Finding? missing = null; ;)
        {
            Task<MapResult> read = store.GetMapAsync(timeout);
            await ((Task)read).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            MapResult? map = read.IsCompletedSuccessfully ? await read.ConfigureAwait(false) : null;
            if (map?.Outcome != MapOutcome.Completed)
            {
                return missing ?? new(false, map?.Refusal.ToString() ?? "the map cannot be read", NeedsPeers: true);
            }

            missing = FindMissing(map.Map);
            if (missing is null || timeout.IsCancellationRequested)
            {
                return missing ?? await ProbeRemoteAsync(map.Map, timeout).ConfigureAwait(false);
            }

            // The groups follow the map with a delay, as during a move.
            await Ambient.Delay(RetryPause, timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>The ranges' groups answer for themselves.</summary>
    public ValueTask<string?> FindLackAsync(IReadOnlyDictionary<uint, int> holders, CancellationToken timeout) =>
        default;

    private Finding? FindMissing(RangeMap map)
    {
        uint self = engine.Replica;
        RangeAssignment? range = map.Ranges.Where(it => it.Replicas.Contains(self))
            .ExceptBy(LocalGroups.Select(static it => it.Number), static it => it.Group).FirstOrDefault();
        return range is null ? null : new(
            false,
            $"this replica does not hold its range {range.Range} yet. If it lost its disk and no change is pending, "
            + $"run 'coreengine admin replace {self} {self} ADDRESS'",
            NeedsPeers: true);
    }

    /// <summary>Only a read shows that a range exists. One that is lost elsewhere leaves this replica ready for the
    /// other keys.</summary>
    private async Task<Finding> ProbeRemoteAsync(RangeMap map, CancellationToken timeout)
    {
        IEnumerable<uint> served = store.GetLocalRanges().Where(static it => it.Ranges.Count > 0)
            .Select(static it => it.Group);
        (RangeAssignment Range, Task Read)[] probes = [.. map.Ranges.ExceptBy(served, static it => it.Group)
            .Select(range => (range, store.GetAsync(range.Range.Start, timeout).AsTask()))];
        await Task.WhenAll(probes.Select(static it => it.Read)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string lost = string.Join(", ", probes.Where(static it => !it.Read.IsCompletedSuccessfully)
            .Select(static it => $"{it.Range.Range} on replicas [{string.Join(", ", it.Range.Replicas)}]"));
        string? cause = lost.Length == 0 ? null
            : $"no quorum answers for {lost}. Start them, or restore a backup if all are lost";
        return new(true, cause)
        {
            RemoteHolders = [.. map.Ranges.Select(static it => it.Replicas).Where(it => !it.Contains(engine.Replica))],
        };
    }
}
