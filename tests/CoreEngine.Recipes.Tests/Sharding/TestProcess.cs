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

/// <summary>One run of a replica, as a decorator of its port, or of a client that has no engine. After a kill,
/// none of its code continues.</summary>
internal sealed class TestProcess : IReplicaPort
{
    private readonly TestCluster _cluster;
    private DataMachine[]? _copies;
    private long _copiedAt;

    internal TestProcess(TestCluster cluster, uint id)
    {
        _cluster = cluster;
        Replica = id;
        Clock = new TestClock(cluster.Time);
        Router = new StoreRouter(this, cluster.Settings.MapGroup, cluster.Settings.MapReplicas);
        Map = new MapClient(this, Router, cluster.Settings);
    }

    public uint Replica { get; }

    public IReadOnlyList<uint> Replicas => _cluster.Replicas;

    public IReadOnlyDictionary<uint, string> Zones => Port?.Zones ?? new Dictionary<uint, string>();

    public TimeProvider Time => Clock;

    public bool LeadsMap => ClaimsMap || Port?.LeadsMap == true;

    public IReadOnlyList<GroupState> Hosted => Port?.Hosted ?? [];

    public bool IsReplaying => Port?.IsReplaying == true;

    public Action? Woken { get => Port!.Woken; set => Port!.Woken = value; }

    /// <summary>Null for a client, and until a replica has opened its stored groups.</summary>
    internal IReplicaPort? Port { get; private set; }

    /// <summary>It believes that it leads the map, as a deposed leader can.</summary>
    internal bool ClaimsMap { get; set; }

    internal TestClock Clock { get; }

    internal StoreRouter Router { get; }

    internal MapClient Map { get; }

    internal bool IsAlive => Clock.IsAlive;

    internal Func<uint, TimeSpan?> RoundTrips { get; set; } = static _ => TimeSpan.FromMilliseconds(1);

    /// <summary>Is added to each reply from a replica.</summary>
    internal Func<uint, TimeSpan> ReplyDelay { get; set; } = static _ => TimeSpan.Zero;

    public TimeSpan? RoundTripTo(uint replica) => RoundTrips(replica);

    public UInt128 NewId() => new((ulong)_cluster.Random.NextInt64(), (ulong)_cluster.Random.NextInt64());

    public ulong CollectAt(uint group) => Port!.CollectAt(group);

    /// <summary>The request is copied, and the reply gets its own buffer, because a call may outlive its caller's.
    /// </summary>
    public ValueTask<GroupReply> CallAsync(uint replica, GroupCall call, CancellationToken cancellationToken) => new(
        _cluster.SendAsync(new TestCall(this, replica, call with { Request = call.Request.ToArray(), Reply = null })));

    public ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        uint hint, StoreKey key, Read level, CancellationToken cancellationToken)
    {
        if (_copies is not null && level.Level != ReadLevel.Linearizable)
        {
            return new(ReadCopies(_copies, key, level));
        }

        if (Port is null)
        {
            return default;
        }

        return _cluster.OwnerOf(key) is { IsDown: true } owner && owner.IsOn(Replica)
            ? new(new QueryResult<KeyState?>(new() { Refusal = new(RefusalCode.NoLeader) }, null))
            : Port.ReadHostedAsync(hint, key, level, cancellationToken);
    }

    public async Task OpenAsync(Placement group)
    {
        TestGroup opened = _cluster.Create(group);
        Assert.False(opened.Opened.Contains(Replica), $"Replica {Replica} opened group {group.Group} twice.");
        await Port!.OpenAsync(group);
        await (IsAlive ? Task.CompletedTask : new TaskCompletionSource().Task);
        opened.Add(this, isNew: true);
    }

    public void DeleteRestored(MapState map) => Port!.DeleteRestored(map);

    public void Delete(uint group)
    {
        TestGroup deleted = _cluster.Groups[group];
        Assert.All(deleted.Data.State.Owned.Ranges, static range => Assert.Equal(0u, range.Value));
        Assert.False(deleted.Data.State.Transfer.IsInFlight);
        Assert.True(deleted.Deleted.Add(Replica));
        Port!.Delete(group);
    }

    /// <summary>Opens the stored groups and starts the background work.</summary>
    internal async Task StartAsync(Engine engine)
    {
        IReadOnlyList<StoredGroup> stored = await engine.ListGroupsAsync();
        var real = new EngineReplica(engine, _cluster.Settings);
        await real.StartAsync(stored, CancellationToken.None);
        Port = real;
        foreach (uint group in real.Groups.Keys.Order())
        {
            _cluster.Groups[group].Add(this, isNew: stored.All(it => it.Id != group));
        }

        StartNode();
    }

    internal void StartUnreplicated()
    {
        Port = new UnreplicatedPort(_cluster, Replica);
        _cluster.MapGroup.Add(this, isNew: true);
        StartNode();
    }

    /// <summary>From now on, Local and Stale reads see copies of all data groups that fall ever further behind.
    /// </summary>
    internal void CopyGroups()
    {
        _copiedAt = Clock.GetTimestamp();
        _copies = [.. _cluster.DataGroups.Select(static group =>
        {
            var copy = new DataMachine(group.Placement);
            TestGroup.Load(copy, TestGroup.Save(group.Machine));
            return copy;
        })];
    }

    private void StartNode() =>
        _cluster.Watch(new StoreNode(this, Router, _cluster.Settings).RunAsync(CancellationToken.None));

    private QueryResult<KeyState?> ReadCopies(DataMachine[] copies, StoreKey key, Read level)
    {
        TimeSpan age = Clock.GetElapsedTime(_copiedAt);
        bool isStale = level.Level == ReadLevel.Stale && age <= level.MaxAge;
        Guarantee label =
            isStale ? Guarantee.StaleRead(Recency.AnyVersions, (ulong)age.Ticks * 100) : Guarantee.LocalRead;
        return isStale || level.Level == ReadLevel.Local
            ? new(new() { Age = age, Guarantee = label }, Array.Find(copies, copy => copy.Owns(key))?.Find(key))
            : default;
    }
}
