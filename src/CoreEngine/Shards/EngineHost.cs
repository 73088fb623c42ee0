using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Diagnostics;
using CoreEngine.Documents;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Members.Autopilot;
using CoreEngine.Members.Changes;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Members.Standings;
using CoreEngine.Model;
using CoreEngine.Recovery;
using CoreEngine.Threading;

namespace CoreEngine.Shards;

/// <summary>Builds the shards, assigns groups to them and shuts them down. Not on a hot path.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the end of the last shard releases the port and the lock")]
internal sealed class EngineHost : IEngineHost
{
    private readonly HostLog _log;
    private readonly DirectoryLock? _lock;
    private readonly EngineShard[] _shards;
    private readonly ShardPlacement _placement;
    private readonly TransportListener? _listener;
    private readonly CredentialStore? _credentials;
    private readonly Task _stopped;
    private readonly ulong _seed;
    private readonly FaultModelGuard _faultModel = new();
    private Task _upkeep = Task.CompletedTask;
    private int _disposed;

    private EngineHost(
        EngineOptions options,
        HostLog log,
        DirectoryLock? directoryLock,
        TransportListener? listener,
        CredentialStore? credentials,
        ShardStorage[] storages,
        EngineShard[] shards,
        ShardPlacement placement,
        ReplicaRecord? record)
    {
        Options = options;
        _lock = directoryLock;
        _listener = listener;
        _credentials = credentials;
        _shards = shards;
        _placement = placement;
        Documents = new DocumentOpenings(this, placement);
        _seed = options.Seed != 0 ? options.Seed : Ambient.NextRandom();
        _log = log;
        Changes = new ReplicaChanges(this, Documents);

        // A restored replica can open its documents, and groups of its own, before the cluster has formed.
        bool isEarly = record is { Entry: EntryPhase.Restored }
            || storages[0].Recovery.Peek(ControlGroup.Id) is { IsUnformed: true, IsUnused: false };
        uint[] stored = [.. storages.SelectMany(it => it.Recovery.StoredVoters(withLone: !isEarly)).Distinct()];
        Roster = new(options, stored, Incarnation, new(options, record))
        {
            Fence = id => Standing!.StopSecondCluster(id),
            WasRestored = stored is [] && shards.Any(static it => it.Loop.Shard.Snapshots.Groups.Count > 0),
        };
        Roster.Record.Apply(new RecordEvent.Started(Roster.HasGroups, Roster.WasRestored, options.Layout is not null));
        Standing = new(options, Roster, [.. shards.Select(static it => it.Loop)], ((IEngineHost)this).ReplicatedGroups);
        Histories = new HistoryList(this, Documents);
        Housekeeping = new(error => options.Report(LogEvent.CheckFailed, $"a periodic check failed: {error}"));
        foreach (EngineShard shard in shards)
        {
            Housekeeping.Add(BlockedShard.Watch(shard.Loop.Shard));
            shard.Loop.Shard.Housekeeping = Housekeeping;
            shard.Loop.Shard.Roster = Roster;
            shard.Loop.Services.Add(new ExclusionNotices(shard.Loop, Standing));
        }

        Loop.Services.Add(new ControlInvitations(Documents, Roster));
        _stopped = EndAsync();
        Loop.Services.Add(new IntentExchange(Loop, options.Layout?.Replicas, Standing));
        Pilot = options.Layout is { } layout ? new ClusterPilot(this, Changes, layout) : null;
    }

    public EngineOptions Options { get; }

    internal DocumentOpenings Documents { get; }

    public GroupOwners Owners { get; } = new();

    internal bool IsDisposed => Volatile.Read(ref _disposed) != 0;

    public Roster Roster { get; }

    public string? CertificateProblem => _credentials?.Problem;

    public ReplicaStanding Standing { get; }

    internal HistoryList Histories { get; }

    internal Housekeeping Housekeeping { get; }

    internal ReplicaChanges Changes { get; }

    private ClusterPilot? Pilot { get; }

    public Member[] Members =>
    [
        .. (Roster.Rows is [_, ..] rows ? rows.DistinctBy(static row => row.Replica).Select(Member.Of)
            : _shards.SelectMany(static shard => shard.Groups).FirstOrDefault() is
                { Runtime.Options.Protocol.HasKeyedMembers: true } group ? group.Members.Members
            : (Roster.IsJoining ? [] : Roster.InitialMembers).Select(static id => new Member { Replica = id }))
            .Select(member => member with { EndPoint = member.EndPoint ?? Loop.Shard.AddressOf(member.Replica) }),
    ];

    public EngineLoop Loop => _shards[0].Loop;

    internal ReadOnlySpan<EngineShard> Shards => _shards;

