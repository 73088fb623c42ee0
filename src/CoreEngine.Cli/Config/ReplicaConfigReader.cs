using System;
using System.Collections;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Model;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Config;

/// <summary>Reads <c>replica.json</c>: JSON with comments and trailing commas. Nothing is silently ignored.</summary>
internal static class ReplicaConfigReader
{
    /// <summary>A file larger than this is not a configuration.</summary>
    private const int FileBytesMax = 1024 * 1024;

    private const string Keys =
        "replica, directory, cluster, listen, advertise, client, remoteClientsInPlaintext, peers, join, heartbeatMs, "
        + "electionMinMs, electionMaxMs, proposalTimeoutMs, spinMicros, gatherMicros, segmentBytes, shards, cores, "
        + "diskRing, peerTransport, fabricProvider, fabricInterface, trustedNetwork, connectionsMax, "
        + "tlsCertificate, tlsKey, tlsTrust, clientTlsCertificate, clientTlsKey, clientPasswordFile, "
        + "adminPasswordFile, tlsReloadSeconds, maxMemoryBytes, retainLogSeconds, retainLogBytes, "
        + "memoryBudgetBytes, documentCopies, protocol, keys, roundsPerLeader, "
        + "allowUnauthenticatedPeers, replicas, address, zone, preferredZones, leaderFollowsWriters, gridFailures, "
        + "inSyncTimeoutMs, minInSync, backupDirectory";

    private static readonly ClusterLayout Unset = new(0, string.Empty);

    private static readonly (string, DiskRing)[] Rings =
        [("auto", DiskRing.Auto), ("portable", DiskRing.Portable), ("io_uring", DiskRing.IoUring)];

    private static readonly (string, PeerTransport)[] Transports =
    [
        ("auto", PeerTransport.Auto), ("pipelines", PeerTransport.Pipelines), ("io_uring", PeerTransport.IoUring),
        ("fabric", PeerTransport.Fabric),
    ];

    /// <summary>Reads and checks a file. A relative data directory is resolved from the file's directory.</summary>
    /// <param name="replica">The value of <c>--replica</c>.</param>
    /// <param name="hostName">Null for this machine's.</param>
    /// <param name="variables">The environment, if variables that look like settings are to be refused.</param>
    /// <exception cref="BadInputException">Names everything that is wrong, with the remedies.</exception>
    internal static ReplicaConfig Load(
        string path, bool needsDirectory = true, uint? replica = null, string? hostName = null,
        IDictionary? variables = null)
    {
        // The file may be a pipe, which can be read only once.
        byte[] bytes = ReadFile(path);
        var complaints = new Complaints(path);

        // Addresses may contain the ID, which depends on other settings. A first reading finds it.
        ReplicaConfig config = Read(bytes, complaints, self: 1);
        complaints.ThrowIfAny();
        uint self = LayoutSettings.Identify(config, replica, hostName, complaints);
        complaints.ThrowIfAny();
        config = LayoutSettings.Apply(Read(bytes, complaints, self), self);
        complaints.ThrowIfAny();

        string folder = Path.GetDirectoryName(Path.GetFullPath(path)) ?? ".";
        config = config with
        {
            Directory = FullPath("directory", config.Directory),
            TlsCertificate = FullPath("tlsCertificate", config.TlsCertificate),
            BackupDirectory = FullPath("backupDirectory", config.BackupDirectory),
            Keys = FullPath("keys", config.Keys),
            TlsKey = FullPath("tlsKey", config.TlsKey),
            TlsTrust = FullPath("tlsTrust", config.TlsTrust),
            ClientTlsCertificate = FullPath("clientTlsCertificate", config.ClientTlsCertificate),
            ClientTlsKey = FullPath("clientTlsKey", config.ClientTlsKey),
            ClientPasswordFile = FullPath("clientPasswordFile", config.ClientPasswordFile),
            AdminPasswordFile = FullPath("adminPasswordFile", config.AdminPasswordFile),
        };
        complaints.ThrowIfAny();
        ReplicaConfigCheck.Verify(config, complaints, needsDirectory && config.Layout is null);
        complaints.ThrowIfAny();
        if (variables is not null)
        {
            RefuseVariables(path, bytes, config.Replica, variables);
        }

        return config;

        string FullPath(string key, string file) => PathText.Resolve(
            self == 0 ? file : ClusterLayout.Expand(file, self), folder, error => complaints.Add(key, error));
    }

