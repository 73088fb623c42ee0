using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Documents;
using CoreEngine.Generated;
using CoreEngine.Histories;
using CoreEngine.Lifecycle;
using CoreEngine.Model;
using CoreEngine.Shards;

namespace CoreEngine;

/// <summary>One replica: a data directory and the groups and documents stored in it.</summary>
/// <remarks>All members are thread-safe. A fault stops a group or shard, not the process; see
/// <see cref="Fault"/>.</remarks>
[SuppressMessage("Naming", "CA1724", Justification = "a released name; the clash is with a namespace inside K4os LZ4")]
public sealed partial class Engine : IAsyncDisposable
{
    /// <summary>The name of the engine's meter. Values are tagged <c>replica.id</c> and <c>shard.id</c>.</summary>
    /// <remarks>Listeners never run on a shard's thread. One that throws or blocks while a measurement is recorded
    /// only loses samples. Instruments are published inside <see cref="OpenAsync"/>, which fails if a listener throws
    /// there.</remarks>
    public const string MeterName = "CoreEngine";

    /// <summary>The name of the activity source that reports proposals and reads.</summary>
    /// <remarks>Spans are published on the thread pool within half a second, with the call's times and parent.
    /// See <see cref="EngineOptions.TraceSampleRatio"/>.</remarks>
    public const string ActivitySourceName = "CoreEngine";

    private readonly EngineHost _host;
    private readonly StoredItems _stored;

    private Engine(EngineHost host)
    {
        (_host, Calls) = (host, new PeerCalls(host.Shards[0].Rpc!));
        RemoteGroups.Serve(host, host.Documents);
        _stored = StoredItems.Serve(host, host.Documents);
        var spares = SpareCopies.Start(host, host.Documents);
        Findings = new FindingList(host, host.Histories, spares, () => (Peers, FaultTolerance, DiskLatency));
        MemoryWatch.Start(host, Calls);
        ErasureCalls.Serve(host, Calls);
    }

    /// <summary>The implementation, for tests and benchmarks.</summary>
    internal EngineHost Host => _host;

    internal FindingList Findings { get; }

    /// <summary>The cluster that the directory belongs to.</summary>
    public ClusterId Cluster => _host.Cluster;

    /// <summary>This replica's ID.</summary>
    public uint Replica => _host.Options.Replica;

    /// <summary>This replica's <see cref="EngineOptions.Zone"/>, even before a group has stored it.</summary>
    public string? Zone => _host.Options.Zone;

    /// <summary>The <see cref="EngineOptions.ProposalTimeout"/> in effect.</summary>
    public TimeSpan ProposalTimeout => _host.Options.ProposalTimeout;

    /// <summary>The IDs of this replica, its <see cref="EngineOptions.Peers"/> and the cluster's
    /// <see cref="Members"/>, in ascending order.</summary>
    public IReadOnlyList<uint> Replicas => _host.ConfiguredReplicas();

    /// <summary>The other members of this replica's groups and documents, in order of ID. Until one has formed, they
    /// are the <see cref="EngineOptions.Peers"/>.</summary>
    public IReadOnlyList<ReplicaStatus> Peers =>
    [
        .. (FaultTolerance is null
                ? Replicas.Except([Replica]).Select(_host.Loop.PeerMonitor!.StatusOf)
                : _host.Shards.ToArray().SelectMany(static shard => shard.Meter.Peers))
            .OrderBy(static peer => (peer.Replica, peer.IsReachable)).DistinctBy(static peer => peer.Replica)
            .Select(WithAllShards),
    ];

    /// <summary>How long a log write has recently taken to become durable, on the slowest shard. While a write takes
    /// longer than that, as on a hung disk, this is its age. Null before the first write.</summary>
    public TimeSpan? DiskLatency => _host.Shards.ToArray().Max(static shard => shard.Meter.DiskLatency);

    /// <summary>How many more replicas can fail, in the worst case, before one of this replica's groups loses its
    /// quorum. It is -1 if a quorum is unreachable from here, and null until a group has formed.</summary>
    /// <remarks>A peer does not count for a group that has stopped there. On a leader, nor does one that lags.
    /// </remarks>
    public int? FaultTolerance => _host.Shards.ToArray().Min(static shard => shard.Meter.FaultTolerance);

    /// <summary>A random ID assigned at formatting, which distinguishes a wiped directory from its
    /// predecessor.</summary>
    public ulong Incarnation => _host.Incarnation;

