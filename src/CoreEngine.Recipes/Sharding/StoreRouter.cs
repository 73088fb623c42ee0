using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Finds a replica for each request, and keeps the routes fresh.</summary>
/// <remarks>Routes are hints: a data group refuses the keys that it does not own, whatever a client believes.</remarks>
internal sealed class StoreRouter(
    IReplicaPort port, uint mapGroup, IReadOnlyList<uint> mapReplicas, ILogger? logger = null) : IStoreRouter
{
    /// <summary>After this many failed attempts, a client stops relying on the map alone.</summary>
    private const int SurveyAfterAttempts = 5;

    private const int MaxBackoffMs = 100;

    private readonly ClockPoll _clocks = new(port, logger ?? NullLogger.Instance);
    private volatile GroupHosts _mapHosts = new(mapReplicas, port.Replica);
    private volatile CachedMap? _map;

    /// <summary>Why the map could not be read, boxed to be replaced atomically; null once it was read.</summary>
    private volatile object? _mapRefusal;

    private volatile bool _isClosed;
    private ulong _mapTerm;
    private int _isReading;
    private int _isSurveying;

    public TimeProvider Time => port.Time;

    public bool IsClosed => _isClosed || port.IsDisposed;

    public ulong History => new LineCoordinate(mapGroup, 0, MapTerm, 0).History;

    /// <summary>The term of the map's group when it was last read; 0 before that.</summary>
    internal ulong MapTerm => Volatile.Read(ref _mapTerm);

    internal RouteCache Routes { get; } = new(port.Replica);

    internal HedgedCalls Nearest { get; } = new(port);

    internal uint MapGroup => mapGroup;

    public UInt128 NewId() => port.NewId();

    public async ValueTask<bool> HasLeftAsync(ulong history, CancellationToken cancellationToken)
    {
        if (history == 0 || history == History)
        {
            return false;
        }

        _ = await ReadMapAsync(cancellationToken).ConfigureAwait(false);
        return History != 0 && History != history;
    }

    /// <remarks>Each caller gets a task of its own, because those that await a shared one resume on other threads.
    /// </remarks>
    public Task<ulong> PollClocksAsync(
        uint group, uint leader, ulong groupClock, CancellationToken cancellationToken) =>
        _clocks.RunAsync(group, leader, groupClock).ContinueWith(
            static poll => poll, cancellationToken, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default)
            .Unwrap();

    public Route Locate(StoreKey key) => Routes.Locate(key);

    public ValueTask<GroupReply> ProposeAsync(
        uint group, ReadOnlyMemory<byte> command, int maxReplyBytes, CancellationToken cancellationToken) =>
        SendAsync(new(CallKind.Propose, group, DataCommands.Storage(command.Span), maxReplyBytes), cancellationToken);

    public ValueTask<GroupReply> QueryAsync(
        uint group, ReadOnlyMemory<byte> query, CancellationToken cancellationToken) =>
        SendAsync(new(CallKind.Query, group, DataCommands.Storage(query.Span)), cancellationToken);

    public ValueTask BackoffAsync(int attempt, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _isReading, 1) == 0)
        {
            _ = RefreshFromMapAsync();
        }

        if (attempt >= SurveyAfterAttempts && Interlocked.Exchange(ref _isSurveying, 1) == 0)
        {
            _ = RefreshFromGroupsAsync();
        }

        return new(DelayAsync(int.Min(1 << int.Min(attempt, 7), MaxBackoffMs), cancellationToken));
    }

    internal void Close() => _isClosed = true;

    internal Task DelayAsync(int milliseconds, CancellationToken cancellationToken) =>
        Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time, cancellationToken);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<GroupReply> SendAsync(GroupCall call, CancellationToken cancellationToken)
    {
        GroupHosts? hosts = call.Group == mapGroup ? FindMapHosts() : Routes.HostsOf(call.Group);
        for (int left = hosts?.Count ?? 0; left > 0 && !IsClosed; left--)
        {
            uint replica = hosts!.Preferred;
            GroupReply reply = await port.CallAsync(replica, call, cancellationToken).ConfigureAwait(false);
            if (reply.Outcome is GroupOutcome.Applied or GroupOutcome.WrongOwner)
            {
                hosts.Follow(replica, replica == port.Replica ? replica : reply.Leader);
                return reply;
            }

            // Another replica would only forward the call to the same busy leader.
            if (reply.Refusal.Code is not (RefusalCode.UncommittedFull or RefusalCode.QueueFull))
            {
                hosts.Skip(replica);
            }

            if (reply.Outcome == GroupOutcome.Unknown || reply.Refusal.Code != RefusalCode.None)
            {
                return reply;
            }
        }

        // Without a route, the cause is whatever keeps this replica from reading the map.
        Refusal cause = hosts is null && _mapRefusal is Refusal ofMap ? ofMap : default;
        return new GroupReply(GroupOutcome.Refused) { Refusal = cause };
    }

    /// <summary>Makes one attempt at an empty linearizable query.</summary>
    internal async Task<bool> HasQuorumAsync(uint group, CancellationToken cancellationToken) =>
        (await QueryAsync(group, new StoreRequest(StoreOperation.Validate).Encode(), cancellationToken)
            .ConfigureAwait(false)).Outcome == GroupOutcome.Applied;

    internal ValueTask<GroupReply> ProposeToMapAsync(
        ReadOnlyMemory<byte> command, CancellationToken cancellationToken) =>
        SendAsync(new(CallKind.Propose, mapGroup, command, MaxReplyBytes: 1), cancellationToken);

    /// <summary>Makes one attempt to read the map linearizably.</summary>
    /// <remarks>A map below a version that was seen before the read has been rolled back. It is marked as outdated in
    /// the result and in its own log, so that it never reuses a version or a group ID.</remarks>
    internal async ValueTask<MapState?> ReadMapAsync(CancellationToken cancellationToken)
    {
        ulong seen = Routes.HighestVersion;
        uint seenGroup = Routes.HighestGroup;
        CachedMap? cached = _map;
        var read = new GroupCall(CallKind.Query, mapGroup, MapCommands.Read(cached?.Digest ?? 0));
        GroupReply reply = await SendAsync(read, cancellationToken).ConfigureAwait(false);
        _mapRefusal = reply.Refusal.Code == RefusalCode.None ? null : reply.Refusal;
        if (reply.Outcome != GroupOutcome.Applied
            || (reply.Payload.IsEmpty ? cached?.State : MapState.Decode(reply.Payload.Span)) is not { } map)
        {
            return null;
        }

        Volatile.Write(ref _mapTerm, reply.Coordinate.LeaderEpoch);
        if (!reply.Payload.IsEmpty)
        {
            _map = new CachedMap(map, ShardingWire.Hash(reply.Payload.Span));
        }

        // A group that has not replayed its log reports no version, but its ID can still be newer than the map.
        seen = seenGroup < map.NextGroup ? seen : ulong.Max(seen, map.Version + 1);
        if (map.OutdatedBy == 0 && map.Version < seen)
        {
            _ = await ProposeToMapAsync(MapCommands.Observe(seen), cancellationToken).ConfigureAwait(false);
            return map with { OutdatedBy = seen };
        }

        Routes.Learn(map);
        return map;
    }

    /// <summary>Learns routes from the data groups of every replica, and returns the replicas that answered.</summary>
    internal async Task<uint[]> SurveyAsync(CancellationToken cancellationToken)
    {
        uint[] answered = await Task.WhenAll(port.Replicas.Select(SurveyOneAsync)).ConfigureAwait(false);
        return [.. answered.Where(static replica => replica != 0)];

        async Task<uint> SurveyOneAsync(uint replica)
        {
            GroupReply reply = await port.CallAsync(replica, new(CallKind.Survey), cancellationToken)
                .ConfigureAwait(false);
            if (reply.Outcome != GroupOutcome.Applied || GroupState.DecodeAll(reply.Payload.Span) is not { } groups)
            {
                return 0;
            }

            groups.ForEach(Routes.Learn);
            return replica;
        }
    }

    /// <summary>Saves the replicas the wait for their next poll of the map.</summary>
    internal void WakeReplicas()
    {
        foreach (uint replica in port.Replicas)
        {
            _ = port.CallAsync(replica, new(CallKind.Wake), CancellationToken.None).AsTask();
        }
    }

    /// <summary>A change of machines can put the map on any replica. One without it refuses at once.</summary>
    private GroupHosts FindMapHosts()
    {
        uint[] all = [.. mapReplicas.Union(port.Replicas)];
        return _mapHosts.Is(all) ? _mapHosts : _mapHosts = new GroupHosts(all, port.Replica);
    }

    private async Task RefreshFromMapAsync()
    {
        _ = await ReadMapAsync(CancellationToken.None).ConfigureAwait(false);
        Volatile.Write(ref _isReading, 0);
    }

    private async Task RefreshFromGroupsAsync()
    {
        _ = await SurveyAsync(CancellationToken.None).ConfigureAwait(false);
        await DelayAsync(MaxBackoffMs, CancellationToken.None).ConfigureAwait(false);
        Volatile.Write(ref _isSurveying, 0);
    }

    private sealed record CachedMap(MapState State, ulong Digest);
}