    ReadOnlySpan<IEngineShard> IEngineHost.Shards => _shards;

    public ClusterId Cluster => Loop.Shard.Log.Identity.Cluster;

    /// <summary>For display. Only the hosting layer knows it.</summary>
    internal string? ClusterName { get; set; }

    public ulong Incarnation => Loop.Shard.Log.Identity.Incarnation;

    internal string ScrubText
    {
        get
        {
            (long bytes, long passes, long found, long repaired) = (0, 0, 0, 0);
            foreach (EngineShard shard in _shards)
            {
                LoopCounters counters = shard.Loop.Shard.Counters;
                bytes += counters.ScrubbedBytes;
                passes += counters.ScrubPasses;
                found += counters.CorruptionsFound;
                repaired += counters.CorruptionsRepaired;
            }

            return Options.ScrubBytesPerSecond == 0
                ? "off"
                : $"{bytes} bytes, {passes} passes, {found} corrupt ranges found, {repaired} repaired";
        }
    }

    internal string RecoveryText => string.Join("; ", _shards.Select(static shard => shard.RecoveryText));

    internal string Backends =>
        string.Join("; ", _shards.Select(static shard => shard.Description)) + "; "
        + $"{Loop.Shard.Transport.Description}; snapshots by LZ4";

    /// <summary>Any thread. The fault of the lowest-numbered shard that has stopped, or null.</summary>
    internal EngineFault? Fault
    {
        get
        {
            EngineFault? fault = null;
            foreach (EngineShard shard in _shards)
            {
                fault ??= shard.Loop.Fault;
            }

            return fault;
        }
    }

