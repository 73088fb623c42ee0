using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.HotStuff;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Raft;
using CoreEngine.Recovery;
using CoreEngine.Settings;
using Microsoft.Extensions.Logging;

namespace CoreEngine;

/// <summary>The settings of an engine, validated by <see cref="Engine.OpenAsync"/>.</summary>
public sealed record EngineOptions : IConfigurable
{
    /// <summary>This replica's ID, as passed to <see cref="Engine.Format"/>.</summary>
    public required uint Replica { get; init; }

    /// <summary>The data directory. It must have been formatted; it belongs to one engine at a time.</summary>
    public required string Directory { get; init; }

    /// <summary>The endpoint for other replicas. An address other than loopback requires
    /// <see cref="TransportSecurity"/> or <see cref="TrustedNetwork"/>.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>The host name or IP address, with the port, at which other replicas reach this one. Raft groups store
    /// it in place of any other address for this member. The default, null, uses <see cref="Listen"/> and leaves a
    /// stored address unchanged.</summary>
    /// <exception cref="ArgumentException">It is neither an IP endpoint nor a valid host name and port.</exception>
    public EndPoint? Advertise { get; init => field = IO.Transport.PeerAddress.Normalize(value); }

    bool IConfigurable.IsFromHost { get; set; }

    /// <summary>Whether a host derived <see cref="Advertise"/> from its peers, and the user did not set it.</summary>
    internal bool IsAdvertiseDerived { get; init; }

    /// <summary>This replica's <see cref="Member.Zone"/>, such as <c>eu-west/a</c>. The default is null.</summary>
    /// <remarks>Raft groups store it once all their members support feature level 6. Null leaves a
    /// stored zone unchanged.</remarks>
    public string? Zone { get; init; }

    /// <summary>The zones or whole regions in which Raft groups should be led, best first. Use the same list on all
    /// replicas. The default is empty.</summary>
    public IReadOnlyList<string> PreferredZones { get; init; } = [];

    /// <summary>Whether a Raft group's leadership moves to the region from which most of its proposals keep coming.
    /// With <see cref="PreferredZones"/>, it moves only among those. The default is false.</summary>
    public bool LeaderFollowsWriters { get; init; }

    /// <summary>The <see cref="MembershipChange.GridFailures"/> that this replica applies to the Raft groups it leads.
    /// Use the same value on all replicas. The default, null, leaves each group's rule unchanged.</summary>
    public int? GridFailures { get; init; }

    /// <summary>How long a voter of a Raft group may be down or behind before it becomes a learner, until it has caught
    /// up. At least twice <see cref="ElectionMax"/>. The default, null, never demotes a voter.</summary>
    public TimeSpan? InSyncTimeout { get; init; }

    /// <summary>The fewest voters with data that <see cref="InSyncTimeout"/> leaves, from 2. The default is 3.
    /// </summary>
    public int MinInSync { get; init; } = 3;

    /// <summary>The certificates for mutual TLS 1.3, set on all replicas or none. The default, null, uses plaintext and
    /// allows only loopback addresses, unless <see cref="TrustedNetwork"/> is set.</summary>
    public TransportSecurity? TransportSecurity { get; init; }

    /// <summary>Allows unencrypted data outside loopback: TCP without <see cref="TransportSecurity"/>, and
    /// <see cref="PeerTransport.Fabric"/> with or without it. It also admits other users' processes on loopback. The
    /// default is false.</summary>
    /// <remarks>Anyone who can capture the traffic can read all data. Without <see cref="TransportSecurity"/>, anyone
    /// who can connect can also pose as a replica. This option never turns TLS off.</remarks>
    public bool TrustedNetwork { get; init; }

    /// <summary>The other replicas. Empty for a cluster of one.</summary>
    public IReadOnlyList<Peer> Peers { get; init; } = [];

    /// <summary>Whether to wait until a member adds this replica. It has no effect once one has. By default, the
    /// first groups are bootstrapped from this replica and <see cref="Peers"/>, which must each be up once.</summary>
    public bool Join { get; init; }

