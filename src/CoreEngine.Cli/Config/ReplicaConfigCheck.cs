using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Cli.Config;

/// <summary>Finds settings that contradict each other or cannot work.</summary>
internal static class ReplicaConfigCheck
{
    private const int MillisecondsMax = 3_600_000;
    private const long SegmentStep = 1024 * 1024;
    private const int ShardsTop = 64;
    private const int ConnectionsTop = 65_536;
    private const int TlsReloadSecondsMax = 86_400;
    private const string Plaintext = "plaintext is allowed only on loopback; use 127.0.0.1 or [::1], or ";
    private const string Trust = "set trustedNetwork to true if nobody else can read or send on this network";
    private const string ClientRemedy = Plaintext + "set remoteClientsInPlaintext to true if everyone "
        + "on the network may read, write and administer this cluster; to secure the port instead, set "
        + "clientTlsCertificate, clientTlsKey, clientPasswordFile and adminPasswordFile";

    internal static void Verify(ReplicaConfig config, Complaints complaints, bool needsDirectory = true)
    {
        complaints.Require(config.Replica > 0, "replica", "is 0; replica IDs start at 1");
        VerifyTimes(config, complaints);
        VerifySizes(config, complaints);
        VerifyTls(config, complaints);
        VerifyProtocol(config, complaints);
        VerifyNetwork(config, complaints);
        OptionsCheck.Collect(
            () => OptionsCheck.VerifyZones(config.ToEngineOptions(static _ => { })),
            (option, error) => complaints.Add(KeyOf(option), error));
        complaints.Require(
            (config.ClientTlsCertificate.Length == 0) == (config.ClientTlsKey.Length == 0),
            "clientTlsKey",
            "and clientTlsCertificate must be set together");
        complaints.Require(
            config.ClientPasswordFile.Length == 0 || config.AdminPasswordFile.Length > 0,
            "adminPasswordFile",
            "is missing; with clientPasswordFile, administration needs a password of its own");
        complaints.Require(
            config.BackupDirectory.Length == 0 || config.Layout is not null,
            "backupDirectory",
            "needs replicas and address; with peers, an empty directory is never formatted by itself");
        if (!config.RemoteClientsInPlaintext && !config.IsClientPortSecure)
        {
            VerifyLoopback("client", config.Client, ClientRemedy, complaints);
        }

        VerifyPeers(config, complaints);
        if (needsDirectory && !Directory.Exists(config.Directory))
        {
            string command = config.ToEngineOptions(static _ => { }).FormatCommand;
            complaints.Add("directory", $"{config.Directory} does not exist; create it with '{command}'");
        }
    }

    private static string KeyOf(string option) => option == nameof(EngineOptions.InSyncTimeout)
        ? "inSyncTimeoutMs"
        : char.ToLowerInvariant(option[0]) + option[1..];

    private static void VerifyNetwork(ReplicaConfig config, Complaints complaints)
    {
        string? provider = config.PeerTransport == PeerTransport.Fabric ? config.FabricProvider : null;
        complaints.Require(
            provider is not null || config.FabricInterface is null,
            "fabricInterface",
            "applies only to the fabric transport; remove it, or set peerTransport to \"fabric\"");
        string? remedy = LoopbackRule.CauseOf(config.HasTls, config.TrustedNetwork, provider) switch
        {
            LoopbackCause.Plaintext => $"{Plaintext}set tlsCertificate, tlsKey and tlsTrust, or {Trust}",
            LoopbackCause.Fabric => $"the fabric transport does not encrypt data, even with TLS; {Trust}",
            LoopbackCause.SharedMemory => "the provider shm stays on one machine; set fabricProvider to a network "
                + "provider, such as \"tcp;ofi_rxm\" or \"verbs;ofi_rxm\"",
            _ => null,
        };
        if (remedy is null)
        {
            return;
        }

        if (config.Layout is not null)
        {
            VerifyLoopback("address", config.Advertise, remedy, complaints);
            VerifyLoopback("listen", config.Listen.Equals(config.Advertise) ? null : config.Listen, remedy, complaints);
            return;
        }

        VerifyLoopback("listen", config.Listen, remedy, complaints);
        VerifyLoopback("advertise", config.Advertise, remedy, complaints);
        foreach (Peer peer in config.Peers)
        {
            VerifyLoopback("peers.address", peer.EndPoint, remedy, complaints);
        }
    }

    private static void VerifyProtocol(ReplicaConfig config, Complaints complaints)
    {
        if (!config.IsHotStuff)
        {
            const string Remedy = "applies only to HotStuff; remove it, or set protocol to \"hotstuff\"";
            complaints.Require(config.RoundsPerLeader == 0, "roundsPerLeader", Remedy);
            complaints.Require(!config.AllowUnauthenticatedPeers, "allowUnauthenticatedPeers", Remedy);
            return;
        }

        complaints.Require(
            config.Keys.Length > 0, "keys", "is missing; HotStuff needs the directory that 'coreengine keys' creates");
        complaints.Require(
            config.HasTls || config.AllowUnauthenticatedPeers,
            "tlsCertificate",
            "is missing; HotStuff needs TLS (see 'coreengine certificates'), or allowUnauthenticatedPeers for a test");
    }

