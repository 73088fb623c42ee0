using System;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text.Json;
using CoreEngine.Model;

namespace CoreEngine.Cli.Config;

/// <summary>The settings of one replica. Each key of the file is named once, here, with its default.</summary>
/// <param name="self">The ID to put in place of <c>{id}</c> and <c>{n}</c>, or 0.</param>
/// <param name="pathOf">Reads the path under a key. It is empty if the key is absent.</param>
internal sealed class ReplicaConfig(Setting file, uint self, Func<string, string> pathOf)
{
    internal static readonly IPEndPoint NoAddress = new(IPAddress.Loopback, 0);

    /// <summary>The settings of a file without keys.</summary>
    internal static ReplicaConfig Defaults { get; } = ReplicaConfigReader.Read("{}"u8.ToArray(), new("defaults"))!;

    internal Setting File { get; } = file;

    /// <summary>The engine's options. <see cref="LayoutSettings"/> completes them.</summary>
    internal EngineOptions Options { get; set; } = ReadOptions(file, self, pathOf);

    internal uint Replica => Options.Replica;

    /// <summary>Null if the file lists the peers.</summary>
    internal ClusterLayout? Layout => Options.Layout;

    /// <summary>Where RESP clients reach this replica.</summary>
    internal IPEndPoint Client { get; } = file["client"]?.Endpoint(self) ?? NoAddress;

    /// <summary>Allows remote clients although their connections are not protected by TLS.</summary>
    internal bool RemoteClientsInPlaintext { get; } = file["remoteClientsInPlaintext"]?.Flag() ?? false;

    /// <summary>The client port's PEM certificate chain. Empty for plaintext.</summary>
    internal string ClientTlsCertificate { get; } = pathOf("clientTlsCertificate");

    internal string ClientTlsKey { get; } = pathOf("clientTlsKey");

    /// <summary>The passwords that allow reads and writes. Empty if none is needed.</summary>
    internal string ClientPasswordFile { get; } = pathOf("clientPasswordFile");

    /// <summary>The passwords that also allow administration. Empty if none is needed.</summary>
    internal string AdminPasswordFile { get; } = pathOf("adminPasswordFile");

    internal bool IsClientPortSecure => ClientTlsCertificate.Length > 0 && ClientPasswordFile.Length > 0;

    /// <summary>How often certificates and passwords are checked for changes.</summary>
    internal int TlsReloadSeconds { get; } = ReadReloadSeconds(file);

    /// <summary>Where the cluster's backups are kept. An empty replica forms no cluster beside one of them.</summary>
    internal string BackupDirectory { get; } = pathOf("backupDirectory");

    /// <summary>The maximum number of concurrent RESP connections.</summary>
    internal int ConnectionsMax { get; } = file["connectionsMax"]?.Whole() ?? 1024;

    /// <summary>The limit on keys and values; null derives it from the heap limit.</summary>
    internal long? MaxMemoryBytes { get; } = file["maxMemoryBytes"]?.Number(1 << 20, 1 << 30);

    internal int? DocumentCopies { get; } = file["documentCopies"]?.Whole(1, Limits.ReplicasMax);

    internal long RetainLogSeconds { get; } = file["retainLogSeconds"]?.Whole(0) ?? 0;

    internal long RetainLogBytes { get; } = file["retainLogBytes"]?.Number(0) ?? 0;

    internal bool IsHotStuff { get; } = file["protocol"]?.Choice(("raft", false), ("hotstuff", true)) ?? false;

    /// <summary>The key directory. Empty if the group is unsigned.</summary>
    internal string Keys { get; } = pathOf("keys");

    internal HotStuffOptions HotStuff { get; } = new()
    {
        RoundsPerLeader = file["roundsPerLeader"]?.Whole(0) ?? 0,
        AllowUnauthenticatedPeers = file["allowUnauthenticatedPeers"]?.Flag() ?? false,
    };

    internal EngineOptions ToEngineOptions(Action<string> log) => Options with { Log = log };

