using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Recipes;

/// <summary>An ordered key-value store whose key ranges are spread over many groups. All members are thread-safe.
/// </summary>
/// <remarks>Open it on every replica. Each replica hosts the groups that the map assigns to it, and reaches all
/// others. Cancelling a call stops the wait only. Dispose the store before its engine.</remarks>
public sealed partial class ShardedStore : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly EngineReplica _replica;
    private readonly Meter _meter;
    private readonly StoreRouter _router;
    private readonly MapClient _map;
    private readonly SkewCheck? _skew;
    private readonly IDisposable _registration;
    private readonly Lazy<Task> _disposal;
    private Task _running = Task.CompletedTask;

    private ShardedStore(Engine engine, EngineReplica replica, StoreSettings settings)
    {
        Name = settings.Name;
        _replica = replica;
        _router = new StoreRouter(replica, settings.MapGroup, settings.MapReplicas, settings.Options.Logger);
        _map = new MapClient(replica, _router, settings);
        TimeSpan? waitedOut = settings.Options.ExternalConsistency ? settings.Options.MaxClockError : null;
        _client = new StoreClient(_router, settings.Options.Timeout, waitedOut);
        if (waitedOut is { } maxError)
        {
            _skew = new SkewCheck(engine, maxError);
            _client.CommitWait!.IsDisproved = () => _skew.Problem is not null;
        }

        _levels = new LevelReads(replica, _router, _client, settings.Options.Timeout);

        // Registered while any of its groups is open, so that a backup never copies them one by one.
        _registration = engine.Register(new StoreOwner(
            replica,
            settings,
            new StoreBackup(_router, _client, Name),
            new RangePlacer(replica, _router, _map, settings)));
        _meter = StoreMetrics.Publish(Name, replica);
        _disposal = new(() => StopAsync(replica));
    }

    /// <summary>The store's name.</summary>
    public string Name { get; }

    /// <summary>What needs attention without stopping the store, such as a clock beyond
    /// <see cref="ShardedStoreOptions.MaxClockError"/>. Hosted health checks include it.</summary>
    public IReadOnlyList<string> Problems => _skew?.Problem is { } problem ? [problem] : [];

    internal IStoreRouter Router => _router;

    /// <summary>Opens or creates a store on this replica. It waits for the local disk only.</summary>
    /// <param name="engine">The replica's engine.</param>
    /// <param name="name">The permanent name, equal on all replicas: at most 32 bytes, without <c>@</c>.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the opening.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid, the initial ranges overlap or leave a gap,
    /// or the store is already open.</exception>
    /// <exception cref="EngineOpenException">A stored group cannot be opened, or another group has one of the store's
    /// IDs.</exception>
    public static async Task<ShardedStore> OpenAsync(
        Engine engine, string name, ShardedStoreOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(engine);
        IReadOnlyList<StoredGroup> stored = await engine.ListGroupsAsync(cancellationToken).ConfigureAwait(false);
        bool exists = engine.Members.Count == 0 || stored.Any(it => it.Name == name + "@map"
            || Placement.FromName(name, it) is not null);
        bool isRestored = stored.Any(it => it.Name == name + StoreSettings.RestoredSuffix);
        var settings = new StoreSettings(name, options ?? new(), engine.Replicas, exists, isRestored);
        var replica = new EngineReplica(engine, settings);
        var store = new ShardedStore(engine, replica, settings);
        try
        {
            await replica.StartAsync(stored, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }

        store._running = Task.WhenAll(
            new StoreNode(replica, store._router, settings).RunAsync(store._stopping.Token),
            new IdleCollector(replica).RunAsync(store._stopping.Token),
            store._client.SweepPeriodicallyAsync(store._stopping.Token));
        replica.LogFailureOf(store._running);
        return store;
    }

    /// <summary>Returns the size and load of the data groups on this replica, in order of their IDs. It does not wait
    /// for the groups, so the figures can be slightly out of date.</summary>
    public IReadOnlyList<RangeStatus> GetLocalRanges() => [.. _replica.Statuses.OrderBy(static it => it.Group)];

    /// <summary>Reads the map linearizably. For a new store, it waits until the first groups exist.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public Task<MapResult> GetMapAsync(CancellationToken cancellationToken = default) =>
        _map.GetAsync(cancellationToken);

    /// <summary>Moves the keys from <paramref name="key"/> to the end of its range into a new group.</summary>
    /// <param name="key">The first key of the new range.</param>
    /// <param name="expectedVersion">The version of the map that the decision was based on.</param>
    /// <param name="replicas">The new group's replicas, or null to choose running ones by zone and load.</param>
    /// <param name="cancellationToken">Stops the wait, not the split.</param>
    public Task<MapResult> SplitAsync(
        StoreKey key,
        ulong expectedVersion,
        IReadOnlyCollection<uint>? replicas = null,
        CancellationToken cancellationToken = default) =>
        _map.SplitAsync(key, expectedVersion, replicas?.ToArray(), cancellationToken);

    /// <summary>Moves the range that starts at <paramref name="key"/> into the group of the range before it.</summary>
    /// <param name="key">The boundary to remove.</param>
    /// <param name="expectedVersion">The version of the map that the decision was based on.</param>
    /// <param name="cancellationToken">Stops the wait, not the merge.</param>
    public Task<MapResult> MergeAsync(
        StoreKey key, ulong expectedVersion, CancellationToken cancellationToken = default) =>
        _map.MergeAsync(key, expectedVersion, cancellationToken);

    /// <summary>Moves keys into a new group.</summary>
    /// <param name="range">A range of the map, or a part of one.</param>
    /// <param name="expectedVersion">The version of the map that the decision was based on.</param>
    /// <param name="replicas">The new group's replicas, or null to choose running ones by zone and load.</param>
    /// <param name="cancellationToken">Stops the wait, not the move.</param>
    public Task<MapResult> MoveAsync(
        KeyRange range,
        ulong expectedVersion,
        IReadOnlyCollection<uint>? replicas = null,
        CancellationToken cancellationToken = default) =>
        _map.MoveAsync(range, 0, replicas?.ToArray(), expectedVersion, cancellationToken);

    /// <summary>Moves keys into another group of the map.</summary>
    /// <param name="range">A range of the map, or a part of one.</param>
    /// <param name="expectedVersion">The version of the map that the decision was based on.</param>
    /// <param name="group">The target's <see cref="RangeAssignment.Group"/>.</param>
    /// <param name="cancellationToken">Stops the wait, not the move.</param>
    /// <exception cref="ArgumentOutOfRangeException">The group is 0.</exception>
    public Task<MapResult> MoveToGroupAsync(
        KeyRange range, ulong expectedVersion, uint group, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfZero(group);
        return _map.MoveAsync(range, group, null, expectedVersion, cancellationToken);
    }

    /// <summary>Ends the pending split, merge or move after the slice in flight. Keys that have moved stay moved.
    /// </summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Stopped; or Completed if nothing was moving or the move finished first.</returns>
    public Task<MapResult> CancelMoveAsync(CancellationToken cancellationToken = default) =>
        _map.CancelAsync(cancellationToken);

    /// <summary>Closes the store's groups on this replica and keeps their data.</summary>
    public async ValueTask DisposeAsync()
    {
        await _disposal.Value.ConfigureAwait(false);
        _registration.Dispose();
        _meter.Dispose();
        _stopping.Dispose();
    }

    private async Task StopAsync(EngineReplica replica)
    {
        _router.Close();
        await _stopping.CancelAsync().ConfigureAwait(false);
        try
        {
            await _running.ConfigureAwait(false);
        }
        finally
        {
            await replica.StopAsync().ConfigureAwait(false);
        }
    }
}
