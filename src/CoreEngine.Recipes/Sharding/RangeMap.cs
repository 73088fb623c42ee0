using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Serialization;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A range of keys and the data group that holds it.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Group">The engine's ID of the group.</param>
/// <param name="Replicas">The replicas that host the group.</param>
public sealed record RangeAssignment(KeyRange Range, uint Group, IReadOnlyList<uint> Replicas);

/// <summary>One version of the map from key ranges to data groups.</summary>
public sealed class RangeMap
{
    private readonly RangeTable<uint> _owners;

    internal RangeMap(MapState? map)
    {
        _owners = map?.Owners ?? RangeTable<uint>.Empty;
        Version = map?.Version ?? 0;
        Ranges = map is null
            ? []
            : [.. Enumerable.Range(0, _owners.Count).Select(index => Assign(_owners.RangeOf(index), _owners[index]))];
        Moving = map?.Move is { } move ? Assign(move.Remaining, move.Target) : null;

        RangeAssignment Assign(KeyRange range, uint group) => new(range, group, [.. map!.Groups[group].Replicas]);
    }

    /// <summary>The version, which rises with every step of a split, merge or move.</summary>
    public ulong Version { get; }

    /// <summary>The ranges in order of their keys. They cover every key once.</summary>
    public IReadOnlyList<RangeAssignment> Ranges { get; }

    /// <summary>The keys that are still to be moved and their target, or null if nothing is moving.</summary>
    public RangeAssignment? Moving { get; }

    /// <summary>Returns the range that contains a key.</summary>
    public RangeAssignment Find(StoreKey key) => Ranges[_owners.IndexOf(key)];
}

/// <summary>The outcome of reading or changing the map.</summary>
public enum MapOutcome
{
    /// <summary>The map's group did not answer in time, and the change may or may not begin. Read the map.</summary>
    Unknown = 0,

    /// <summary>The map was read, or the change is complete.</summary>
    Completed = 1,

    /// <summary>Nothing changed.</summary>
    Refused = 2,

    /// <summary>The change has begun, but made no progress within the timeout. It continues when it can.</summary>
    InProgress = 3,

    /// <summary>The change ended early. The keys that had moved stay with the target, and the rest with the source.
    /// </summary>
    Stopped = 4,
}

/// <summary>The result of reading or changing the map.</summary>
/// <param name="Outcome">What happened.</param>
/// <param name="Map">The latest version that the call read linearizably.</param>
/// <param name="Refusal">The reason, if the outcome is Refused or Stopped.</param>
public sealed record MapResult(MapOutcome Outcome, RangeMap Map, StoreRefusal Refusal = default) : IJsonOnSerializing
{
    private readonly RangeMap _map = Map;

    /// <summary>The latest version that the call read linearizably. A change that failed can have one too.</summary>
    /// <exception cref="InvalidOperationException">The call could not read the map. The message says why.</exception>
    public RangeMap Map { get => HasMap ? _map : throw Failure(); init => _map = value; }

    /// <summary>Whether the call read the map. It is always true if the outcome is Completed.</summary>
    public bool HasMap => _map.Version != 0;

    /// <summary>Returns this result if the outcome is Completed.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public MapResult EnsureSuccess() => Outcome == MapOutcome.Completed ? this : throw Failure();

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();

    /// <summary>Formats the outcome with the version and the reason.</summary>
    public override string ToString() =>
        $"{Outcome} at version {_map.Version}" + (Refusal.Code == StoreRefusalCode.None ? "" : $" ({Refusal})");

    private InvalidOperationException Failure() => new(ToString());
}
