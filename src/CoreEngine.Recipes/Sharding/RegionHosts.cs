using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Sends calls for a leader in another region through a host in the caller's own.</summary>
/// <remarks>That host can commit after one round trip, and the leader sees where its writers are. Thread-safe.
/// </remarks>
internal sealed class RegionHosts(IReplicaPort port)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(1);

    /// <summary>A host can be reachable and still be cut off from its leader.</summary>
    private static readonly TimeSpan AvoidedFor = TimeSpan.FromSeconds(10);

    private volatile Neighbours? _known;

    internal uint Choose(IReadOnlyList<uint> hosts, uint leader)
    {
        uint[] near = Current();
        return near is [] || near.Contains(leader) ? leader : hosts.Intersect(near).FirstOrDefault(leader);
    }

    internal void Avoid(uint failed)
    {
        if (_known?.Replicas is { } near && near.Contains(failed))
        {
            _known = new([.. near.Except([failed])], port.Time.GetTimestamp(), AvoidedFor);
        }
    }

    private uint[] Current()
    {
        if (_known is { } known && port.Time.GetElapsedTime(known.Since) < known.Lifetime)
        {
            return known.Replicas;
        }

        var zones = new ZoneLayout(port.Zones);
        uint[] near = [.. zones.NeighboursOf(port.Replica).Where(id => port.RoundTripTo(id) is not null)];
        _known = new(near, port.Time.GetTimestamp(), Lifetime);
        return near;
    }

    private sealed record Neighbours(uint[] Replicas, long Since, TimeSpan Lifetime);
}
