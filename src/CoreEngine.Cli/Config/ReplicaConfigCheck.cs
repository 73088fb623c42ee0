using System;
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
    private const string Plaintext = "plaintext is allowed only on loopback; use 127.0.0.1 or [::1], or ";
    private const string Trust = "set trustedNetwork to true if nobody else can read or send on this network";
    private const string ClientRemedy = Plaintext + "set remoteClientsInPlaintext to true if everyone "
        + "on the network may read, write and administer this cluster; to secure the port instead, set "
        + "clientTlsCertificate, clientTlsKey, clientPasswordFile and adminPasswordFile";

    internal static void Verify(ReplicaConfig config, Complaints complaints, bool needsDirectory = true)
    {
        EngineOptions options = config.Options;
        complaints.Require(config.Replica > 0, "replica", "is 0; replica IDs start at 1");
        VerifyTimes(options, complaints);
        VerifySizes(options, complaints);
        VerifyRange("connectionsMax", config.ConnectionsMax, 65_536, "", complaints);
        VerifyRange("tlsReloadSeconds", config.TlsReloadSeconds, 86_400, "", complaints);
        VerifyTls(options.TransportSecurity, complaints);
        VerifyProtocol(config, complaints);
        VerifyNetwork(options, complaints);
        OptionsCheck.Collect(
            () => OptionsCheck.VerifyZones(options),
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

        VerifyPeers(options, config.Client, complaints);
        complaints.Require(
            !needsDirectory || Directory.Exists(options.Directory),
            "directory",
            $"{options.Directory} does not exist; create it with '{options.FormatCommand}'");
    }

    private static string KeyOf(string option) => option == nameof(EngineOptions.InSyncTimeout)
        ? "inSyncTimeoutMs"
        : char.ToLowerInvariant(option[0]) + option[1..];

    private static void VerifyNetwork(EngineOptions config, Complaints complaints)
    {
        complaints.Require(
            config.FabricProviderInUse is not null || config.FabricInterface is null,
            "fabricInterface",
            "applies only to the fabric transport; remove it, or set peerTransport to \"fabric\"");
        string? remedy = config.LoopbackCause switch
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
            complaints.Require(config.HotStuff.RoundsPerLeader == 0, "roundsPerLeader", Remedy);
            complaints.Require(!config.HotStuff.AllowUnauthenticatedPeers, "allowUnauthenticatedPeers", Remedy);
            return;
        }

        complaints.Require(
            config.Keys.Length > 0, "keys", "is missing; HotStuff needs the directory that 'coreengine keys' creates");
        complaints.Require(
            config.Options.TransportSecurity is not null || config.HotStuff.AllowUnauthenticatedPeers,
            "tlsCertificate",
            "is missing; HotStuff needs TLS (see 'coreengine certificates'), or allowUnauthenticatedPeers for a test");
    }

    private static void VerifyTimes(EngineOptions options, Complaints complaints)
    {
        long least = 3 * Ms("heartbeatMs", options.Heartbeat);
        (long min, long max) = (Ms("electionMinMs", options.ElectionMin), Ms("electionMaxMs", options.ElectionMax));
        _ = Ms("proposalTimeoutMs", options.ProposalTimeout);
        Micros("spinMicros", options.SpinFor.TotalMicroseconds, 1000);
        Micros("gatherMicros", options.GatherFor.TotalMicroseconds, 100_000);
        complaints.Require(
            min >= least,
            "electionMinMs",
            $"is {min}, must be at least three heartbeats ({least}), or followers campaign against a healthy leader; "
                + "raise it or lower heartbeatMs");
        complaints.Require(
            max > min,
            "electionMaxMs",
            $"is {max}, must be above electionMinMs ({min}), or all replicas campaign at once; twice electionMinMs is "
                + "a good value");

        long Ms(string key, TimeSpan time)
        {
            VerifyRange(key, (long)time.TotalMilliseconds, MillisecondsMax, " milliseconds", complaints);
            return (long)time.TotalMilliseconds;
        }

        void Micros(string key, double value, int top) =>
            complaints.Require(value >= 0 && value <= top, key, $"is {value}, must be from 0 to {top} microseconds");
    }

    private static void VerifyRange(string key, long value, int top, string rest, Complaints complaints) =>
        complaints.Require(value >= 1 && value <= top, key, $"is {value}; use 1 to {top}{rest}");

    private static void VerifySizes(EngineOptions config, Complaints complaints)
    {
        const int CoresMax = IO.Ring.NativeMethods.CoresMax;
        complaints.Require(
            config.SegmentBytes >= SegmentStep && config.SegmentBytes % SegmentStep == 0,
            "segmentBytes",
            $"is {config.SegmentBytes}, must be a multiple of 1048576 (1 MiB), the same as given to 'coreengine "
                + $"format'");
        VerifyRange("shards", config.Shards, 64, ", the same as given to 'coreengine format'", complaints);
        complaints.Require(
            config.ShardCores is null || config.ShardCores.Count == config.Shards,
            "cores",
            $"lists {config.ShardCores?.Count} core(s) for {config.Shards} shard(s); list one per shard, or omit it");
        complaints.Require(
            config.ShardCores?.All(static core => core is >= 0 and < CoresMax) != false,
            "cores",
            $"must be from 0 to {CoresMax - 1}; lscpu lists the available cores");
    }

    private static void VerifyTls(TransportSecurity? tls, Complaints complaints)
    {
        (string, string)[] files = tls is null ? []
            : [("tlsCertificate", tls.CertificateFile), ("tlsKey", tls.KeyFile), ("tlsTrust", tls.TrustFile)];
        foreach ((string setting, string path) in files)
        {
            complaints.Require(File.Exists(path), setting, path.Length == 0
                ? "is missing; tlsCertificate, tlsKey and tlsTrust must be set together"
                : $"{path} does not exist; 'coreengine certificates' creates test certificates");
        }
    }

    private static void VerifyLoopback(string setting, EndPoint? endpoint, string remedy, Complaints complaints) =>
        complaints.Require(
        endpoint is not IPEndPoint numeric || IO.Transport.PeerAddress.IsLoopback(numeric.Address),
        setting,
        $"{endpoint} is not a loopback address, and {remedy}");

    private static void VerifyPeers(EngineOptions config, IPEndPoint client, Complaints complaints)
    {
        complaints.Require(
            config.Peers.Count < Limits.ReplicasMax, "peers",
            $"lists {config.Peers.Count} replicas; the limit is {Limits.ReplicasMax - 1}");
        complaints.Require(
            !config.Listen.Equals(client), "client",
            $"{client} is also 'listen'; give clients a port of their own");
        complaints.Require(
            config.Advertise is null || !MemberAddress.IsWildcard(config.Advertise), "advertise",
            $"{config.Advertise} is a wildcard; use an address that the other replicas can connect to");
        var replicas = new HashSet<uint> { config.Replica };
        var addresses = new HashSet<EndPoint> { config.Listen, config.Advertise ?? config.Listen, client };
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
