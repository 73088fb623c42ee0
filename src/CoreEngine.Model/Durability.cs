namespace CoreEngine.Model;

/// <summary>Where an entry must be stored before its proposal completes, from weakest to strongest.</summary>
public enum Durability : byte
{
    /// <summary>In the leader's memory.</summary>
    Memory = 0,

    /// <summary>On the leader's disk.</summary>
    LocalDurable = 1,

    /// <summary>On the disks of a quorum.</summary>
    QuorumDurable = 2,
}

/// <summary>The failures that stored data survives, from weakest to strongest.</summary>
internal enum MediumClass : byte
{
    /// <summary>Data is lost when the process exits.</summary>
    Process = 0,

    /// <summary>Data survives a process crash, but not a reboot or power loss.</summary>
    Os = 1,

    /// <summary>Data is flushed to disk and survives a power loss.</summary>
    Power = 2,
}