    /// <summary>If set, the replicas add, replace and retire each other until the cluster matches it.</summary>
    internal ClusterLayout? Layout { get; init; }

    /// <summary>The expected cluster ID of the directory. The default, null, accepts any.</summary>
    public ClusterId? Cluster { get; init; }

    /// <summary>The leader's heartbeat interval. The default is 50 ms.</summary>
    public TimeSpan Heartbeat { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The minimum election timeout, at least three heartbeats. The default is 300 ms.</summary>
    public TimeSpan ElectionMin { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>The maximum of the randomized election timeout. The default is 600 ms.</summary>
    public TimeSpan ElectionMax { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>How long a leader's disk may be stalled or full before it steps down; at least
    /// <see cref="ElectionMax"/>. The default, null, means twice that value and at least one second.</summary>
    public TimeSpan? DiskStall { get; init; }

    /// <summary>The idle time after which a group stops its own heartbeats and relies on those between nodes. A
    /// proposal or read wakes it. Zero disables this. The default is one second. A shard with proposals in flight and
    /// many active groups waits ten times as long.</summary>
    public TimeSpan QuiesceAfter { get; init; } = DefaultQuiesceAfter;

    internal static TimeSpan DefaultQuiesceAfter => TimeSpan.FromSeconds(1);

    internal const int DefaultCrowdedGroups = 64;

    private const long DefaultSegmentBytes = 64L * 1024 * 1024;

    /// <summary>With this many active groups, a shard slows heartbeats and turns in slices. Lower in tests.</summary>
    internal int CrowdedGroups { get; init; } = DefaultCrowdedGroups;

    /// <summary>Set while the protocol is traced; null otherwise.</summary>
    internal EngineTaps? Taps { get; init; }

    /// <summary>Null unless the engine belongs to an <see cref="InMemoryCluster"/>.</summary>
    internal MemoryNode? Memory { get; init; }

    /// <summary>Null except in an application's unit test: the time of day for transactions and their alarms.</summary>
    internal TimeProvider? TestTime { get; init; }

    /// <summary>The initial value of the 32-bit counters that wrap. Zero except in tests.</summary>
    internal uint CounterStart { get; init; }

    /// <summary>Why io_uring failed in the first attempt to open the engine; null during that attempt.</summary>
    internal string? UringFailure { get; init; }

    /// <summary>The time from the call after which a proposal returns Unknown, or is refused if it is still queued.
    /// The default is 10 seconds.</summary>
    public TimeSpan ProposalTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long disposal waits for leadership transfers, pending proposals, and peers to store the last
    /// changes of documents. Zero skips the transfers. The wait ends early if no peer has been connected for twice
    /// <see cref="ElectionMax"/>. The default is 5 seconds.</summary>
    public TimeSpan CloseTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a peer may be unreachable, or a new group may wait for its members, before that is logged as
    /// a warning. The default of 30 seconds covers a normal restart.</summary>
    public TimeSpan PeerWarningAfter { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The log segment size, as formatted: a multiple of 1 MiB up to 1 GiB. The default is 64 MiB.</summary>
    public long SegmentBytes { get; init; } = DefaultSegmentBytes;

    /// <summary>The number of shards, from 1 (the default) to 64. Each has its own thread, log and connections. It must
    /// match the formatted directory and the other replicas. Restoring a backup can raise it.</summary>
    public int Shards { get; init; } = 1;

    /// <summary>The CPU to pin each shard's thread to, numbered as in <c>lscpu</c>. CPUs may repeat and are not
    /// reserved. Opening fails if one is unavailable. The default, null, pins nothing.</summary>
    public IReadOnlyList<int>? ShardCores { get; init; }

    /// <summary>How long a busy shard polls for work before sleeping, up to 1 ms. This lowers latency only if each
    /// shard has a core to itself. Idle shards always sleep. The default is zero.</summary>
    public TimeSpan SpinFor { get; init; }

    /// <summary>How long small proposals wait to form a larger batch, up to 100 ms. This saves writes on a throttled
    /// disk. The first proposal after a pause and batches of 64 KiB do not wait. The default is zero.</summary>
    public TimeSpan GatherFor { get; init; }

    /// <summary>The rate at which the log and snapshots are checked for corruption, which is then repaired from peers.
    /// Zero disables scrubbing. The default is 1 MiB per second.</summary>
    public long ScrubBytesPerSecond { get; init; } = 1024 * 1024;

    /// <summary>The minimum interval between scrub passes. The default is one hour.</summary>
    public TimeSpan ScrubEvery { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How much of a shard's most recent log stays uncompressed. Older segments are compressed with LZ4 in the
    /// background. <see cref="long.MaxValue"/> disables this. The default is 1 GiB.</summary>
    public long UncompressedLogBytes { get; init; } = 1024L * 1024 * 1024;

    /// <summary>The size of the process's live managed heap, including the application's objects, from which stores,
    /// documents, caches and key tables stop growing. <see cref="long.MaxValue"/> disables this. The default, null, is
    /// half of the heap limit plus up to 32 MiB. Data below an eighth of that may grow until the heap is nearly full.
    /// </summary>
    public long? MemoryBudgetBytes { get; init; }

    /// <summary>Set when the engine opens. Null in the simulator.</summary>
    internal Context.HeapBudget? Budget { get; init; }

    /// <summary>False for a replica in memory, and for the simulator's shards, which run without an engine.</summary>
    internal bool HasDirectory => Memory is null && Budget is not null;

    /// <summary>The command that prepares a directory which these options can open.</summary>
    internal string FormatCommand => $"coreengine format {Directory} --replica {Replica}"
        + (Cluster is { } cluster ? $" --cluster {cluster}" : "")
        + (Shards == 1 ? "" : $" --shards {Shards}")
        + (SegmentBytes == DefaultSegmentBytes ? "" : $" --segment-bytes {SegmentBytes}");

    /// <summary>The disk I/O backend. The default is <see cref="DiskRing.Auto"/>.</summary>
    public DiskRing DiskRing { get; init; }

    /// <summary>The network backend. The default is <see cref="PeerTransport.Auto"/>.</summary>
    public PeerTransport PeerTransport { get; init; }

    /// <summary>
    /// The libfabric provider of <see cref="PeerTransport.Fabric"/>: <c>shm</c> (the default) between processes of one
    /// machine, <c>tcp;ofi_rxm</c> or <c>verbs;ofi_rxm</c>. Others are untested.
    /// </summary>
    public string FabricProvider { get; init; } = "shm";

    /// <summary>Where <see cref="PeerTransport.Fabric"/> sends and receives data: a network interface such as
    /// <c>ib0</c>, a local IP address, or a libfabric domain such as <c>mlx5_0</c>. The default, null, uses the address
    /// of <see cref="Listen"/>, which then must not be a wildcard.</summary>
    public string? FabricInterface { get; init; }

    /// <summary>Null unless the transport is the fabric.</summary>
    internal string? FabricProviderInUse => PeerTransport == PeerTransport.Fabric ? FabricProvider : null;

    internal IO.Transport.LoopbackCause LoopbackCause =>
        IO.Transport.LoopbackRule.CauseOf(TransportSecurity is not null, TrustedNetwork, FabricProviderInUse);

    internal bool IsLoopbackOnly => LoopbackCause != IO.Transport.LoopbackCause.None;

    /// <summary>The highest level that this replica accepts. Tests lower it to get a group in an old format.</summary>
    internal int FeatureLevel { get; init; } = FeatureLevels.Highest;

    /// <summary>The seed for randomized timeouts. The default, 0, chooses a random seed.</summary>
    public ulong Seed { get; init; }

    /// <summary>Receives one line per notable event (connections, elections, faults). May be null.</summary>
    /// <remarks>Called on a dedicated thread, in order, with control characters escaped. It may block or throw without
    /// affecting replication: up to 16,384 lines are queued, and a later line reports how many were dropped. Opening
    /// and disposal each wait up to two seconds for queued lines.</remarks>
    public Action<string>? Log { get; init; }

    /// <summary>Receives the same lines as <see cref="Log"/>, with levels and event IDs, in the category
    /// <c>CoreEngine</c>. May be null. The engine does not dispose it.</summary>
    /// <remarks>The logger shares the thread and the queue of <see cref="Log"/>.</remarks>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The fraction, from 0 to 1, of proposals and reads without a parent span that are offered to tracing
    /// listeners. The default is 0.01. A call with a parent span is offered if that span is recorded.</summary>
    public double TraceSampleRatio { get; init; } = 0.01;

    /// <summary>The settings of the documents in <see cref="Engine.Documents"/>.</summary>
    public NamedDocumentOptions NamedDocuments { get; init; } = new();

    /// <summary>The queue in front of both log sinks. Null in the simulator, which logs synchronously.</summary>
    internal Action<LogLine>? LogQueue { get; init; }
}

/// <summary>The snapshot schedule and log retention of a group.</summary>
/// <remarks>If a snapshot holds up commands, each replica waits for its own time slot after a trigger. The log then
/// grows to at most twice <see cref="LogBytes"/> or <see cref="Age"/>.</remarks>
public sealed record SnapshotOptions
{
    /// <summary>The bytes of applied entries that trigger a snapshot. Zero disables this trigger. The default is 256
    /// MiB.</summary>
    public long LogBytes { get; init; } = 256L * 1024 * 1024;

    /// <summary>The age of the oldest applied entry outside a snapshot that triggers a new one. Zero disables this
    /// trigger. The default is one hour.</summary>
    /// <remarks>A state above 4 MiB waits 24 times as long, unless the log reaches an eighth of its size.</remarks>
    public TimeSpan Age { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The maximum log retained for lagging members after a snapshot. Members that lag further receive the
    /// snapshot. The default is 64 MiB.</summary>
    /// <remarks>Unless it is zero, a Raft leader keeps up to the size of a snapshot above 4 MiB for them.</remarks>
    public long KeptLogBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>Keeps entries in the log for this long although a snapshot covers them, for change feeds. With
    /// <see cref="RetainBytes"/> as well, whichever limit is reached first applies. The default, zero, sets no age.
    /// </summary>
    /// <remarks>Each replica follows its own value. A full disk overrides retention.</remarks>
    public TimeSpan RetainFor { get; init; }

    /// <summary>Keeps this many bytes of the newest entries in the log although a snapshot covers them. The default,
    /// zero, sets no size.</summary>
    /// <inheritdoc cref="RetainFor" path="/remarks"/>
    public long RetainBytes { get; init; }

    /// <summary>The snapshot transfer rate to each peer. The default is 64 MiB per second.</summary>
    public long SendBytesPerSecond { get; init; } = 64L * 1024 * 1024;

    /// <summary>The snapshot compression, which may differ between replicas. The default is LZ4.</summary>
    public SnapshotCompression Compression { get; init; } = SnapshotCompression.Lz4;
}

/// <summary>How a snapshot's chunks are stored and sent.</summary>
public enum SnapshotCompression
{
    /// <summary>Uncompressed.</summary>
    None,

    /// <summary>Compressed with LZ4, except for chunks that would not shrink.</summary>
    Lz4,
}

/// <summary>The settings of a group.</summary>
public sealed record GroupOptions : IConfigurable
{
    private static readonly ReplicationWindows DefaultWindows = new();

    /// <summary>The group ID, from 1 and equal on all replicas. The default is 1.</summary>
    public uint Group { get; init; } = 1;

    /// <summary>The group's shard, from 0. It must be equal on all replicas, and can change only at the first opening
    /// after a restore. The default, null, keeps an existing group's shard and derives a new group's from its ID.
    /// </summary>
    public int? Shard { get; init; }

    /// <summary>The IDs of the replicas that bootstrap this Raft group, equal on all of them. Each must be online once.
    /// A replica that is not listed waits to be added, as with <see cref="Join"/>. The default, null, uses the voters
    /// among <see cref="Engine.Members"/>.</summary>
    /// <remarks>It overrides <see cref="EngineOptions.Join"/>, and has no effect once the group has formed. Replicas
    /// whose lists overlap but differ never both form the group. Lists with no common member cannot be detected.
    /// </remarks>
    public IReadOnlyList<uint>? InitialMembers { get; init; }

    /// <summary>Whether this replica never bootstraps this Raft group, and waits until a member adds it. It has no
    /// effect on a member. The default is false.</summary>
    public bool Join { get; init; }

    /// <summary>Replaces <see cref="EngineOptions.PreferredZones"/> for this group, unless it is null.</summary>
    public IReadOnlyList<string>? PreferredZones { get; init; }

    /// <summary>Whether a follower forwards proposals to the leader. The default is true.</summary>
    public bool Forward { get; init; } = true;

    /// <summary>The size of the proposal queue: a power of two, at least 64 KiB. The default is 4 MiB.</summary>
    public int QueueBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>The limit on pending proposals: a power of two up to the default of 32,768.</summary>
    public int ProposalsMax { get; init; } = Limits.ProposalsMax;

    /// <summary>How many idempotency keys the group remembers, from 16,384 to 16,777,216, rounded up to a power of two.
    /// The default, zero, means 2,097,152 with Raft, doubled as needed while every member's memory budget allows. With
    /// HotStuff it means 4,194,304 for a typed state machine and 16,384 for others.
    /// Replies are cached up to 64 bytes per key of this limit. Memory follows use.</summary>
    /// <remarks>Set it on all replicas. A Raft group keeps the largest value of any replica that has proposed a key. It
    /// needs feature level 4 above 16,384, and level 5 above
    /// 2,097,152. In a HotStuff group the value is permanent, and replicas with another value are ignored.</remarks>
    public int MaxIdempotencyKeys { get; init; }

    /// <summary>Whether a Raft leader tells its followers of each commit at once, which costs a round of messages. By
    /// default the next entries tell them, or a message a millisecond later. A follower's own proposals never wait.
    /// </summary>
    public bool NotifyFollowersEagerly { get; init; }

    bool IConfigurable.IsFromHost { get; set; }

    internal int? KeyScale =>
        MaxIdempotencyKeys == 0 ? null : KeyCapacity.ScaleFor(MaxIdempotencyKeys);

    /// <summary>Enables <see cref="Read.Lease"/>. The value is permanent and must be equal on all replicas. The
    /// default, null, disables leases.</summary>
    public LeaseOptions? Lease { get; init; }

    /// <summary>The interval at which an idle leader appends a no-op entry to advance the committed timestamp. The
    /// default, null, appends none.</summary>
    public TimeSpan? CloseTarget { get; init; }

    /// <summary>The durability of proposals that do not specify one. The default waits for a quorum's disks. Weaker
    /// levels can lose acknowledged writes, but never let replicas diverge.</summary>
    public Model.Durability Durability { get; init; } = Model.Durability.QuorumDurable;

    /// <summary>
    /// The number of entries between comparisons of <see cref="IStateMachine.StateDigest"/>. A replica that disagrees
    /// with the majority stops its group. Use the same value on all replicas, or 0 to disable the check. The default is
    /// 4,096.
    /// </summary>
    /// <remarks>With 0, a snapshot is restored even if the digest afterwards differs from the one stored with it. Use
    /// this after changing the digest function. Typed groups compare their whole state, at most once a second, and
    /// less often the larger it is.</remarks>
    public int DigestEvery { get; init; } = 4096;

    /// <summary>Keeps a typed group's application version at or below this value, so that a release can still be rolled
    /// back. One member's setting is enough. The default, null, lets it rise once all members support it.</summary>
    public int? MaxApplicationVersion { get; init; }

    /// <summary>Whether this replica of a typed group replaces its state with a peer's snapshot if it has diverged or
    /// paused. Set it for one start. The default is false.</summary>
    /// <remarks>If no majority decides which state is right, a Raft replica takes the leader's.</remarks>
    public bool Rebuild { get; init; }

    /// <summary>What precedes an option's name in messages. A host sets the group's configuration section.</summary>
    internal string KeyPrefix { get; init; } = "GroupOptions.";

    /// <summary>Completes "start this replica with". A host also names its admin command.</summary>
    internal string RebuildAdvice { get; init; } = "GroupOptions.Rebuild";

    /// <summary>Only for a group that never gets an entry: opening the group does not open its database.</summary>
    internal bool OpensDatabaseLazily { get; init; }

    /// <summary>The handle of the faulted group that this opening rebuilds.</summary>
    internal Group? Replaces { get; init; }

    /// <summary>The epoch that removed this replica before the group opened, or 0. A later one can add it.</summary>
    internal ulong RemovedAt { get; init; }

    /// <summary>The commands that a typed state machine rejects without running them. A token from a fault or a stall
    /// report names one, or one and those that wait behind it. the same tokens on all replicas. Each records
    /// them, so remove them once all are ready.</summary>
    public IReadOnlyList<string> SkipCommands { get; init; } = [];

    /// <summary>Whether the proposing thread compresses commands of 4 KiB or more with LZ4, if that saves an eighth and
    /// all members support it. The state machine receives the original bytes. The default is true.</summary>
    public bool CompressCommands { get => RequestsCompression ?? true; init => RequestsCompression = value; }

    /// <summary>The value of <see cref="CompressCommands"/>, or null if it was not set.</summary>
    internal bool? RequestsCompression { get; private init; }

    /// <summary>The snapshot policy. A state machine without snapshots keeps its whole log.</summary>
    public SnapshotOptions Snapshots { get; init; } = new();

    /// <summary>Makes this replica the only member: the group sends nothing and commits on the local disk.</summary>
    internal bool IsLocal { get; init; }

    /// <summary>
    /// Discards a local group's stored state, so that it can be fetched from other replicas. Used after opening failed
    /// with <see cref="EngineOpenException.IsCorruption"/>.
    /// </summary>
    internal bool DiscardsState { get; init; }

    /// <summary>The limits on replication in flight. Tests lower them to reach rare states.</summary>
    internal ReplicationWindows Windows { get; init; } = DefaultWindows;

    /// <summary>Selects the group's protocol.</summary>
    internal IProtocolFactory Factory { get; init => (field, Protocol) = (value, value.Traits); } =
        RaftFactory.Instance;

    internal ProtocolTraits Protocol { get; private init; } = RaftFactory.Instance.Traits;

    /// <summary>The keys that the group signs with, or null.</summary>
    internal GroupKeys? Keys { get; init; }

    /// <summary>Null for a Raft group.</summary>
    internal HotStuffOptions? Byzantine { get; init; }

    /// <summary>Returns the default options for a HotStuff group, in which fewer than a third of the members may be
    /// malicious. An engine cannot have both such groups and Raft groups or documents.</summary>
    /// <param name="keys">This replica's private key and the public keys of the initial members.</param>
    /// <param name="options">The protocol's settings, or null for the defaults.</param>
    public static GroupOptions HotStuff(GroupKeys keys, HotStuffOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(keys);
        return new() { Factory = HotStuffFactory.Instance, Keys = keys, Byzantine = options ?? new() };
    }

    /// <summary>Returns the default options for a Raft group.</summary>
    public static GroupOptions Raft() => new();

    /// <summary>Returns the default options for a Raft group that signs checkpoints, which enables
    /// <see cref="CoreEngine.Group.GetProofAsync"/>. Its proofs detect rewriting but do not tolerate a lying leader.
    /// </summary>
    /// <param name="keys">This replica's private key and the public keys of the initial members.</param>
    public static GroupOptions Raft(GroupKeys keys)
    {
        ArgumentNullException.ThrowIfNull(keys);
        return new() { Keys = keys };
    }
}
