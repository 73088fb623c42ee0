using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.Model;

namespace CoreEngine.Cli.Config;

/// <summary>
/// The settings of one replica, as the file holds them. Read and checked by <see cref="ReplicaConfigReader"/>.
/// </summary>
internal sealed record ReplicaConfig
{
    /// <summary>This replica's ID.</summary>
    internal uint Replica { get; init; }

    /// <summary>The data directory, as an absolute path.</summary>
    internal string Directory { get; init; } = string.Empty;

    /// <summary>The cluster that the directory must belong to; null accepts the stored ID.</summary>
    internal ClusterId? Cluster { get; init; }

    /// <summary>Where other replicas reach this one.</summary>
    internal IPEndPoint Listen { get; init; } = new(IPAddress.Loopback, 0);

    /// <summary>The address that other replicas connect to, if it is not <see cref="Listen"/>.</summary>
    internal EndPoint? Advertise { get; init; }

    /// <summary>Where RESP clients reach this one.</summary>
    internal IPEndPoint Client { get; init; } = new(IPAddress.Loopback, 0);

    /// <summary>Allows remote clients although their connections are not protected by TLS.</summary>
    internal bool RemoteClientsInPlaintext { get; init; }

    /// <summary>The client port's PEM certificate chain. Empty for plaintext.</summary>
    internal string ClientTlsCertificate { get; init; } = string.Empty;

    /// <summary>The PEM private key of that certificate.</summary>
    internal string ClientTlsKey { get; init; } = string.Empty;

    /// <summary>The passwords that allow reads and writes. Empty if none is needed.</summary>
    internal string ClientPasswordFile { get; init; } = string.Empty;

    /// <summary>The passwords that also allow administration. Empty if none is needed.</summary>
    internal string AdminPasswordFile { get; init; } = string.Empty;

    /// <summary>Where the cluster's backups are kept. An empty replica forms no cluster beside one of them.</summary>
    internal string BackupDirectory { get; init; } = string.Empty;

    internal bool IsClientPortSecure => ClientTlsCertificate.Length > 0 && ClientPasswordFile.Length > 0;

    internal IReadOnlyList<Peer> Peers { get; init; } = [];

    /// <summary>Null if the file lists the peers.</summary>
    internal ClusterLayout? Layout { get; init; }

    /// <summary>Whether this replica waits to be added to an existing cluster by 'coreengine admin add'.</summary>
    internal bool Join { get; init; }

    internal string? Zone { get; init; }

    internal IReadOnlyList<string> PreferredZones { get; init; } = [];

    internal bool LeaderFollowsWriters { get; init; }

    internal int? GridFailures { get; init; }

    internal int? InSyncTimeoutMs { get; init; }

    internal int MinInSync { get; init; } = 3;

    internal int HeartbeatMs { get; init; } = 50;

    internal int ElectionMinMs { get; init; } = 300;

    internal int ElectionMaxMs { get; init; } = 600;

    /// <summary>After this an undecided write is answered -UNKNOWN. Redis clients resend after five seconds.</summary>
    internal int ProposalTimeoutMs { get; init; } = 3500;

    /// <summary>Microseconds that a shard with nothing to do looks for work before it sleeps; 0: none.</summary>
    internal int SpinMicros { get; init; }

    /// <summary>Batch delay for small writes, in microseconds; 0 disables it.</summary>
    internal int GatherMicros { get; init; }

    /// <summary>Bytes of a log segment, as the directory was formatted with.</summary>
    internal long SegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>Shards, as the directory was formatted with.</summary>
    internal int Shards { get; init; } = 1;

    /// <summary>The core of each shard's thread; null: the scheduler decides.</summary>
    internal IReadOnlyList<int>? Cores { get; init; }

    /// <summary>The log's disk I/O backend.</summary>
    internal DiskRing DiskRing { get; init; }

    /// <summary>The transport between replicas.</summary>
    internal PeerTransport PeerTransport { get; init; }

    /// <summary>PEM: this replica's certificate, as an absolute path; empty: links are plaintext.</summary>
    internal string TlsCertificate { get; init; } = string.Empty;

