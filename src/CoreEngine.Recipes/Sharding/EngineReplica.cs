using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Runs a store's groups in an engine, and serves them to the other replicas.</summary>
internal sealed partial class EngineReplica(Engine engine, StoreSettings settings) : IReplicaPort
{
    private const int SmallQueryReplyBytes = 96;

    /// <summary>Moves and deletions take memory before they free any, so they may exceed the budget up to here.
    /// </summary>
    private const ulong OverdraftPercent = 120;

    /// <summary>Beyond the overdraft, deletions wait while this many keys have versions to collect.</summary>
    private const int CollectableKeysMax = 16_384;

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan OpenRetryDelay = TimeSpan.FromSeconds(30);

    /// <summary>Covers an election. A group without a quorum must not hold the store's other work back.</summary>
    private static readonly TimeSpan ReplayWaitMax = TimeSpan.FromSeconds(2);

    /// <summary>The shared pool keeps too few buffers for hundreds of proposals in flight.</summary>
    private static readonly ArrayPool<byte> ReplyBuffers = ArrayPool<byte>.Create(Limits.ReplyBytesMax, 1024);

    private readonly ConcurrentDictionary<uint, HostedGroup> _groups = new();
    private readonly Dictionary<uint, long> _failedAt = [];
    private readonly List<StoredGroup> _restored = [];
    private readonly List<Task> _deletions = [];
    private readonly ILogger _logger = settings.Options.Logger ?? NullLogger.Instance;
    private readonly string _service = "coreengine.store." + settings.Name;
    private IDisposable? _handler;
    private uint[] _reopened = [];
    private long _startedAt;

    public uint Replica => engine.Replica;

    public IReadOnlyList<uint> Replicas => engine.Replicas;

    public IReadOnlyList<uint> Members => [.. engine.Members.Select(static member => member.Replica)];

    public IReadOnlyDictionary<uint, string> Zones => engine.Peers.Select(static peer => (peer.Replica, peer.Zone))
        .Concat(engine.Members.Select(static member => (member.Replica, member.Zone))).Prepend((Replica, engine.Zone))
        .Where(static it => it.Zone is not null).DistinctBy(static it => it.Replica)
        .ToDictionary(static it => it.Replica, static it => it.Zone!);

    /// <summary>Whether the store is new, and its map still waits for its initial members.</summary>
    internal bool IsUnformed => settings.MapReplicas.Contains(Replica) && Hosted.Count == 0
        && _groups.TryGetValue(settings.MapGroup, out var map) && map.Group.Members.Epoch == 0;

    public TimeProvider Time => Ambient.Time;

    public bool LeadsMap => _groups.TryGetValue(settings.MapGroup, out var map) && map.Group.Status.Leader == Replica;

    public IReadOnlyList<GroupState> Hosted =>
        [.. _groups.Values.Select(static open => open.Machine).OfType<DataMachine>().Select(static data => data.State)];

    public bool IsReplaying => Time.GetElapsedTime(_startedAt) < ReplayWaitMax
        && _reopened.Any(group => _groups.TryGetValue(group, out var open) && !open.HasCaughtUp);

    internal IEnumerable<RangeStatus> Statuses =>
        _groups.Values.Select(static open => open.Machine).OfType<DataMachine>().Select(static data => data.Status);

    internal IReadOnlyDictionary<uint, HostedGroup> Groups => _groups;

    public bool IsDisposed => engine.IsDisposed;

    public Action? Woken { get; set; }

    /// <summary>IDs must be unique, not secret. Each thread's generator is seeded by the operating system.</summary>
    public UInt128 NewId()
    {
        Span<byte> bytes = stackalloc byte[16];
        Ambient.Random.NextBytes(bytes);
        return BinaryPrimitives.ReadUInt128LittleEndian(bytes);
    }

    /// <summary>A replica that shares no group with this one is not listed, so it is tried in order to be measured.
    /// </summary>
    public TimeSpan? RoundTripTo(uint replica) =>
        engine.Peers.FirstOrDefault(peer => peer.Replica == replica) is { } known ? known.RoundTrip : TimeSpan.Zero;

    public ulong CollectAt(uint group) =>
        _groups.TryGetValue(group, out var open) && open.Machine is DataMachine data
        && open.Group.Status.Leader == Replica ? data.CollectAt : ulong.MaxValue;

    public ValueTask<GroupReply> CallAsync(uint replica, GroupCall call, CancellationToken cancellationToken) =>
        replica == Replica ? ServeAsync(call, cancellationToken) : CallPeerAsync(replica, call, cancellationToken);

