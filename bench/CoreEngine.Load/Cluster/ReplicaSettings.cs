using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Cluster;

/// <summary>What a replica's process is told on its command line.</summary>
/// <param name="Replica">From 1.</param>
/// <param name="Directory">Formatted.</param>
/// <param name="Ports">Ports of all replicas, in the order of their numbers.</param>
/// <param name="QueueBytes">Room of the group's queue.</param>
internal sealed record ReplicaSettings(uint Replica, string Directory, int[] Ports, int QueueBytes)
{
    internal const string Group = "ledger";

    /// <summary>What differs from the default.</summary>
    internal ReplicaShape Shape { get; init; } = new();

    /// <summary>Majority of the replicas.</summary>
    internal int Quorum => (Ports.Length / 2) + 1;

    internal EngineOptions ToOptions(Action<string>? log) => new()
    {
        Replica = Replica,
        Directory = Directory,
        Listen = AddressOf(Replica),
        Peers = [.. Enumerable.Range(1, Ports.Length)
            .Select(static number => (uint)number)
            .Where(number => number != Replica)
            .Select(number => new Peer(number, AddressOf(number)))],
        Join = Shape.IsJoining,
        Shards = Shape.Shards,
        DiskRing = Shape.Ring,
        PeerTransport = Shape.Transport,
        TransportSecurity = Shape.IsTls ? Security() : null,
        ElectionMin = TimeSpan.FromMilliseconds(Shape.ElectionMs),
        ElectionMax = TimeSpan.FromMilliseconds(2 * Shape.ElectionMs),
        TrustedNetwork = Shape.IsTrusted,
        FabricProvider = Shape.Provider,
        FabricInterface = Shape.Interface,
        SpinFor = TimeSpan.FromMicroseconds(Shape.SpinMicros),
        GatherFor = TimeSpan.FromMicroseconds(Shape.GatherMicros),
        Taps = Shape.IsInMemory ? MemoryRing.Taps() : null,
        Log = log,
    };

    /// <summary>The authority and certificates of a cluster whose directories stand beside each other.</summary>
    internal static TestCertificateFiles FilesBeside(string directory) =>
        new(Path.Combine(directory, "..", "certificates"));

    private TransportSecurity Security()
    {
        CredentialFiles files = FilesBeside(Directory).Of(Replica);
        return new TransportSecurity
        {
            CertificateFile = files.Certificate,
            KeyFile = files.Key,
            TrustFile = files.Trust,
        };
    }

    internal GroupOptions ToGroupOptions() => Shape.ToOptions(ProtocolDefaults(), QueueBytes);

    private GroupOptions ProtocolDefaults() => Shape.Protocol switch
    {
        GroupProtocol.SignedRaft => GroupOptions.Raft(ClusterKeys.Load(Directory, Replica)),
        GroupProtocol.HotStuff => GroupOptions.HotStuff(
            ClusterKeys.Load(Directory, Replica), new HotStuffOptions { AllowUnauthenticatedPeers = !Shape.IsTls }),
        _ => GroupOptions.Raft(),
    };

    internal string[] ToArguments() =>
    [
        "--id", Replica.ToString(CultureInfo.InvariantCulture),
        "--directory", Directory,
        "--ports", string.Join(',', Ports),
        "--queue-bytes", QueueBytes.ToString(CultureInfo.InvariantCulture),
        "--shape", JsonSerializer.Serialize(Shape, ReplicaJson.Options),
    ];

    internal IPEndPoint AddressOf(uint replica) => new(
        Shape.Addresses is { } addresses ? IPAddress.Parse(addresses[replica - 1]) : IPAddress.Loopback,
        Ports[(int)replica - 1]);
}
