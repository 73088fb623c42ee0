namespace CoreEngine.Model;

/// <summary>Versions of the log and message formats. A group uses a level only after all its members support it, so
/// builds of adjacent levels can run together.</summary>
/// <remarks>
/// Level 1 is the base format. Level 2 records the level in the configuration and lets a departing leader return
/// forwarded proposals. Level 3 compresses large commands. Level 4 lets idempotency keys expire in any order. Level 5
/// checks the releases of typed state machines and allows larger key tables. Level 6 stores zones and grid quorums.
/// Level 7 packs deleted documents' names. Level 8 adds a group's secret, steps of the clock and erasures. A build
/// refuses to open a group whose level it does not support.
/// </remarks>
internal static class FeatureLevels
{
    /// <summary>The oldest level that this build supports.</summary>
    public const int Oldest = 1;

    /// <summary>The level at which groups are created, and to which every group rises.</summary>
    public const int Newest = PackedCommands;

    /// <summary>The first level at which large commands may be compressed.</summary>
    public const int PackedCommands = 3;

    /// <summary>
    /// The first level at which an idempotency key with a long retention does not hold back expired ones. A group
    /// enters it when it raises its key capacity.
    /// </summary>
    public const int KeyExpiry = 4;

    /// <summary>
    /// From here on the replicas of a typed group check that their application releases agree, and a key table may hold
    /// more than 2,097,152 keys. A group enters this level only when it is typed or needs such a table.
    /// </summary>
    public const int Releases = 5;

    /// <summary>The first level at which a configuration holds zones and grid quorums. A group enters it only when a
    /// membership change names a zone or a grid.</summary>
    public const int Zones = 6;

    /// <summary>The first level at which the names of deleted documents leave memory. Only the documents' control group
    /// enters it, once a shard has a few thousand of them.</summary>
    public const int PackedNames = 7;

    /// <summary>The first level at which a group has a secret for the random values of its commands, and at which
    /// idempotency keys outlast a step of the clock. A group enters it when it is typed or has such a key.</summary>
    public const int Secrets = 8;

    /// <summary>The highest level that this build supports, including levels that groups enter on demand.</summary>
    public static int Highest => Secrets;
}