    /// <summary>Refuses variables that look like settings, unless they repeat what applies anyway.</summary>
    private static void RefuseVariables(string path, byte[] bytes, uint replica, IDictionary variables)
    {
        var complaints = new Complaints("environment");
        JsonNode file = JsonNode.Parse(
            bytes, null, new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true })!;
        file["replica"] = replica;
        string[] keys = Keys.Split(", ");
        foreach (DictionaryEntry variable in variables)
        {
            (string name, string value) = ($"{variable.Key}", $"{variable.Value}");
            if (value.Length > 0 && StrayName.KeyOf(name, value, keys)?.Split(':')[0] is { } key)
            {
                complaints.Require(
                    StrayName.Repeats(value, $"{file[key]}"),
                    name,
                    $"has no effect, because the server reads only its file; unset it, and set \"{key}\" in {path}");
            }
            else if (value.Length > 0 && StrayName.KeyOf($"{name}_FILE", value, keys) is { } fileKey
                && fileKey.EndsWith("PasswordFile", StringComparison.Ordinal))
            {
                // If the file is set, the variable may serve a script that writes it, or a client.
                complaints.Require(
                    $"{file[fileKey]}".Length > 0,
                    name,
                    $"has no effect, so no such password is required; write it into a file, and set \"{fileKey}\" in "
                    + $"{path} to that file");
            }
        }