    /// <summary>A readable summary of log recovery at startup.</summary>
    public string Recovery => _host.RecoveryText;

    /// <summary>A readable summary of background checksum verification and repairs since startup.</summary>
    internal string Scrub => _host.ScrubText;

    /// <summary>A readable description of the disk and network backends in use.</summary>
    public string Backends => _host.Backends;

    /// <summary>The reason that a shard stopped, or null if all are running. Other shards keep running.</summary>
    public EngineFault? Fault => _host.Fault;

    /// <summary>Whether <see cref="DisposeAsync"/> has begun to close the engine.</summary>
    internal bool IsDisposed => _host.IsDisposed;

    /// <summary>The groups that were opened and not closed, including faulted ones, in order of ID.</summary>
    public IReadOnlyList<Group> Groups =>
        [.. _host.Shards.ToArray().SelectMany(static shard => shard.Groups).OrderBy(static group => group.Number)];

    /// <summary>The documents that are identified by their name alone. They can be created offline and deleted, and
    /// an idle one costs little more than its data.</summary>
    public DocumentCatalog Documents => _host.Documents.Catalog;

    /// <summary>Request/response calls to other replicas, for example to reach a group that this one does not
    /// host.</summary>
    public PeerCalls Calls { get; }

    /// <summary>Initializes a data directory for one replica. It never overwrites an existing log.</summary>
    /// <param name="directory">The directory, which is created if missing.</param>
    /// <param name="cluster">The cluster ID, shared by all replicas.</param>
    /// <param name="replica">The replica ID, from 1 and unique in the cluster.</param>
    /// <param name="segmentBytes">Bytes of a log segment; must match <see cref="EngineOptions.SegmentBytes"/>.</param>
    /// <param name="shards">The directory's shard count; must match <see cref="EngineOptions.Shards"/>.</param>
    /// <exception cref="EngineOpenException">The directory is already formatted or cannot be written.</exception>
    public static void Format(
        string directory, ClusterId cluster, uint replica, long segmentBytes = 64L * 1024 * 1024, int shards = 1) =>
        EngineHost.Format(directory, cluster, replica, segmentBytes, shards);

    /// <summary>Locks and recovers the directory, listens for the other replicas, and starts the shards.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    /// <exception cref="EngineOpenException">The directory is unformatted, locked, corrupt or another replica's, or the
    /// port is in use.</exception>
    public static async ValueTask<Engine> OpenAsync(
        EngineOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        Limits.Verify();
        Protocol.Crdt.CrdtLimits.Verify();
        options = DurationLimits.Apply(options);
        OptionsCheck.Verify(options);
        EngineHost host = await EngineStartup.OpenAsync(options, cancellationToken).ConfigureAwait(false);
        return new Engine(host);
    }

    /// <summary>Opens or creates a group. It can return before a leader is elected or the log is
    /// replayed.</summary>
    /// <param name="name">The group's permanent name, equal on all replicas.</param>
    /// <param name="machine">An empty state machine, which the engine restores from the snapshot and log.</param>
    /// <param name="options">The settings. Each group needs its own <see cref="GroupOptions.Group"/>, and stays open
    /// until it is closed or the engine is disposed.</param>
    /// <param name="cancellationToken">If the call ends as cancelled, the group was not opened, the state machine was
    /// not called, and the call can be retried.</param>
    /// <exception cref="ArgumentException">An option is invalid, or the group is already open.</exception>
    /// <exception cref="EngineOpenException">The name, members, keys or lease differ from the stored group's, or the
    /// engine has groups of the other protocol.</exception>
    public ValueTask<Group> OpenGroupAsync(
        string name, IStateMachine machine, GroupOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(machine);
        ArgumentNullException.ThrowIfNull(options);
        OptionsCheck.Verify(name, options);
        options = options with { Snapshots = DurationLimits.Apply(options.Snapshots) };
        options = options with { InitialMembers = options.InitialMembers?.Order().ToArray() };
        options.Factory.Validate(_host.Options, options);
        options = options with { SkipCommands = options.SkipCommands.ToArray() };
        OptionsCheck.Verify(machine, options);
        (machine as Typed.IReleasedMachine)?.VerifyRelease();
        (_host.Options.TestTime is null ? null : machine as Typed.ITestedMachine)?.BeginTest();
        return AlarmClock.StartWhenOpen(_host.OpenGroupAsync(name, machine, options, cancellationToken), machine);
    }

