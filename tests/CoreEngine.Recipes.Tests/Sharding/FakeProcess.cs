using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>One run of a replica or of a client, with the real router. After a kill, none of its code continues.
/// </summary>
internal sealed class FakeProcess : IReplicaPort
{
    private readonly FakeCluster _cluster;
    private DataMachine[] _copies = [];
    private long _copiedAt;

    internal FakeProcess(FakeCluster cluster, uint id)
    {
        _cluster = cluster;
        Replica = id;
        Clock = new FakeClock(cluster.Scheduler);
        Router = new StoreRouter(this, cluster.Settings.MapGroup, cluster.Settings.MapReplicas);
        Map = new MapClient(this, Router, cluster.Settings);
    }

    public uint Replica { get; }

    public IReadOnlyList<uint> Replicas => _cluster.Replicas;

    /// <summary>By default only its own, as in a new cluster.</summary>
    public IReadOnlyDictionary<uint, string> Zones =>
        Replicas.Zip(_cluster.Zones).Where(it => it.First == Replica).ToDictionary();

    public TimeProvider Time => Clock;

    /// <summary>Several processes may believe it at once.</summary>
    public bool LeadsMap { get; set; }

    public IReadOnlyList<GroupState> Hosted =>
        [.. _cluster.DataGroups.Where(group => group.IsOn(Replica)).Select(static group => group.Data.State)];

    public Action? Woken { get; set; }

    internal FakeClock Clock { get; }

    internal StoreRouter Router { get; }

    internal MapClient Map { get; }

    internal bool IsAlive => Clock.IsAlive;

    internal Func<uint, TimeSpan?> RoundTrips { get; set; } = static _ => TimeSpan.FromMilliseconds(1);

    /// <summary>Is added to each reply from a replica.</summary>
    internal Func<uint, TimeSpan> ReplyDelay { get; set; } = static _ => TimeSpan.Zero;

    public TimeSpan? RoundTripTo(uint replica) => RoundTrips(replica);

    public UInt128 NewId() => new((ulong)_cluster.Random.NextInt64(), (ulong)_cluster.Random.NextInt64());

    /// <summary>A group's first replica stands for its leader.</summary>
    public ulong CollectAt(uint group) => _cluster.Groups[group].Placement.Replicas[0] == Replica
        ? _cluster.Groups[group].Data.Store.State.CollectAt
        : ulong.MaxValue;

    /// <summary>The request is copied, because it may be delivered after its buffer was reused.</summary>
    public ValueTask<GroupReply> CallAsync(uint replica, GroupCall call, CancellationToken cancellationToken) =>
        new(_cluster.SendAsync(new FakeCall(this, replica, call with { Request = call.Request.ToArray() })));

    /// <summary>Gives the process copies of all data groups, which then fall behind.</summary>
    internal void CopyGroups()
    {
        _copiedAt = Clock.GetTimestamp();
        _copies = [.. _cluster.DataGroups.Select(static group =>
        {
            var copy = new DataMachine(group.Placement);
            FakeGroup.Load(copy, FakeGroup.Save(group.Machine));
            return copy;
        })];
    }

    /// <summary>Serves Local and Stale reads from the last <see cref="CopyGroups"/>.</summary>
    public ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        uint hint, StoreKey key, Read level, CancellationToken cancellationToken)
    {
        if (level.Level == ReadLevel.Linearizable && _cluster.OwnerOf(key) is { } owner && owner.IsOn(Replica))
        {
            var fresh = new ReadResult { Age = TimeSpan.Zero, Guarantee = Guarantee.LinearizableRead };
            return new(_cluster.HasQuorum(owner)
                ? new QueryResult<KeyState?>(fresh, owner.Data.Find(key))
                : new QueryResult<KeyState?>(new() { Refusal = new(RefusalCode.NoLeader) }, null));
        }

        TimeSpan age = Clock.GetElapsedTime(_copiedAt);
        bool isStale = level.Level == ReadLevel.Stale && age <= level.MaxAge;
        Guarantee label =
            isStale ? Guarantee.StaleRead(Recency.AnyVersions, (ulong)age.Ticks * 100) : Guarantee.LocalRead;
        return isStale || level.Level == ReadLevel.Local
            ? new(new QueryResult<KeyState?>(
                new() { Age = age, Guarantee = label }, Array.Find(_copies, copy => copy.Owns(key))?.Find(key)))
            : default;
    }

    public Task OpenAsync(Placement group)
    {
        FakeGroup opened = _cluster.Create(group);
        Assert.True(opened.Opened.Add(Replica), $"Replica {Replica} opened group {group.Group} twice.");
        return Task.CompletedTask;
    }

    /// <summary>A fake group exists only on the replicas that open it, so there is nothing to delete.</summary>
    public void DeleteRestored(MapState map)
    {
    }

    public void Delete(uint group)
    {
        FakeGroup deleted = _cluster.Groups[group];
        Assert.All(deleted.Data.State.Owned.Ranges, static range => Assert.Equal(0u, range.Value));
        Assert.False(deleted.Data.State.Transfer.IsInFlight);
        Assert.True(deleted.Deleted.Add(Replica));
    }
}
