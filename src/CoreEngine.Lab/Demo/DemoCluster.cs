using System;
using System.Text.Json.Nodes;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo;

/// <summary>The settings of the demos' clusters.</summary>
internal static class DemoCluster
{
    internal const int ReplicaCount = 3;

    /// <summary>The faulty replica of the Byzantine demo. It is the first leader.</summary>
    internal const uint Equivocator = 1;

    /// <summary>The maximum election timeout, against which failover time is measured.</summary>
    internal const int ElectionMaxMs = 600;

    /// <summary>Formats the data directories and writes the configurations.</summary>
    /// <param name="directory">The demo's directory.</param>
    /// <param name="withTls">Whether links use TLS, with certificates of a new authority.</param>
    /// <param name="hotStuff">Four HotStuff replicas with new keys, instead of three Raft replicas.</param>
    /// <param name="partitioned">How many of the last replicas can be separated from the others.</param>
    /// <param name="replicas">Null for the usual number.</param>
    /// <param name="segmentBytes">The size of a log segment.</param>
    internal static ServerCluster Format(
        string directory,
        bool withTls = false,
        bool hotStuff = false,
        int partitioned = 0,
        int? replicas = null,
        int segmentBytes = 16 * 1024 * 1024)
    {
        JsonObject settings = withTls ? new() { ["tlsReloadSeconds"] = 1 } : [];
        (settings["electionMinMs"], settings["electionMaxMs"]) = (ElectionMaxMs / 2, ElectionMaxMs);
        settings["proposalTimeoutMs"] = 2000;
        return new ServerCluster(directory, new()
        {
            Replicas = replicas ?? (hotStuff ? 4 : ReplicaCount),
            SegmentBytes = segmentBytes,
            CertificateLifetime = withTls ? TimeSpan.FromDays(30) : null,
            IsHotStuff = hotStuff,
            Partitioned = partitioned,
            Settings = settings,
        });
    }
}