    /// <summary>Lists the groups in the data directory, open or not, in order of ID.</summary>
    /// <exception cref="InvalidOperationException">The engine was disposed, or a shard has faulted.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<IReadOnlyList<StoredGroup>> ListGroupsAsync(CancellationToken cancellationToken = default)
    {
        StoredGroup[][] shards = await Task.WhenAll(
            _host.Shards.ToArray().Select(shard => shard.ListGroupsAsync(cancellationToken))).ConfigureAwait(false);
        return
        [
            .. shards.SelectMany(static groups => groups)
                .Where(static group => !DocumentPartitions.IsPartition(group.Id, group.Name))
                .OrderBy(static group => group.Id),
        ];
    }

    /// <summary>Stops a group on this replica and keeps its data, so that it can be opened again.</summary>
    /// <remarks>It transfers leadership and waits up to <see cref="EngineOptions.CloseTimeout"/> for pending proposals.
    /// It completes only when the state machine is no longer running. Repeating the call is harmless.</remarks>
    /// <param name="id">The group ID.</param>
    /// <param name="cancellationToken">Stops the wait, not the operation.</param>
    /// <exception cref="ArgumentException">The engine has no such group.</exception>
    /// <exception cref="InvalidOperationException">The engine was disposed, or a shard has faulted.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task CloseGroupAsync(uint id, CancellationToken cancellationToken = default) =>
        _host.RemoveGroupAsync(id, deletes: false, cancellationToken);

    /// <summary>Closes a group and permanently deletes this replica's log and snapshots of it.</summary>
    /// <remarks>The ID can never be opened in this data directory again. If the group continues on other replicas,
    /// remove this one from its members first. Repeating the call is harmless.</remarks>
    /// <param name="id">The group ID.</param>
    /// <param name="cancellationToken">Stops the wait, not the operation.</param>
    /// <exception cref="ArgumentException">The engine has no such group.</exception>
    /// <exception cref="InvalidOperationException">The engine was disposed, or a shard has faulted.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task DeleteGroupAsync(uint id, CancellationToken cancellationToken = default) =>
        _host.RemoveGroupAsync(id, deletes: true, cancellationToken);

    /// <summary>Opens a numbered document, which has its own log and settings, and starts replicating it.</summary>
    /// <remarks>The cluster's first document needs every running member to open one. After that, a majority is needed
    /// only to register a new name and ID, or if the document is older than this replica's actor ID. A call that was
    /// cancelled, timed out or refused for its name or ID can be retried. See also <see cref="Documents"/>.</remarks>
    /// <param name="name">The document's name. Names and IDs correspond one to one across the cluster.</param>
    /// <param name="options">The document's ID and settings.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="ArgumentException">A setting is invalid, or the document is already open.</exception>
    /// <exception cref="EngineOpenException">The name or ID is used otherwise, the cluster already has 16,384
    /// documents, or <see cref="DocumentOptions.OpenTimeout"/> has passed.</exception>
    public ValueTask<Document> OpenDocumentAsync(
        string name, DocumentOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        OptionsCheck.Verify(name, options);
        options = options with { Snapshots = DurationLimits.Apply(options.Snapshots) };
        return _host.OpenDocumentAsync(name, options, cancellationToken);
    }

    /// <summary>Writes a checksummed backup of groups, documents and sharded stores while they keep running.</summary>
    /// <remarks>A group is saved at one log index, with its sessions and idempotency keys, and includes every command
    /// committed before the call. A document includes every ordered change committed before the call, and all other
    /// changes that have reached this replica. A store is saved whole at one timestamp, wherever its groups are,
    /// and includes every commit before the call. Different items are saved at different moments.</remarks>
    /// <param name="destination">Written asynchronously and in order, flushed and left open. After an exception it
    /// does not hold a valid backup.</param>
    /// <param name="names">The groups, documents and stores to save. Null saves all or fails, and includes what
    /// is closed, or stored only on peers.</param>
    /// <param name="allowStale">Saves what this replica has applied, without a quorum. Stores ignore it.</param>
    /// <param name="cancellationToken">Stops the backup.</param>
    /// <exception cref="BackupException">An item cannot be saved, or is selected in part.</exception>
    public ValueTask<BackupSummary> BackupAsync(
        Stream destination,
        IReadOnlyCollection<string>? names = null,
        bool allowStale = false,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        OptionsCheck.Require(names is not { Count: 0 }, nameof(names), "must not be empty; null saves everything");
        HashSet<string>? selected = names is null ? null : [.. names];
        return new(EngineBackup.RunAsync(_stored, destination, selected, allowStale, cancellationToken));
    }