    public ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        uint hint, StoreKey key, Read level, CancellationToken cancellationToken)
    {
        HostedGroup? owner = _groups.TryGetValue(hint, out var routed) && routed.Owns(key) ? routed : FindOwner(key);
        return owner is not null && (owner.HasCaughtUp || level.Level == ReadLevel.Local)
            ? owner.Group.QueryAsync(
                static (DataMachine data, StoreKey wanted) => data.Find(wanted), key, level, cancellationToken)
            : default;
    }

    public async Task OpenAsync(Placement group)
    {
        if (_failedAt.Remove(group.Group, out long failed) && Time.GetElapsedTime(failed) < OpenRetryDelay)
        {
            _failedAt[group.Group] = failed;
            return;
        }

        try
        {
            await OpenDataGroupAsync(group, CancellationToken.None).ConfigureAwait(false);
            LogOpened(_logger, _groups[group.Group].Group.Name);
        }
        catch (Exception error) when (error is EngineOpenException or ArgumentException or InvalidOperationException)
        {
            _failedAt[group.Group] = Time.GetTimestamp();
            LogFailed(_logger, error, "open", group.Group, settings.Name);
        }
    }

    public void Delete(uint group)
    {
        _ = _deletions.RemoveAll(static deletion => deletion.IsCompleted);
        if (_groups.TryRemove(group, out var retired))
        {
            _deletions.Add(DeleteAsync(retired.Group.Number, retired.Group.Name));
        }
    }

    public void DeleteRestored(MapState map)
    {
        if (map.Version != 0)
        {
            _deletions.AddRange(_restored
                .Where(group => !_groups.ContainsKey(group.Id)
                    && map.Groups.GetValueOrDefault(group.Id)?.Replicas.Contains(Replica) != true)
                .Select(group => DeleteAsync(group.Id, group.Name)));
            _restored.Clear();
        }
    }

    internal void LogFailureOf(Task background) => _ = background.ContinueWith(
        failed => LogStopped(_logger, failed.Exception!, settings.Name),
        CancellationToken.None,
        TaskContinuationOptions.OnlyOnFaulted,
        TaskScheduler.Default);

    /// <summary>Opens the map's group and the stored data groups. It needs no other replica.</summary>
    internal async Task StartAsync(IReadOnlyList<StoredGroup> stored, CancellationToken cancellationToken)
    {
        _handler = engine.Calls.Register(_service, HandleAsync);
        string mapName = settings.Name + "@map";
        _restored.AddRange(stored.Where(group => group.Name == settings.Name + StoreSettings.RestoredSuffix));
        RequireIds(stored, mapName);

        // A machine that joins may have to replace one of the map's replicas.
        if (settings.MapReplicas.Contains(Replica) || engine.Members.Count == 0
            || stored.Any(group => group.Id == settings.MapGroup && group.Name == mapName))
        {
            var options = new GroupOptions { Group = settings.MapGroup, InitialMembers = settings.Options.MapReplicas };
            await OpenGroupAsync(mapName, new MapMachine(settings.MapGroup), options, cancellationToken)
                .ConfigureAwait(false);
        }

        foreach (Placement group in stored.Select(it => Placement.FromName(settings.Name, it)).OfType<Placement>())
        {
            await OpenDataGroupAsync(group, cancellationToken).ConfigureAwait(false);
        }

        _reopened = [.. _groups.Keys];
        _startedAt = Time.GetTimestamp();
    }

    internal async Task StopAsync()
    {
        _handler?.Dispose();
        Task[] closing = [.. _groups.Keys.Select(CloseAsync), .. _deletions];
        await Task.WhenAll(closing).ConfigureAwait(false);

        async Task CloseAsync(uint group)
        {
            try
            {
                await engine.CloseGroupAsync(group).ConfigureAwait(false);
            }
            catch (InvalidOperationException)
            {
                // The engine was disposed or its shard has faulted, so the group has stopped already.
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Opened data group '{Group}'.")]
    private static partial void LogOpened(ILogger logger, string group);

    [LoggerMessage(2, LogLevel.Information, "Deleted data group '{Group}', which holds no range of this replica.")]
    private static partial void LogDeleted(ILogger logger, string group);

    [LoggerMessage(3, LogLevel.Error, "Cannot {Action} data group {Group} of store '{Store}' on this replica.")]
    private static partial void LogFailed(ILogger logger, Exception error, string action, uint group, string store);

    [LoggerMessage(4, LogLevel.Critical, "The background work of store '{Store}' has failed. Restart this replica.")]
    private static partial void LogStopped(ILogger logger, Exception error, string store);

    /// <summary>While memory is full, answers as a full group does, which callers of every release handle.</summary>
    private static ValueTask<GroupReply> AdmitAsync(HostedGroup open, GroupCall call, CancellationToken token)
    {
        if (open.Machine is DataMachine data
            && open.Group.CheckMemory(call.Request.Length) is { Code: RefusalCode.MemoryFull } full)
        {
            var reader = new WireReader(call.Request.Span);
            switch ((DataOperation)reader.ReadOperation())
            {
                case DataOperation.Storage when ObstacleTo(reader.Rest, data, full.Second) is { } status:
                    var reply = new ArrayBufferWriter<byte>();
                    new StoreReply(status).WriteTo(reply, clock: 0);
                    return new(new GroupReply(GroupOutcome.Applied, reply.WrittenMemory));
                case DataOperation.Prepare when full.Second > OverdraftPercent:
                    call = call with { Request = DataCommands.Fence(reader.ReadVarint()) };
                    break;
            }
        }

        return ProposeAsync(open.Group, call, token);
    }

    private static StoreStatus? ObstacleTo(ReadOnlySpan<byte> command, DataMachine data, ulong percent)
    {
        if (StoreRequest.Decode(command) is not { Operation: StoreOperation.Commit or StoreOperation.Prepare } request)
        {
            return null;
        }

        bool mustCollect = percent > OverdraftPercent && data.Store.State.Versions.CollectableKeys > CollectableKeysMax;
        return request.Writes.Any(static write => write.Value is not null) ? StoreStatus.Full
            : mustCollect && request.Writes.Count > 0 ? StoreStatus.Busy
            : null;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<GroupReply> ProposeAsync(
        Group group, GroupCall call, CancellationToken cancellationToken)
    {
        int size = int.Min(call.MaxReplyBytes, Limits.ReplyBytesMax - 1) + 1;
        byte[]? rented = call.Reply is null ? ReplyBuffers.Rent(size) : null;
        Memory<byte> buffer = call.Reply?.GetMemory(size) ?? rented;
        Receipt receipt = await group.ProposeAsync(call.Request.Span, buffer, cancellationToken).ConfigureAwait(false);
        int length = receipt is { Outcome: Outcome.Committed, IsReplyEvicted: false } ? receipt.ReplyLength : 0;
        Memory<byte> payload = buffer[..int.Min(length, buffer.Length)];
        GroupReply reply = receipt.Outcome switch
        {
            Outcome.Committed when length <= buffer.Length =>
                MachineReplies.Read(rented is null ? payload : payload.ToArray()) with
                {
                    Coordinate = receipt.Coordinate,
                    Stamp = receipt.Stamp,
                },
            Outcome.Refused => new GroupReply(GroupOutcome.Refused) { Refusal = receipt.Refusal },
            _ => default,
        };
        if (rented is not null)
        {
            ReplyBuffers.Return(rented);
        }

        return reply with { Leader = group.Status.Leader };
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<GroupReply> QueryAsync(
        HostedGroup open, GroupCall call, CancellationToken cancellationToken)
    {
        Group group = open.Group;
        Read level = open.Machine is MapMachine ? Read.Probe : call.Request.Span switch
        {
            // A frozen slice only loses garbage, so every replica that has applied the freeze can export it.
            [_, (byte)DataOperation.Export, ..] => Read.Local,

            // The store polls for these by itself, as it does for its map.
            [_, (byte)DataOperation.Storage, _, (byte)StoreOperation.FindAbandoned, ..] => Read.Probe,
            _ => Read.Linearizable,
        };
        QueryResult<(GroupOutcome, ReadOnlyMemory<byte>)> read = await group.QueryAsync(
            static (IStoreMachine machine, GroupCall query) =>
            {
                ArrayBufferWriter<byte> writer = query.Reply ?? new(SmallQueryReplyBytes);
                return (machine.Query(query.Request.Span, writer), writer.WrittenMemory);
            },
            call,
            level,
            cancellationToken).ConfigureAwait(false);
        (ReadResult point, (GroupOutcome outcome, ReadOnlyMemory<byte> payload)) =
            (read.Point, read.IsGranted ? read.Value : default);
        var reply = new GroupReply(outcome, payload) { Leader = group.Status.Leader };
        return point.IsGranted
            ? reply with { Coordinate = new(group.Number, point.Certificate.ConfigEpoch, point.Term, point.Index) }
            : reply with { Outcome = GroupOutcome.Refused, Refusal = point.Refusal };
    }

    /// <summary>Needs no routes. If a source has yet to apply a move, its target has the later transfer.</summary>
    private HostedGroup? FindOwner(StoreKey key) => _groups.Select(static pair => pair.Value)
        .Where(open => open.Owns(key)).MaxBy(static open => ((DataMachine)open.Machine).State.Transfer.Version);

    private void RequireIds(IReadOnlyList<StoredGroup> stored, string mapName)
    {
        bool lacksMap = settings.MapReplicas.Contains(Replica) && stored.All(group => group.Id != settings.MapGroup);
        foreach (StoredGroup group in stored)
        {
            bool isRestored = _restored.Contains(group);
            bool isOurs = isRestored || group.Name == mapName || Placement.FromName(settings.Name, group) is not null;
            bool isInRange = group.Id >= settings.MapGroup && group.Id - settings.MapGroup < MapState.GroupIds;
            if (isOurs != isInRange || (group.Name == mapName && group.Id != settings.MapGroup)
                || (isRestored && lacksMap))
            {
                throw new EngineOpenException(
                    $"Store '{settings.Name}' uses the group IDs from {settings.MapGroup}, but group '{group.Name}' is "
                    + $"stored with ID {group.Id}. Set {nameof(ShardedStoreOptions.MapGroup)} to the ID that the store "
                    + $"was created with, or for a new store to the first of {MapState.GroupIds} unused IDs.");
            }
        }
    }

    private async Task DeleteAsync(uint group, string name)
    {
        try
        {
            await engine.DeleteGroupAsync(group).ConfigureAwait(false);
            LogDeleted(_logger, name);
        }
        catch (Exception error) when (error is ArgumentException or InvalidOperationException)
        {
            LogFailed(_logger, error, "delete", group, settings.Name);
        }
    }

    private Task OpenDataGroupAsync(Placement group, CancellationToken cancellationToken)
    {
        var options = new GroupOptions
        {
            Group = group.Group,
            InitialMembers = group.Replicas,
            Snapshots = settings.Options.Snapshots,
        };
        var machine = new DataMachine(group, settings.Limits);
        return OpenGroupAsync(group.NameIn(settings.Name), machine, options, cancellationToken);
    }

    private async Task OpenGroupAsync(
        string name, IStoreMachine machine, GroupOptions options, CancellationToken cancellationToken)
    {
        Group group = await engine.OpenGroupAsync(name, machine, options, cancellationToken).ConfigureAwait(false);
        HostedGroup hosted = _groups[options.Group] = new(group, machine);
        LogFailureOf(hosted.CatchUpAsync(() => Woken?.Invoke()));
    }

    private async ValueTask<GroupReply> CallPeerAsync(uint replica, GroupCall call, CancellationToken cancellationToken)
    {
        // A write on a slow link is still on its way, so it goes to another replica only if this one falls silent.
        bool waits = call.Kind == CallKind.Propose && settings.Options.Timeout > CallTimeout
            && engine.ProposalTimeout > CallTimeout;
        Task<CallResult> sent = engine.Calls.CallAsync(
            replica, _service, CallCodec.Encode(call), waits ? engine.ProposalTimeout : CallTimeout, cancellationToken);
        while (waits && !sent.IsCompleted)
        {
            await ((Task)sent).WaitAsync(CallTimeout, Ambient.Time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!sent.IsCompleted && !engine.Peers.Any(peer => peer.Replica == replica && peer.IsReachable))
            {
                return new GroupReply(GroupOutcome.Unknown);
            }
        }

        CallResult result = await sent.ConfigureAwait(false);
        return result.Status == CallStatus.Replied
            ? CallCodec.DecodeReply(result.Reply)
            : new GroupReply(result.MayHaveRun ? GroupOutcome.Unknown : GroupOutcome.Refused);
    }

    private async ValueTask<ReadOnlyMemory<byte>> HandleAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken) =>
        CallCodec.Encode(await ServeAsync(CallCodec.DecodeCall(request), cancellationToken).ConfigureAwait(false));

    private ValueTask<GroupReply> ServeAsync(GroupCall call, CancellationToken cancellationToken)
    {
        switch (call.Kind)
        {
            case CallKind.Survey:
                return new(new GroupReply(GroupOutcome.Applied, GroupState.EncodeAll(Hosted)));
            case CallKind.IsJoining when engine.Members.Count == 0:
                return new(new GroupReply(GroupOutcome.Applied));
            case CallKind.Clock:
                return new(new GroupReply(GroupOutcome.Applied) { Stamp = HybridTime.Of(Time.GetUtcNow()) });
            case CallKind.Zone:
                return new(ZoneLayout.Reply(engine.Zone));
            case CallKind.ReadCopy:
                return CopyRead.ServeAsync(this, call, cancellationToken);
            case CallKind.Wake:
                Woken?.Invoke();
                return new(new GroupReply(GroupOutcome.Applied));
            case CallKind.Propose or CallKind.Query
                when _groups.TryGetValue(call.Group, out var open) && open.HasCaughtUp:
                return call.Kind == CallKind.Propose
                    ? AdmitAsync(open, call, cancellationToken)
                    : QueryAsync(open, call, cancellationToken);
            default:
                return new(new GroupReply(GroupOutcome.Refused));
        }
    }
}