        complaints.ThrowIfAny();
    }

    /// <summary>Reads the settings and records an error for each invalid one.</summary>
    /// <param name="self">The ID to put into the addresses to listen on, or 0.</param>
    internal static ReplicaConfig Read(ReadOnlySpan<byte> bytes, Complaints complaints, uint self = 0)
    {
        var options = new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };
        var fields = new JsonFields(new Utf8JsonReader(bytes, options), bytes, complaints);
        var config = new ReplicaConfig();
        try
        {
            if (!fields.Begin())
            {
                complaints.Add("file", "must hold one JSON object { ... }; copy the sample replica.json");
                return config;
            }

            config = ReadSettings(ref fields, config, self);
        }
        catch (JsonException error)
        {
            complaints.Add("file", $"is not JSON: {error.Message}", (int)(error.LineNumber ?? 0) + 1);
            return config;
        }
        catch (InvalidOperationException error)
        {
            // A name or value has an unpaired surrogate.
            fields.Complain($"is not valid text: {error.Message} Save the file as UTF-8");
            return config;
        }

        VerifyKeys(fields, config, complaints);
        return config;
    }

    private static void VerifyKeys(in JsonFields fields, ReplicaConfig config, Complaints complaints)
    {
        string[] required = config.Layout is null
            ? ["replica", "directory", "listen", "client", "peers"]
            : ["replicas", "address", "cluster", "directory", "client"];
        foreach (string key in required)
        {
            complaints.Require(fields.Has(key), key, "is missing; the sample replica.json shows it");
        }

        // An invalid ID reads as 0, and has its own message.
        bool isZero = config.Replica == 0 && fields.Has("replica") && !complaints.Any;
        complaints.Require(config.Layout is null || !isZero, "replica", "must be 1 or more");
    }

    private static ReplicaConfig ReadSettings(ref JsonFields fields, ReplicaConfig config, uint self)
    {
        while (fields.Next(out string key))
        {
            ClusterLayout layout = config.Layout ?? Unset;
            config = key switch
            {
                "replica" => config with { Replica = (uint)fields.Number(0, uint.MaxValue) },
                "replicas" =>
                    config with { Layout = layout with { Replicas = (int)fields.Number(1, Limits.ReplicasMax) } },
                "address" => config with { Layout = layout with { Address = fields.Text() } },
                "directory" => config with { Directory = fields.Text() },
                "cluster" => config with { Cluster = ReadCluster(ref fields) },
                "listen" => config with { Listen = fields.Endpoint(self) },
                "advertise" => config with { Advertise = fields.RemoteEndpoint() },
                "client" => config with { Client = fields.Endpoint(self) },
                "remoteClientsInPlaintext" => config with { RemoteClientsInPlaintext = fields.Flag() },
                "cores" => config with { Cores = fields.Wholes() },
                "peers" => config with { Peers = ReadPeers(ref fields) },
                "tlsCertificate" => config with { TlsCertificate = fields.Text() },
                "tlsKey" => config with { TlsKey = fields.Text() },
                "tlsTrust" => config with { TlsTrust = fields.Text() },
                "tlsReloadSeconds" => config with { TlsReloadSeconds = fields.Whole() },
                "memoryBudgetBytes" => config with { MemoryBudgetBytes = fields.Number(1 << 20, long.MaxValue) },
                "documentCopies" => config with { DocumentCopies = (int)fields.Number(1, Limits.ReplicasMax) },
                "maxMemoryBytes" => config with { MaxMemoryBytes = fields.Number(1 << 20, 1 << 30) },
                "retainLogSeconds" => config with { RetainLogSeconds = fields.Number(0, int.MaxValue) },
                "retainLogBytes" => config with { RetainLogBytes = fields.Number(0, long.MaxValue) },
                "protocol" => config with { IsHotStuff = fields.Choice(("raft", false), ("hotstuff", true)) },
                "keys" => config with { Keys = fields.Text() },
                "roundsPerLeader" => config with { RoundsPerLeader = (int)fields.Number(0, int.MaxValue) },
                "allowUnauthenticatedPeers" => config with { AllowUnauthenticatedPeers = fields.Flag() },
                "clientTlsCertificate" => config with { ClientTlsCertificate = fields.Text() },
                "clientTlsKey" => config with { ClientTlsKey = fields.Text() },
                "clientPasswordFile" => config with { ClientPasswordFile = fields.Text() },
                "backupDirectory" => config with { BackupDirectory = fields.Text() },
                "adminPasswordFile" => config with { AdminPasswordFile = fields.Text() },
                "peerTransport" => config with { PeerTransport = fields.Choice(Transports) },
                "fabricProvider" => config with { FabricProvider = fields.Text() },
                "fabricInterface" => config with { FabricInterface = fields.Text() },
                "trustedNetwork" => config with { TrustedNetwork = fields.Flag() },
                "heartbeatMs" => config with { HeartbeatMs = fields.Whole() },
                "electionMinMs" => config with { ElectionMinMs = fields.Whole() },
                "electionMaxMs" => config with { ElectionMaxMs = fields.Whole() },
                "proposalTimeoutMs" => config with { ProposalTimeoutMs = fields.Whole() },
                "spinMicros" => config with { SpinMicros = fields.Whole() },
                "gatherMicros" => config with { GatherMicros = fields.Whole() },
                "segmentBytes" => config with { SegmentBytes = fields.Number(0, long.MaxValue) },
                "shards" => config with { Shards = fields.Whole() },
                "diskRing" => config with { DiskRing = fields.Choice(Rings) },
                "zone" => config with { Zone = ReadZone(ref fields, self) },
                "preferredZones" => config with { PreferredZones = fields.Texts() },
                "leaderFollowsWriters" => config with { LeaderFollowsWriters = fields.Flag() },
                "gridFailures" => config with { GridFailures = fields.Whole() },
                "inSyncTimeoutMs" => config with { InSyncTimeoutMs = fields.Whole() },
                "minInSync" => config with { MinInSync = fields.Whole() },
                "join" => config with { Join = fields.Flag() },
                "connectionsMax" => config with { ConnectionsMax = fields.Whole() },
                _ => fields.Reject($"is not a known setting; remove it, or use one of: {Keys}", config),
            };
        }

        return config;
    }

    /// <summary>A file that all replicas share lists the zones, which the IDs take in turn.</summary>
    private static string? ReadZone(ref JsonFields fields, uint self)
    {
        if (!fields.BeginArray())
        {
            return fields.Text();
        }

        if (fields.Texts() is [_, ..] zones && self > 0)
        {
            return zones[(int)((self - 1) % zones.Count)];
        }

        fields.Complain("must be this replica's zone or, with replicas and address, a list of zones by replica ID");
        return null;
    }

    private static ClusterId? ReadCluster(ref JsonFields fields)
    {
        string text = fields.Text();
        if (ClusterName.Parse(text) is { } cluster)
        {
            return cluster;
        }

        fields.Complain("must be the 32 hexadecimal digits that 'coreengine format' printed, or a name, but is "
            + SettingText.Quote(text));
        return null;
    }

    private static List<Peer> ReadPeers(ref JsonFields fields)
    {
        var peers = new List<Peer>();
        if (!fields.BeginArray())
        {
            return fields.Reject("must be a list: [ { \"replica\": 2, \"address\": \"127.0.0.1:7102\" }, ... ]", peers);
        }

        while (fields.NextObject())
        {
            uint replica = 0;
            EndPoint? address = null;
            while (fields.Next(out string key))
            {
                switch (key)
                {
                    case "replica":
                        replica = (uint)fields.Number(0, uint.MaxValue);
                        break;
                    case "address":
                        address = fields.RemoteEndpoint();
                        break;
                    default:
                        fields.Complain("is not a peer setting; a peer has replica and address");
                        fields.Skip();
                        break;
                }
            }

            fields.EndPeer();
            if (address is not null)
            {
                peers.Add(new Peer(replica, address));
            }
        }

        return peers;
    }

    private static byte[] ReadFile(string path)
    {
        try
        {
            var file = new FileInfo(path);
            if (!file.Exists)
            {
                throw new BadInputException(
                    $"{path} does not exist; copy the sample replica.json and pass its path to --config");
            }

            return file.Length <= FileBytesMax
                ? Encoding.UTF8.GetBytes(File.ReadAllText(path))
                : throw new BadInputException($"{path} is too large for a configuration file ({file.Length} bytes)");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"{path} cannot be read: {error.Message}", error);
        }
    }
}
