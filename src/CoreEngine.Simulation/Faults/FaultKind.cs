namespace CoreEngine.Simulation.Faults;

/// <summary>The faults that can be injected.</summary>
/// <remarks>
/// The fault model (<see cref="Model.Contract"/>) tolerates crashes and arbitrary network and clock faults, provided
/// that synced data persists. Persistent disk faults are outside it. They are limited to a minority, so that a majority
/// of intact copies remains. An affected replica may stop with a stated reason, but must never return wrong results.
/// </remarks>
internal enum FaultKind
{
    /// <summary>One process dies; it starts again when the fault ends.</summary>
    Kill,

    /// <summary>One process dies and starts at the same instant.</summary>
    FastRestart,

    /// <summary>The power of one replica fails; it starts again when the fault ends.</summary>
    PowerCut,

    /// <summary>The power of all replicas fails; each starts again after its own delay.</summary>
    PowerCutAll,

    /// <summary>One replica can neither send nor receive.</summary>
    Isolate,

    /// <summary>A two-way partition. Bit i of the amount selects the side of replica i.</summary>
    Split,

    /// <summary>One direction of one link is dead.</summary>
    OneWay,

    /// <summary>One process pauses.</summary>
    Pause,

    /// <summary>One disk is slow.</summary>
    SlowDisk,

    /// <summary>One disk fails a write or sync after the given number of others; only a minority at a time. The replica
    /// is restarted when the fault ends.</summary>
    FailSync,

    /// <summary>One disk has no space for another segment.</summary>
    FullDisk,

    /// <summary>One direction of one link takes longer by an amount of nanoseconds.</summary>
    SlowLink,

    /// <summary>A two-way partition, by the bits of the amount, in which one replica reaches both sides.</summary>
    Bridge,

    /// <summary>All replicas can communicate only with one central replica.</summary>
    Hub,

    /// <summary>The links of one replica are clogged one by one, and freed one by one in another order (FoundationDB's
    /// swizzle); the amount seeds both orders.</summary>
    Swizzle,

    /// <summary>Every frame takes longer by up to an amount of nanoseconds, so that many overtake others.</summary>
    Scatter,

    /// <summary>An old frame of one link arrives once more.</summary>
    OldFrame,

    /// <summary>One wall clock jumps by an amount of nanoseconds, and back when the fault ends.</summary>
    WallStep,

    /// <summary>One monotonic clock drifts by the amount, in parts per million.</summary>
    Drift,

    /// <summary>Some reads of one disk fail.</summary>
    FailRead,

    /// <summary>Bits chosen by the amount flip in old data on one disk. Persistent; minority only.</summary>
    BitRot,

    /// <summary>After the given number of writes, one is acknowledged but lost. Persistent; minority only.</summary>
    LostWrite,

    /// <summary>A write is acknowledged but lands elsewhere in its file. Persistent; minority only.</summary>
    MisdirectedWrite,

    /// <summary>One replica crashes and is reformatted with the same ID. Minority only.</summary>
    WipeDisk,

    /// <summary>One replica crashes and gets an unformatted disk. Persistent; minority only.</summary>
    ReplaceDisk,

    /// <summary>The application transfers leadership to the other replica, or to the best candidate if none is given.
    /// The fault's duration is the deadline.</summary>
    Transfer,

    /// <summary>One replica is stopped gracefully, as in a rolling restart, and starts again after the fault's
    /// time.</summary>
    Stop,

    /// <summary>One replica takes a snapshot and trims its log. Not a fault, but a target for others.</summary>
    TakeSnapshot,

    /// <summary>Not a fault: an operator requests a membership change; see <see cref="MemberOperator"/>. Drawn by
    /// <see cref="MemberDrawing"/>.</summary>
    ChangeMembers,

    /// <summary>The application at one replica makes the <see cref="ApplicationMistake"/> given by the amount.
    /// </summary>
    MisbehavingApplication,
}