    internal static void Format(string directory, ClusterId cluster, uint replica, long segmentBytes, int shards)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(directory);
        ArgumentOutOfRangeException.ThrowIfZero(replica);
        OptionsCheck.VerifySegment(segmentBytes);
        OptionsCheck.VerifyShards(shards);
        ShardStorage.Format(directory, cluster, replica, segmentBytes, shards);
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "the undo stack owns the log, and then the engine")]
    internal static EngineHost Open(EngineOptions given)
    {
        using var undo = new UndoStack();
        LoggerSink? logger = given.LoggerFactory is { } factory ? new(factory, given.Replica) : null;
        HostLog log = undo.Push(new HostLog(given.Log, logger));
        EngineOptions options = given with { Log = log.Write, LogQueue = log.Write };
        options = options with { Budget = new(given.MemoryBudgetBytes) };
        try
        {
            return options.Memory is { } node ? OpenInMemory(options, node, log, undo) : Open(options, log, undo);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or SocketException)
        {
            throw CannotOpen(options, error);
        }
        catch (InvalidOperationException error) when (error.InnerException is SocketException)
        {
            throw CannotOpen(options, error);
        }
    }

    public uint[] ConfiguredReplicas() =>
        [.. Roster.Configured.Union(Roster.Rows.Select(static row => row.Replica)).Order()];

    /// <summary>Any thread.</summary>
    internal bool ReloadCredentials()
    {
        try
        {
            return _credentials?.Reload() ?? throw new InvalidOperationException(
                "there are no credentials to reload: the engine was opened without TransportSecurity");
        }
        catch (IOException error)
        {
            throw new EngineOpenException(
                $"replica {Options.Replica} keeps the credentials in use: {error.Message}", error);
        }
    }

    /// <summary>Any thread.</summary>
    public ValueTask<Group> OpenGroupAsync(
        string name, IStateMachine machine, GroupOptions options, CancellationToken cancellationToken)
    {
        if (options is { IsLocal: false, Shard: { } pin } && _placement.BeginMove(options.Group, name, pin) is { } from)
        {
            return MoveAndOpenAsync(from, pin);
        }

        bool isCurrent = Roster.Spans(options) && Roster.HasGroups && !Roster.IsJoining;
        uint[] members = isCurrent ? Roster.InitialMembers : Roster.Configured;
        var membership = new GroupMembership(members, _seed, Incarnation) { IsCurrent = isCurrent };
        EngineShard shard = _shards[_placement.Assign(options.Group, options.Shard)];
        RequireProtocol(options.Factory.Kind, name);
        return shard.OpenGroupAsync(new GroupRequest(name, machine, options), membership, cancellationToken);

        async ValueTask<Group> MoveAndOpenAsync(int source, int target)
        {
            await RestoredGroupMove.RunAsync(options.Group, _shards[source], _shards[target]).ConfigureAwait(false);
            _placement.EndMove(options.Group, target);
            return await OpenGroupAsync(name, machine, options, cancellationToken).ConfigureAwait(false);
        }
    }

    public int? CountMoves() => _placement.CountMoves();

    /// <summary>Any thread: closes or deletes a group.</summary>
    internal async Task RemoveGroupAsync(uint id, bool deletes, CancellationToken cancellationToken)
    {
        EngineShard shard =
            _placement.Contains(id) ? _shards[_placement.Assign(id, null)] : throw GroupCatalog.NotFound(id);
        await shard.RemoveGroupAsync(id, deletes, cancellationToken).ConfigureAwait(false);
        if (deletes)
        {
            // It may be a dropped document, which needs no spare copy any longer.
            shard.Loop.Service<DocumentTurns>().OnlyCopies.Remove(id);
        }
    }

    /// <summary>Any thread.</summary>
    internal ValueTask<Document> OpenDocumentAsync(
        string name, DocumentOptions options, CancellationToken cancellationToken)
    {
        RequireProtocol(ProtocolKind.Raft, name);
        return Documents.OpenAsync(name, options, cancellationToken);
    }

    internal async ValueTask DisposeAsync()
    {
        if (_shards.Any(static shard => shard.IsInside))
        {
            throw new InvalidOperationException(
                "the engine cannot be disposed from inside Apply or a query: the shard would wait for itself");
        }

        _ = await Changes.StopAsync(abandons: false).ConfigureAwait(false);
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            Array.ForEach(_shards, static shard => shard.Close());
        }

        if (await ShutdownWait.WaitAsync(_stopped, _shards, Options.CloseTimeout).ConfigureAwait(false) is { } cause)
        {
            string message = $"Replica {Options.Replica} did not shut down within CloseTimeout: {cause}. No committed "
                + "data is lost. Shutdown continues in the background; call DisposeAsync again to wait for it.";
            Options.Report(LogEvent.ShutdownIncomplete, message);
            throw new TimeoutException(message);
        }
    }

    private static EngineHost Open(EngineOptions options, HostLog log, UndoStack undo)
    {
        if (!Directory.Exists(options.Directory))
        {
            throw new EngineOpenException(
                $"the data directory {options.Directory} does not exist; run '{options.FormatCommand}' first");
        }

        CpuAffinity.Verify(options);
        DirectoryLock directoryLock = undo.Push(DirectoryLock.Acquire(options.Directory));
        ReplicaRecord record = ReplicaStanding.ReadUnlessStopped(options.Directory);
        var placement = new ShardPlacement(options.Shards);
        var storages = new ShardStorage[options.Shards];
        for (int shard = 0; shard < storages.Length; shard++)
        {
            storages[shard] = undo.Push(ShardStorage.Open(options, shard, ShardBuilder.Recoveries));
            storages[shard].Recovery.Peers.AreRemote = true;
            VerifyIncarnation(options, storages[0], storages[shard]);
            RecordGroups(placement, storages[shard]);
        }

        CredentialStore? credentials = options.TransportSecurity is { } security
            ? undo.Push(TransportSetup.OpenCredentials(options, security, storages[0]))
            : null;
        TransportListener? listener = Ambient.Network is null
            ? undo.Push(new TransportListener(TransportSetup.OptionsOf(options, storages[0], credentials)))
            : null;
        var transports = new OpenedTransport[options.Shards];
        var shards = new EngineShard[options.Shards];
        for (int shard = 0; shard < shards.Length; shard++)
        {
            ShardStorage storage = storages[shard];
            TransportOptions transportOptions = TransportSetup.OptionsOf(options, storage, credentials);
            transports[shard] = PeerTransportChoice.Open(options, storage.Uring, transportOptions, listener);
            storage.IsNetworkFallback = transports[shard].IsFallback;
            ITransport transport = undo.Push(transports[shard].Transport);
            ITransport carrier = options.Taps?.Transport(transport) ?? transport;
            shards[shard] = new EngineShard(options, storages[shard], carrier);
        }

        Array.ForEach(transports, static it => it.Start());
        listener?.Acceptor.Start();
        return new EngineHost(options, log, directoryLock, listener, credentials, storages, shards, placement, record)
            .Start(storages, undo);
    }

    private static EngineHost OpenInMemory(EngineOptions options, MemoryNode node, HostLog log, UndoStack undo)
    {
        CpuAffinity.Verify(options);
        var placement = new ShardPlacement(options.Shards);
        var storages = new ShardStorage[options.Shards];
        var shards = new EngineShard[options.Shards];
        for (int shard = 0; shard < shards.Length; shard++)
        {
            ShardStorage storage = undo.Push(ShardStorage.Open(options, shard, ShardBuilder.Recoveries, node));
            storages[shard] = storage;
            RecordGroups(placement, storage);
            ITransport transport = undo.Push(node.Network.Attach(storage.Log.Identity, shard, storage.Ring.Wake));
            shards[shard] = new EngineShard(options, storage, transport);
        }

        return new EngineHost(options, log, null, null, null, storages, shards, placement, null).Start(storages, undo);
    }

    private static void RecordGroups(ShardPlacement placement, ShardStorage storage)
    {
        foreach (uint group in storage.Recovery.Groups.Concat(storage.Recovery.Deleted))
        {
            placement.Record(group, storage.Number, storage.Recovery.RestoredNameOf(group));
        }
    }

    private EngineHost Start(ShardStorage[] storages, UndoStack undo)
    {
        Array.ForEach(storages, RecordStored);

        // A release that added the first document may have been rolled back before the control group formed.
        bool isControlUnused = storages[0].Recovery.Peek(ControlGroup.Id) is { IsUnused: true };
        Housekeeping.Start();
        _upkeep = Task.WhenAll(
            Pilot?.RunAsync(_shards[0].Stopped, Housekeeping) ?? Task.CompletedTask,
            GroupCensus.RunAsync(Loop, Roster, _shards[0].Rpc!, Housekeeping),
            Roster.Record.KeepAsync(Housekeeping));
        Array.ForEach(_shards, static shard => shard.Start());
        undo.Keep();
        _log.Flush();
        Changes.Start();
        bool hasPartitions = _placement.Contains(DocumentPartitions.IdOf(0));
        if (_placement.Contains(ControlGroup.Id) && (hasPartitions || !isControlUnused))
        {
            // Other replicas need this one's vote even if it opens no document. Opening one reports any failure.
            _ = hasPartitions ? Documents.Catalog.StartAsync() : (Task)Documents.ControlAsync(CancellationToken.None);
        }

        return this;
    }

    Dictionary<uint, string> IEngineHost.ListDeclared() => Histories.Declared().Where(static it => it.Id is not null)
        .DistinctBy(static it => it.Id).ToDictionary(static it => it.Id!.Value, static it => it.Declaration!);

    private void RecordStored(ShardStorage storage)
    {
        foreach (uint group in storage.Recovery.Groups)
        {
            if (storage.Recovery.Peek(group) is { IsUnused: false })
            {
                Roster.RecordStored(group);
            }

            if (storage.Recovery.Peek(group)?.Descriptor is { } descriptor)
            {
                RequireProtocol(descriptor.Protocol, descriptor.Name);
            }
        }
    }

    private void RequireProtocol(ProtocolKind protocol, string name)
    {
        if (_faultModel.Require(protocol, name) && protocol == ProtocolKind.HotStuff)
        {
            Array.ForEach(_shards, static shard => shard.Loop.Post(shard.Loop.StopTrustingPeers));
        }
    }

    /// <summary>Rejects a shard directory of another incarnation, whose votes and entries are not ours.</summary>
    private static void VerifyIncarnation(EngineOptions options, ShardStorage first, ShardStorage storage)
    {
        if (storage.Log.Identity != first.Log.Identity)
        {
            throw new EngineOpenException(
                $"replica {options.Replica} cannot open {options.Directory}: the directory of shard {storage.Number} "
                + $"has incarnation {storage.Log.Identity.Incarnation:x16}, but the data directory has "
                + $"{first.Log.Identity.Incarnation:x16}: they were not formatted together; restore the right one");
        }
    }

    private static EngineOpenException CannotOpen(EngineOptions options, Exception error) =>
        new($"replica {options.Replica} cannot open {options.Directory}: {error.Message}", error);

    /// <summary>Releases the shared resources after the last shard stops. A fault stops only its shard.</summary>
    private async Task EndAsync()
    {
        await Task.WhenAll(_shards.Select(static shard => shard.Stopped)).ConfigureAwait(false);
        Housekeeping.Stop();

        // These write to the directory, which the caller may delete or open again.
        await Task.WhenAll(Documents.Recording, _upkeep).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _credentials?.Dispose();
        _listener?.Dispose();
        _lock?.Dispose();
        await Task.WhenAll(_shards.Select(static shard => shard.Loop.Shard.Calls.Drained)).ConfigureAwait(false);
        _log.Dispose();
    }

    /// <summary>Disposes the resources opened so far if opening fails.</summary>
    private sealed class UndoStack : IDisposable
    {
        private readonly Stack<IDisposable> _opened = new();

        internal T Push<T>(T item)
            where T : IDisposable
        {
            _opened.Push(item);
            return item;
        }

        internal void Keep() => _opened.Clear();

        public void Dispose()
        {
            while (_opened.TryPop(out IDisposable? item))
            {
                item.Dispose();
            }
        }
    }
}