    private static void VerifyTimes(ReplicaConfig config, Complaints complaints)
    {
        VerifyRange("heartbeatMs", config.HeartbeatMs, complaints);
        VerifyRange("electionMinMs", config.ElectionMinMs, complaints);
        VerifyRange("electionMaxMs", config.ElectionMaxMs, complaints);
        VerifyRange("proposalTimeoutMs", config.ProposalTimeoutMs, complaints);
        complaints.Require(
            config.SpinMicros is >= 0 and <= 1000,
            "spinMicros",
            $"is {config.SpinMicros}, must be from 0 to 1000 microseconds");
        complaints.Require(
            config.GatherMicros is >= 0 and <= 100_000,
            "gatherMicros",
            $"is {config.GatherMicros}, must be from 0 to 100000 microseconds");
        long least = 3L * config.HeartbeatMs;
        complaints.Require(
            config.ElectionMinMs >= least,
            "electionMinMs",
            $"is {config.ElectionMinMs}, must be at least three heartbeats ({least}), or followers campaign against "
                + $"a healthy leader; "
            + "raise it or lower heartbeatMs");
        complaints.Require(
            config.ElectionMaxMs > config.ElectionMinMs,
            "electionMaxMs",
            $"is {config.ElectionMaxMs}, must be above electionMinMs ({config.ElectionMinMs}), or all replicas "
                + $"campaign at once; "
            + "twice electionMinMs is a good value");
    }

    private static void VerifyRange(string setting, int value, Complaints complaints) => complaints.Require(
        value is >= 1 and <= MillisecondsMax, setting, $"is {value}; use 1 to {MillisecondsMax} milliseconds");

    private static void VerifySizes(ReplicaConfig config, Complaints complaints)
    {
        complaints.Require(
            config.SegmentBytes >= SegmentStep && config.SegmentBytes % SegmentStep == 0,
            "segmentBytes",
            $"is {config.SegmentBytes}, must be a multiple of 1048576 (1 MiB), the same as given to 'coreengine "
                + $"format'");
        complaints.Require(
            config.Shards is >= 1 and <= ShardsTop,
            "shards",
            $"is {config.Shards}; use 1 to {ShardsTop}, the same as given to 'coreengine format'");
        complaints.Require(
            config.Cores is null || config.Cores.Count == config.Shards,
            "cores",
            $"lists {config.Cores?.Count} core(s) for {config.Shards} shard(s); list one per shard, or omit it");
        complaints.Require(
            config.Cores is null || config.Cores.All(static core => core is >= 0 and < IO.Ring.NativeMethods.CoresMax),
            "cores",
            $"must be from 0 to {IO.Ring.NativeMethods.CoresMax - 1}; lscpu lists the available cores");
        complaints.Require(
            config.ConnectionsMax is >= 1 and <= ConnectionsTop,
            "connectionsMax",
            $"is {config.ConnectionsMax}; use 1 to {ConnectionsTop}");
    }

    private static void VerifyTls(ReplicaConfig config, Complaints complaints)
    {
        foreach ((string setting, string path) in new[]
        {
            ("tlsCertificate", config.TlsCertificate), ("tlsKey", config.TlsKey), ("tlsTrust", config.TlsTrust),
        })
        {
            complaints.Require(
                !config.HasTls || path.Length > 0,
                setting,
                "is missing; tlsCertificate, tlsKey and tlsTrust must be set together");
            complaints.Require(
                path.Length == 0 || File.Exists(path),
                setting,
                $"{path} does not exist; 'coreengine certificates' creates test certificates");
        }

        complaints.Require(
            config.TlsReloadSeconds is >= 1 and <= TlsReloadSecondsMax,
            "tlsReloadSeconds",
            $"is {config.TlsReloadSeconds}; use 1 to {TlsReloadSecondsMax}");
    }

    private static void VerifyLoopback(string setting, EndPoint? endpoint, string remedy, Complaints complaints) =>
        complaints.Require(
        endpoint is not IPEndPoint numeric || IO.Transport.PeerAddress.IsLoopback(numeric.Address),
        setting,
        $"{endpoint} is not a loopback address, and {remedy}");

    private static void VerifyPeers(ReplicaConfig config, Complaints complaints)
    {
        complaints.Require(
            config.Peers.Count < Limits.ReplicasMax, "peers",
            $"lists {config.Peers.Count} replicas; the limit is {Limits.ReplicasMax - 1}");
        complaints.Require(
            !config.Listen.Equals(config.Client), "client",
            $"{config.Client} is also 'listen'; give clients a port of their own");
        complaints.Require(
            config.Advertise is null || !MemberAddress.IsWildcard(config.Advertise), "advertise",
            $"{config.Advertise} is a wildcard; use an address that the other replicas can connect to");
        var replicas = new HashSet<uint> { config.Replica };
        var addresses = new HashSet<EndPoint> { config.Listen, config.Advertise ?? config.Listen, config.Client };
        foreach (Peer peer in config.Peers)
        {
            complaints.Require(peer.Replica > 0, "peers.replica", "is 0; replica IDs start at 1");
            complaints.Require(
                replicas.Add(peer.Replica),
                "peers.replica",
                peer.Replica == config.Replica
                    ? $"{peer.Replica} is this replica itself; list only the others"
                    : $"{peer.Replica} appears twice; each replica needs a unique ID");
            complaints.Require(
                addresses.Add(peer.EndPoint), config.Layout is null ? "peers.address" : "address",
                $"{peer.EndPoint} is used twice; every replica has its own address and port");
        }
    }
}