    /// <summary>Reads a backup to its end, validates its structure and checksums, and describes it.</summary>
    /// <exception cref="BackupException">It is truncated, corrupt, of a newer format or not a backup.</exception>
    public static ValueTask<BackupSummary> VerifyBackupAsync(
        Stream backup, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(backup);
        return new BackupReader(backup, null, cancellationToken).ReadAsync();
    }

    /// <summary>Creates the data directory of a new cluster's replica from a backup, in place of
    /// <see cref="Format"/>. Restore the same backup on every initial member, then open them as usual.</summary>
    /// <param name="backup">Read again and left open. If it cannot seek, it is copied to the data directory.</param>
    /// <param name="options">The replica's options. Members and addresses may differ from the old cluster's. Without
    /// <see cref="EngineOptions.Cluster"/>, the backup's ID is kept. Groups with signing keys need a new ID.</param>
    /// <param name="sourceCluster">The cluster that the backup must come from. The default is
    /// <see cref="EngineOptions.Cluster"/>, or any if that is not set.</param>
    /// <param name="cancellationToken">Stops the restore and removes its files.</param>
    /// <exception cref="BackupException">The backup is invalid or does not match the options, or the directory holds
    /// a replica. Nothing was written.</exception>
    /// <exception cref="IOException">The backup cannot be read or the directory cannot be written.</exception>
    /// <exception cref="EngineOpenException">The log cannot be created.</exception>
    public static ValueTask<BackupSummary> RestoreAsync(
        Stream backup,
        EngineOptions options,
        ClusterId? sourceCluster = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(backup);
        ArgumentNullException.ThrowIfNull(options);
        var restore = new DirectoryRestore(options, sourceCluster, cancellationToken);
        return new(Task.Run(() => restore.RunAsync(backup), cancellationToken));
    }

    /// <summary>Includes a component in backups and in changes of the cluster's replicas.</summary>
    /// <returns>Disposing it ends the registration.</returns>
    /// <exception cref="ArgumentException">The name is empty, longer than 64 bytes or already registered.</exception>
    internal IDisposable Register(IGroupOwner owner)
    {
        ArgumentNullException.ThrowIfNull(owner);
        OptionsCheck.Require(
            StrictUtf8.GetBytes(owner.Name).Length is > 0 and <= 64, nameof(owner), "needs a name of 1 to 64 bytes");
        return _host.Owners.Add(owner);
    }

    /// <summary>Reloads the TLS files now. Existing connections are renewed one at a time in the background.</summary>
    /// <returns>True if the credentials changed.</returns>
    /// <exception cref="EngineOpenException">The files are unusable. The old credentials remain in use.</exception>
    /// <exception cref="InvalidOperationException">The engine does not use TLS.</exception>
    public bool ReloadCredentials() => _host.ReloadCredentials();

    /// <summary>Transfers leadership, waits up to <see cref="EngineOptions.CloseTimeout"/> for pending proposals, and
    /// closes the engine. Proposals that are still undecided return Unknown.</summary>
    /// <remarks>Once it has returned, no state machine, snapshot or query is running or will be called again.</remarks>
    /// <exception cref="TimeoutException">Application code was still running three seconds after the close timeout, or
    /// disk I/O thirty seconds after it; the message says which. No committed data is lost. Unless the shard's own
    /// thread is blocked, pending calls have completed and the directory is free. Call again to wait longer.
    /// </exception>
    /// <exception cref="InvalidOperationException">Called from inside <see cref="IStateMachine.Apply"/>.</exception>
    public ValueTask DisposeAsync() => _host.DisposeAsync();

    /// <summary>Each shard has connections of its own, so their rates add up.</summary>
    private ReplicaStatus WithAllShards(ReplicaStatus peer)
    {
        ReplicaStatus[] all = peer.IsReachable
            ? Array.ConvertAll(_host.Shards.ToArray(), shard => shard.Loop.PeerMonitor!.StatusOf(peer.Replica))
            : [];
        return peer with
        {
            RoundTrip = all.Max(static one => one.RoundTrip),
            DeliveryRate = all.Sum(static one => one.DeliveryRate) is > 0 and var rate ? rate : null,
            ReceiveRate = peer.IsReachable ? all.Sum(static one => one.ReceiveRate) : null,
        };
    }
}
