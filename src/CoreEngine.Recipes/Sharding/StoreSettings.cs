using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Validated options, with their defaults filled in.</summary>
internal sealed record StoreSettings
{
    internal const int MaxNameBytes = 32;

    /// <summary>Follows the store's name in the name of a restored group that has not been opened.</summary>
    internal const string RestoredSuffix = "@*";

    /// <summary>The engine keeps the highest IDs for its own groups.</summary>
    private const uint MaxMapGroup = 0xFF00_0000;

    /// <param name="exists">The store has been created, so the options may name replicas that have left since.</param>
    /// <param name="isRestored">Likewise, except that the map's group is still to form on its replicas.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid.</exception>
    internal StoreSettings(
        string name,
        ShardedStoreOptions options,
        IReadOnlyList<uint> replicas,
        bool exists = false,
        bool isRestored = false)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        byte[] utf8 = System.Text.Encoding.UTF8.GetBytes(name);
        if (utf8.Length > MaxNameBytes || name.Contains('@', StringComparison.Ordinal))
        {
            throw new ArgumentException($"A store's name has at most {MaxNameBytes} bytes and no '@'.", nameof(name));
        }

        Name = name;
        Options = options;
        MapGroup = options.MapGroup ?? 0x8000_0000 + ((uint)(ShardingWire.Hash(utf8) % 2000) * MapState.GroupIds);
        MapReplicas = [.. options.MapReplicas ?? replicas];
        SliceBytes = options.SliceBytes;
        Require(MapGroup is > 0 and <= MaxMapGroup, nameof(options.MapGroup), $"must be from 1 to {MaxMapGroup}");
        Require(SliceBytes is >= 1024 and <= 64 << 20, nameof(options.SliceBytes), "must be from 1 KiB to 64 MiB");
        Require(options.Snapshots is not null, nameof(options.Snapshots), "must not be null");
        Require(
            options.Timeout > TimeSpan.Zero && options.Timeout <= TimeSpan.FromDays(1),
            nameof(options.Timeout),
            "must be positive and at most a day");
        ValidateClockBound(options);
        Require(
            options.ReplicasPerGroup is null or (> 0 and <= Placement.MaxReplicas)
                && (exists || isRestored || !(options.ReplicasPerGroup > replicas.Count)),
            nameof(options.ReplicasPerGroup),
            $"must be from 1 to {Placement.MaxReplicas}, and at most the cluster's {replicas.Count} replicas");
        Require(
            MapReplicas.Count > 0 && MapReplicas.Distinct().Count(IsKnown) == MapReplicas.Count,
            nameof(options.MapReplicas),
            $"must be distinct replicas of the cluster ({string.Join(", ", replicas)})");
        Starts = Validate(
            options.InitialRanges is { Count: > 0 } ranges ? ranges : [new(KeyRange.All)],
            replica => isRestored || IsKnown(replica));
        Require(
            MapCommands.Create(Place(Starts, replicas, ZoneLayout.None)).Length <= MapState.MaxBytes / 2,
            nameof(options.InitialRanges),
            $"needs more than {MapState.MaxBytes / 2} bytes; use fewer ranges or shorter keys");

        bool IsKnown(uint replica) => exists || replicas.Contains(replica);
    }

    internal string Name { get; }

    internal ShardedStoreOptions Options { get; }

    internal uint MapGroup { get; }

    internal IReadOnlyList<uint> MapReplicas { get; }

    internal int SliceBytes { get; init; }

    /// <summary>With one oversized item on top, a chunk still fits in a command.</summary>
    internal int ChunkBytes { get; init; } = DataMachine.MaxChunkBytes;

    /// <summary>Of each data group. Only tests lower them.</summary>
    internal StoreLimits? Limits { get; init; }

    /// <summary>The first keys of the initial ranges, in order.</summary>
    internal IReadOnlyList<StoreKey> Starts { get; }

    /// <summary>The size of a group whose replicas the store picks from so many.</summary>
    internal int SizeAmong(int replicas) => int.Clamp(replicas, 1, Options.ReplicasPerGroup ?? 3);

    /// <summary>Places new or restored ranges: as the options do if they can, or by zone and load.</summary>
    internal List<(StoreKey Start, uint[] Replicas)> Place(
        IEnumerable<StoreKey> starts, IReadOnlyList<uint> replicas, ZoneLayout zones)
    {
        List<(StoreKey Start, uint[] Replicas)> layout = [];
        foreach (StoreKey start in starts)
        {
            IReadOnlyList<uint>? wanted =
                Options.InitialRanges?.FirstOrDefault(it => it.Range.Contains(start))?.Replicas;
            layout.Add((start, wanted?.All(replicas.Contains) == true
                ? [.. wanted.Order()]
                : zones.Choose(replicas, SizeAmong(replicas.Count), layout.Select(static it => it.Replicas))));
        }

        return layout;
    }

    private static void Require(bool condition, string option, string error)
    {
        if (!condition)
        {
            throw new ArgumentException($"{nameof(ShardedStoreOptions)}.{option} {error}.", option);
        }
    }

    private static void ValidateClockBound(ShardedStoreOptions options)
    {
        Require(
            options.MaxClockError is not { } error || (error > TimeSpan.Zero && error <= StoreLimits.ClockSkewMax / 2),
            nameof(options.MaxClockError),
            $"must be positive and at most {StoreLimits.ClockSkewMax.TotalMilliseconds / 2} ms");
        Require(
            !options.ExternalConsistency || options.MaxClockError.HasValue,
            nameof(options.ExternalConsistency),
            $"requires {nameof(options.MaxClockError)}; set it to the error that your time service guarantees");
    }

    private static StoreKey[] Validate(IReadOnlyList<InitialRange> ranges, Func<uint, bool> isKnown)
    {
        const string Option = nameof(ShardedStoreOptions.InitialRanges);
        Require(ranges.Count <= MapState.MaxRanges, Option, $"has more than {MapState.MaxRanges} ranges");
        StoreKey? end = default(StoreKey);
        foreach ((KeyRange range, IReadOnlyList<uint>? wanted) in ranges.OrderBy(static it => it.Range.Start))
        {
            int order = KeyRange.CompareEnds(range.Start, end);
            Require(MapClient.IsValid(range), Option, $"has the range {range}, which is empty or has too long a key");
            Require(order >= 0, Option, $"has the range {range}, which overlaps the one before it");
            Require(order == 0, Option, $"leaves a gap before the range {range}");
            Require(
                wanted is null || (Placement.IsValid(wanted) && wanted.All(isKnown)),
                Option,
                $"must place {range} on 1 to {Placement.MaxReplicas} distinct replicas of the cluster");
            end = range.End;
        }

        Require(end is null, Option, "leaves a gap after the last range, which must have no end");
        return [.. ranges.Select(static it => it.Range.Start).Order()];
    }
}
