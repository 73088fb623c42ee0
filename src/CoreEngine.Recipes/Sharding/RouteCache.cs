using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Threading;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The replicas of a group, and the one to try next.</summary>
internal sealed class GroupHosts(IReadOnlyList<uint> replicas, uint self)
{
    private uint _preferred = replicas.Contains(self) ? self : replicas[(int)(self % (uint)replicas.Count)];

    /// <summary>Where to go on if this replica fails. <see cref="PreferSelf"/> comes more often than a call times out,
    /// and must not lead every call back to the same silent replica.</summary>
    private volatile uint _afterRemoteFailure;

    internal IReadOnlyList<uint> Replicas => replicas;

    internal int Count => replicas.Count;

    internal uint Preferred => Volatile.Read(ref _preferred);

    internal bool Is(IEnumerable<uint> others) => replicas.SequenceEqual(others);

    /// <summary>Concurrent failures at one replica skip only that one.</summary>
    internal void Skip(uint failed)
    {
        uint next = replicas.SkipWhile(replica => replica != failed).Skip(1).FirstOrDefault(replicas[0]);
        if (failed != self)
        {
            _afterRemoteFailure = next;
        }
        else if (_afterRemoteFailure is not 0 and var remembered && remembered != self)
        {
            next = remembered;
        }

        _ = Interlocked.CompareExchange(ref _preferred, next, failed);
    }

    /// <summary>The engine batches what it forwards, which a call to another replica does not.</summary>
    internal void PreferSelf() => Volatile.Write(ref _preferred, self);

    /// <summary>A remote follower would only forward to the leader.</summary>
    internal void Follow(uint answered, uint leader)
    {
        if (answered != self && answered != leader && replicas.Contains(leader))
        {
            _ = Interlocked.CompareExchange(ref _preferred, leader, answered);
        }
    }
}

/// <summary>The latest known owner of each key, learned from the map and from the data groups themselves.</summary>
internal sealed class RouteCache(uint self)
{
    private readonly Lock _lock = new();
    private volatile RangeTable<(uint Group, ulong Version)> _routes = RangeTable<(uint, ulong)>.Empty;
    private volatile ImmutableDictionary<uint, GroupHosts> _hosts = ImmutableDictionary<uint, GroupHosts>.Empty;
    private ulong _mapVersion;
    private ulong _highestVersion;
    private volatile uint _highestGroup;

    /// <summary>The map has committed at least this version.</summary>
    internal ulong HighestVersion => Volatile.Read(ref _highestVersion);

    /// <summary>The map has created a data group with this ID; 0 if no group has reported its state.</summary>
    internal uint HighestGroup => _highestGroup;

    internal Route Locate(StoreKey key)
    {
        RangeTable<(uint Group, ulong Version)> routes = _routes;
        int index = routes.IndexOf(key);
        return new Route(routes[index].Group, routes.RangeOf(index));
    }

    internal GroupHosts? HostsOf(uint group) => _hosts.GetValueOrDefault(group);

    internal void Observe(ulong version)
    {
        lock (_lock)
        {
            Volatile.Write(ref _highestVersion, ulong.Max(_highestVersion, version));
        }
    }

    internal void Learn(MapState map)
    {
        lock (_lock)
        {
            Observe(map.Version);
            if (map.Version > _mapVersion)
            {
                _mapVersion = map.Version;
                Learn(map.Owners, map.Version, map.Groups.Values);
                HashSet<uint> routed = [.. _routes.Ranges.Select(static range => range.Value.Group)];
                _hosts = _hosts.RemoveRange(_hosts.Keys.Where(
                    group => group < map.NextGroup && !map.Groups.ContainsKey(group) && !routed.Contains(group)));
            }
        }
    }

    /// <summary>A group's own state is as recent as the map version after that of its latest transfer.</summary>
    internal void Learn(GroupState group)
    {
        lock (_lock)
        {
            Transfer transfer = group.Transfer;
            Observe(transfer.Version);
            _highestGroup = uint.Max(_highestGroup, group.Self.Group);
            if (transfer.Version >= _mapVersion)
            {
                Learn(group.Owned, transfer.Version + 1, [group.Self, transfer.Target]);
            }
        }
    }

    private void Learn(RangeTable<uint> owners, ulong version, IEnumerable<Placement> groups)
    {
        foreach (Placement group in groups.Where(group => group.Replicas.Length > 0 && HostsOf(group.Group) is null))
        {
            _hosts = _hosts.Add(group.Group, new GroupHosts(group.Replicas, self));
        }

        _routes = _routes.Combine(
            owners, (known, owner) => owner != 0 && version > known.Version ? (owner, version) : known);
    }
}
