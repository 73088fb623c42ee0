using System;
using CoreEngine.Cli.Config;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>How a cluster under test is built.</summary>
internal sealed record ClusterShape
{
    internal const string FabricProvider = "tcp;ofi_rxm";

    internal int Replicas { get; init; } = 3;

    internal ZonePlan? Zones { get; init; }

    /// <summary>The replicas use TLS even where plaintext is allowed.</summary>
    internal bool IsTls { get; init; }

    /// <summary>The replicas run HotStuff over TLS instead of Raft.</summary>
    internal bool IsHotStuff { get; init; }

    /// <summary>The HotStuff replica that signs conflicting messages, or 0.</summary>
    internal uint Equivocator { get; init; }

    /// <summary>The build of the tool that formats and first runs the replicas; null for this build.</summary>
    internal string? Tool { get; init; }

    /// <summary>Extra environment variables of a replica, each as NAME=VALUE.</summary>
    internal Func<uint, string[]>? Environment { get; init; }

    /// <summary>The network that the replicas live in; null is the machine's loopback device.</summary>
    internal NetworkLab? Network { get; init; }

    /// <summary>The replicas use libfabric's TCP provider on eth0, each in its own PID namespace.</summary>
    internal bool IsFabric { get; init; }

    /// <summary>Raft replicas outside loopback declare the network trusted instead of using TLS.</summary>
    internal bool IsPlaintext { get; init; }

    /// <summary>Where a replica keeps its data; null is a directory of the scratch directory.</summary>
    internal Func<uint, string>? DataPlace { get; init; }

    /// <summary>More options for the command that runs each replica.</summary>
    internal string[] Flags { get; init; } = [];

    /// <summary>The replicas write protocol traces.</summary>
    internal bool IsTraced { get; init; }

    /// <summary>The disk is reached by system calls, which a tracer sees and may let fail: not by io_uring.</summary>
    internal bool AreCallsSeen { get; init; }

    /// <summary>Bytes of a log segment.</summary>
    internal int SegmentBytes { get; init; } = 2 * 1024 * 1024;

    internal int HeartbeatMs { get; init; } = 40;

    internal int ElectionMinMs { get; init; } = 200;

    internal int ElectionMaxMs { get; init; } = 400;

    internal int ProposalTimeoutMs { get; init; } = 800;

    /// <summary>The product's default segment size and timeouts, instead of the short ones for tests.</summary>
    internal static ClusterShape WithDefaultOptions()
    {
        EngineOptions defaults = ReplicaConfig.Defaults.Options;
        return new ClusterShape
        {
            SegmentBytes = (int)defaults.SegmentBytes,
            HeartbeatMs = (int)defaults.Heartbeat.TotalMilliseconds,
            ElectionMinMs = (int)defaults.ElectionMin.TotalMilliseconds,
            ElectionMaxMs = (int)defaults.ElectionMax.TotalMilliseconds,
            ProposalTimeoutMs = (int)defaults.ProposalTimeout.TotalMilliseconds,
        };
    }
}