    /// <summary>PEM: its private key.</summary>
    internal string TlsKey { get; init; } = string.Empty;

    /// <summary>PEM: the root certificates that peers' certificates must chain to.</summary>
    internal string TlsTrust { get; init; } = string.Empty;

    /// <summary>How often these files are checked for changes.</summary>
    internal int TlsReloadSeconds { get; init; } = 10;

    /// <summary>Whether peer connections are authenticated with TLS.</summary>
    internal bool HasTls => TlsCertificate.Length + TlsKey.Length + TlsTrust.Length > 0;

    /// <summary>The provider of libfabric, if that is the transport.</summary>
    internal string FabricProvider { get; init; } = "shm";

    /// <summary>The fabric's network interface, address or domain; null uses the listen address.</summary>
    internal string? FabricInterface { get; init; }

    /// <summary>Allows unencrypted data between replicas outside loopback.</summary>
    internal bool TrustedNetwork { get; init; }

    /// <summary>The maximum number of concurrent RESP connections.</summary>
    internal int ConnectionsMax { get; init; } = 1024;

    /// <summary>The limit on keys and values; null derives it from the heap limit.</summary>
    internal long? MaxMemoryBytes { get; init; }

    internal long? MemoryBudgetBytes { get; init; }

    /// <inheritdoc cref="DocumentOptions.Copies"/>
    internal int? DocumentCopies { get; init; }

    /// <inheritdoc cref="SnapshotOptions.RetainFor"/>
    internal long RetainLogSeconds { get; init; }

    /// <inheritdoc cref="SnapshotOptions.RetainBytes"/>
    internal long RetainLogBytes { get; init; }

    internal bool IsHotStuff { get; init; }

    /// <summary>The key directory, as an absolute path. Empty if the group is unsigned.</summary>
    internal string Keys { get; init; } = string.Empty;

    internal int RoundsPerLeader { get; init; }

    internal bool AllowUnauthenticatedPeers { get; init; }

    internal HotStuffOptions? ToHotStuffOptions() => IsHotStuff
        ? new() { RoundsPerLeader = RoundsPerLeader, AllowUnauthenticatedPeers = AllowUnauthenticatedPeers }
        : null;

    /// <summary>The engine's options.</summary>
    internal EngineOptions ToEngineOptions(Action<string> log) => new()
    {
        Replica = Replica,
        Directory = Directory,
        Cluster = Cluster,
        Listen = Listen,
        Advertise = Advertise,
        Peers = Peers,
        Layout = Layout,
        Join = Join,
        Zone = Zone,
        PreferredZones = PreferredZones,
        LeaderFollowsWriters = LeaderFollowsWriters,
        GridFailures = GridFailures,
        InSyncTimeout = InSyncTimeoutMs is { } lagMs ? TimeSpan.FromMilliseconds(lagMs) : null,
        MinInSync = MinInSync,
        Heartbeat = TimeSpan.FromMilliseconds(HeartbeatMs),
        ElectionMin = TimeSpan.FromMilliseconds(ElectionMinMs),
        ElectionMax = TimeSpan.FromMilliseconds(ElectionMaxMs),
        ProposalTimeout = TimeSpan.FromMilliseconds(ProposalTimeoutMs),
        SpinFor = TimeSpan.FromMicroseconds(SpinMicros),
        MemoryBudgetBytes = MemoryBudgetBytes,
        GatherFor = TimeSpan.FromMicroseconds(GatherMicros),
        SegmentBytes = SegmentBytes,
        Shards = Shards,
        ShardCores = Cores,
        DiskRing = DiskRing,
        PeerTransport = PeerTransport,
        TransportSecurity = !HasTls ? null : new TransportSecurity
        {
            CertificateFile = TlsCertificate,
            KeyFile = TlsKey,
            TrustFile = TlsTrust,
            ReloadEvery = TimeSpan.FromSeconds(TlsReloadSeconds),
        },
        TrustedNetwork = TrustedNetwork,
        FabricProvider = FabricProvider,
        FabricInterface = FabricInterface,
        Log = log,
    };
}