    [SuppressMessage("Maintainability", "CA1502", Justification = "a table of keys and defaults")]
    private static EngineOptions ReadOptions(Setting file, uint self, Func<string, string> pathOf)
    {
        var usual = new EngineOptions
        {
            Replica = (uint)(file["replica"]?.Number(0, uint.MaxValue) ?? 0),
            Directory = pathOf("directory"),
            Cluster = file["cluster"] is { } cluster ? ReadCluster(cluster) : null,
            Listen = file["listen"]?.Endpoint(self) ?? NoAddress,
            Advertise = file["advertise"]?.RemoteEndpoint(),
            Peers = file["peers"]?.List(
                """a list: [ { "replica": 2, "address": "127.0.0.1:7102" }, ... ]""", ReadPeer) ?? [],
        };
        (int? replicas, string? address) = (file["replicas"]?.Whole(1, Limits.ReplicasMax), file["address"]?.Text());
        var tls = new TransportSecurity
        {
            CertificateFile = pathOf("tlsCertificate"),
            KeyFile = pathOf("tlsKey"),
            TrustFile = pathOf("tlsTrust"),
            ReloadEvery = TimeSpan.FromSeconds(ReadReloadSeconds(file)),
        };
        return usual with
        {
            Layout = replicas is null && address is null ? null : new(replicas ?? 0, address ?? ""),
            Join = file["join"]?.Flag() ?? false,
            TransportSecurity = tls is { CertificateFile: "", KeyFile: "", TrustFile: "" } ? null : tls,
            TrustedNetwork = file["trustedNetwork"]?.Flag() ?? false,
            Heartbeat = file["heartbeatMs"]?.Milliseconds() ?? usual.Heartbeat,
            ElectionMin = file["electionMinMs"]?.Milliseconds() ?? usual.ElectionMin,
            ElectionMax = file["electionMaxMs"]?.Milliseconds() ?? usual.ElectionMax,

            // After this an undecided write is answered -UNKNOWN. Redis clients resend after five seconds.
            ProposalTimeout = file["proposalTimeoutMs"]?.Milliseconds() ?? TimeSpan.FromMilliseconds(3500),
            SpinFor = TimeSpan.FromMicroseconds(file["spinMicros"]?.Whole() ?? 0),
            GatherFor = TimeSpan.FromMicroseconds(file["gatherMicros"]?.Whole() ?? 0),
            SegmentBytes = file["segmentBytes"]?.Number(0) ?? usual.SegmentBytes,
            MemoryBudgetBytes = file["memoryBudgetBytes"]?.Number(1 << 20),
            Shards = file["shards"]?.Whole() ?? usual.Shards,
            ShardCores = file["cores"]?.List("a list of whole numbers, such as [2, 3]", static it => it.Whole()),
            DiskRing = file["diskRing"]?.Choice(
                ("auto", DiskRing.Auto), ("portable", DiskRing.Portable), ("io_uring", DiskRing.IoUring)) ?? default,
            PeerTransport = file["peerTransport"]?.Choice(
                ("auto", PeerTransport.Auto), ("pipelines", PeerTransport.Pipelines),
                ("io_uring", PeerTransport.IoUring), ("fabric", PeerTransport.Fabric)) ?? default,
            FabricProvider = file["fabricProvider"]?.Text() ?? usual.FabricProvider,
            FabricInterface = file["fabricInterface"]?.Text(),
            Zone = file["zone"] is { } zone ? ReadZone(zone, self) : null,
            PreferredZones = file["preferredZones"] is { } zones ? ReadTexts(zones) : [],
            LeaderFollowsWriters = file["leaderFollowsWriters"]?.Flag() ?? false,
            GridFailures = file["gridFailures"]?.Whole(),
            InSyncTimeout = file["inSyncTimeoutMs"]?.Milliseconds(),
            MinInSync = file["minInSync"]?.Whole() ?? usual.MinInSync,
        };
    }

    private static int ReadReloadSeconds(Setting file) => file["tlsReloadSeconds"]?.Whole() ?? 10;

    private static ClusterId? ReadCluster(Setting cluster) => ClusterName.Parse(cluster.Text())
        ?? cluster.Expect<ClusterId?>("the 32 hexadecimal digits that 'coreengine format' printed, or a name", null);

    private static string[] ReadTexts(Setting list) =>
        list.List("a list of strings, in square brackets", static it => it.Text());

    /// <summary>A file that all replicas share lists the zones, which the IDs take in turn.</summary>
    private static string ReadZone(Setting zone, uint self) => zone.Kind != JsonValueKind.Array ? zone.Text()
        : ReadTexts(zone) is [_, ..] zones && self > 0 ? zones[(self - 1) % zones.Length]
        : zone.Reject("must be this replica's zone or, with replicas and address, a list of zones by replica ID", "");

    private static Peer ReadPeer(Setting peer)
    {
        if (peer.Kind != JsonValueKind.Object)
        {
            return peer.Reject("""each element must be { "replica": ..., "address": ... }""", new Peer(0, NoAddress));
        }

        (long? replica, EndPoint? address) =
            (peer["replica"]?.Number(0, uint.MaxValue), peer["address"]?.RemoteEndpoint());
        peer.Keys.FindAll(key => !peer.Fields.ContainsKey(key))
            .ForEach(key => peer.Complain("is missing; a peer needs replica and address", key));
        peer.RejectUnknownKeys("is not a peer setting; a peer has replica and address");
        return new Peer((uint)(replica ?? 0), address ?? NoAddress);
    }
}
