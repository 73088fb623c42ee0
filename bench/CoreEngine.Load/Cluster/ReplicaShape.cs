using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

internal enum GroupProtocol
{
    Raft,
    SignedRaft,
    HotStuff,
}

/// <summary>What the replicas of a row are, where that is not the default: the same for all of a cluster.</summary>
internal sealed record ReplicaShape
{
    /// <summary>Groups per replica; the first has number 1.</summary>
    public int Groups { get; init; } = 1;

    public int Shards { get; init; } = 1;

    /// <summary>Bytes of state beside the counts, for snapshots and for queries; 0 for none.</summary>
    public long StateBytes { get; init; }

    /// <summary>The state is text, which compresses; else noise, which does not.</summary>
    public bool IsStateText { get; init; }

    /// <summary>Allows reads by lease.</summary>
    public bool HasLease { get; init; }

    /// <summary>When a proposal is acknowledged.</summary>
    public Durability Durability { get; init; } = Durability.QuorumDurable;

    /// <summary>Snapshots are taken when the row asks for them, and at no other time.</summary>
    public bool SnapshotsOnDemand { get; init; }

    /// <summary>Bytes per second of snapshots sent; 0 for the default.</summary>
    public long SendBytesPerSecond { get; init; }

    /// <summary>How the log reaches the disk.</summary>
    public DiskRing Ring { get; init; }

    /// <summary>What carries the connections between the replicas.</summary>
    public PeerTransport Transport { get; init; }

    /// <summary>The provider, where that is libfabric.</summary>
    public string Provider { get; init; } = "shm";

    /// <summary>The fabric's interface on this host; null for the listen address.</summary>
    public string? Interface { get; init; }

    /// <summary>The IP address of each replica; null for loopback.</summary>
    public string[]? Addresses { get; init; }

    /// <summary>The minimum election timeout; the maximum is twice that.</summary>
    public int ElectionMs { get; init; } = 300;

    /// <summary>Allows unencrypted data outside loopback.</summary>
    public bool IsTrusted { get; init; }

    /// <summary>Microseconds that a shard with nothing to do looks for work before it sleeps.</summary>
    public int SpinMicros { get; init; }

    /// <summary>Microseconds for which small proposals gather behind the last ones.</summary>
    public int GatherMicros { get; init; }

    /// <summary>The log's files are held in memory: the twin that waits for no medium.</summary>
    public bool IsInMemory { get; init; }

    /// <summary>Links speak TLS; the certificates stand beside the data directories.</summary>
    public bool IsTls { get; init; }

    /// <summary>Begins outside the cluster and is added to it.</summary>
    public bool IsJoining { get; init; }

    public GroupProtocol Protocol { get; init; }

    internal GroupOptions ToOptions(GroupOptions defaults, int queueBytes)
    {
        var snapshots = new SnapshotOptions();
        if (SnapshotsOnDemand)
        {
            snapshots = snapshots with { LogBytes = 0, Age = default, KeptLogBytes = 0 };
        }

        if (SendBytesPerSecond > 0)
        {
            snapshots = snapshots with { SendBytesPerSecond = SendBytesPerSecond };
        }

        return defaults with
        {
            QueueBytes = queueBytes,
            Durability = Durability,
            Lease = HasLease ? new LeaseOptions() : null,
            Snapshots = snapshots,
        };
    }
}
